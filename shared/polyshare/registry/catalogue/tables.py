"""The catalogue's tables. Apart from unfinished uploads, they can be rebuilt from the ledger and the store."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core.telemetry.tracing import traceparent
from polyshare.registry.catalogue.engine import purpose

REVISION = "1004"  # the newest of migrations/versions, which results in these tables
metadata = sa.MetaData()


def create(engine: sa.Engine) -> None:
    """Create the tables at the newest revision, unless the database already has tables."""
    if sa.inspect(engine).has_table(assets.name):
        return
    with engine.connect() as connection:
        purpose(connection, writes=True)
        with connection.begin():
            if not sa.inspect(connection).has_table(assets.name):
                metadata.create_all(connection, checkfirst=False)
                revisions.create(connection, checkfirst=False)
                connection.execute(revisions.insert().values(version_num=REVISION))


def _word(length: int | None = None) -> sa.types.TypeEngine[str]:
    """Text that is compared byte by byte in every database."""
    plain, exact = (
        (sa.String(length), sa.String(length, collation="C")) if length else (sa.Text(), sa.Text(collation="C"))
    )
    return plain.with_variant(exact, "postgresql")


_Json = sa.JSON(none_as_null=True)  # None is SQL's NULL, not JSON's null
Id = _word(36)  # a UUID as text
Key = sa.BigInteger().with_variant(sa.Integer, "sqlite")  # SQLite autoincrements only INTEGER


def _trace() -> sa.Column[str | None]:
    """The W3C trace that wrote the row; work caused by the row continues it."""
    return sa.Column("traceparent", _word(64), default=traceparent)


def _part(name: str, *columns: str, where: str) -> sa.Index:
    """A partial index on PostgreSQL; a full one on SQLite, whose planner would not use a partial one."""
    return sa.Index(name, *columns, postgresql_where=sa.text(where))


_ERASED = sa.text("erased IS NOT NULL")

assets = sa.Table(
    "assets",
    metadata,
    sa.Column("id", Id, primary_key=True),
    sa.Column("kind", sa.SmallInteger, nullable=False),
    sa.Column("organisation", _word(64), nullable=False),
    sa.Column("owner", _word(255), nullable=False),  # subject of the registrant
    sa.Column("name", _word(64)),
    sa.Column("version", sa.Integer),
    sa.Column("supersedes", Id),
    sa.Column("visibility", _word(16), nullable=False),
    sa.Column("state", _word(16), nullable=False),
    sa.Column("created", sa.Double, nullable=False),  # Unix seconds, as all times here
    sa.Column("fields", _Json, nullable=False),  # metadata from the request, before it is sealed
    # frozen at registration
    sa.Column("salt", sa.LargeBinary(32)),
    sa.Column("content_root", sa.LargeBinary(32)),  # of the files, or of the job request for models and translations
    sa.Column("metadata", _Json),  # the sealed document, with salts
    sa.Column("record", sa.LargeBinary),
    sa.Column("address", _word(42)),
    sa.Column("request", _Json),  # the job request of a model or a translation
    # the result of its job
    sa.Column("outcome", sa.SmallInteger),  # 1 completed, 2 failed
    sa.Column("reason", sa.Text),
    sa.Column("result_salt", sa.LargeBinary(32)),
    sa.Column("result_root", sa.LargeBinary(32)),
    sa.Column("result_metadata", _Json),
    sa.Column("run", _Json),  # the run record
    sa.Column("provenance", sa.LargeBinary(32)),  # sha256 of its RFC 8785 form
    # when it was anchored
    sa.Column("anchored", sa.Double),
    sa.Column("result_anchored", sa.Double),
    # governance
    sa.Column("revoked", sa.Double),
    sa.Column("revocation_reason", sa.Text),
    sa.Column("revocation_anchored", sa.Double),
    sa.Column("erased", sa.Double),
    sa.Column("erase_again", sa.Double),  # when `sweep` deletes its files again
    sa.Column("journalled", sa.Integer, nullable=False, server_default="0"),  # journal objects written for it
    sa.Column("access", _word(8)),  # see core.domain.assets.Access
    # Somebody set the visibility after the registration; the inbox doesn't undo that.
    sa.Column("is_visibility_set", sa.Boolean),
    sa.Column("revealed", _Json),  # the kinds of row values that its owner agreed to reveal: see core.domain.row_values
    sa.Column("source_copies", _Json),  # paths of source files that equal an input's file; null if not compared
    # Whether its erasure also deletes the reports of the trainings that read it. If null, it has left them.
    sa.Column("erases_reports", sa.Boolean),
    sa.Column("retrained_for", _word(64)),  # the alias whose retraining rule registered this model
    sa.Column("is_linked_by_weights", sa.Boolean),  # of an import; see operations.originals for null
    sa.Column("origin_contracts", _Json),  # of an asset from a delivery: see core.domain.delivery
    sa.Column("origin_proofs", _Json),  # likewise: see catalogue.assets
    sa.Column("is_cancelled", sa.Boolean),  # true if somebody asked to cancel it; null otherwise
    sa.UniqueConstraint("organisation", "name", "version"),
    sa.Index("assets_by_organisation", "organisation", "created", "id"),
    _part("assets_public", "visibility", "created", "id", where="visibility = 'public'"),
    _part("assets_unfinished", "state", "created", where="state IN ('uploading', 'registering')"),
    sa.Index("assets_erased", "erased", postgresql_where=_ERASED, sqlite_where=_ERASED),  # SQLite uses it
    sa.Index("assets_by_address", "address"),
    sa.Index("assets_by_content", "content_root"),
    _part("assets_by_result", "result_root", where="result_root IS NOT NULL"),
)

# The index for `catalogue.names`. A name is set when its asset is inserted, and never changes.
NAME_INDEX = {
    "sqlite": (
        "CREATE VIRTUAL TABLE asset_names USING fts5(organisation UNINDEXED, name, tokenize = 'trigram')",
        """CREATE TRIGGER index_name BEFORE INSERT ON assets
        WHEN new.name IS NOT NULL
            AND NOT EXISTS (SELECT 1 FROM assets WHERE organisation = new.organisation AND name = new.name)
        BEGIN INSERT INTO asset_names VALUES (new.organisation, new.name); END""",
    ),
    "postgresql": (
        "CREATE EXTENSION IF NOT EXISTS pg_trgm",
        "CREATE INDEX assets_by_name_part ON assets USING gin (name gin_trgm_ops)",
    ),
}


@sa.event.listens_for(assets, "after_create")
def _index_names(_table: sa.Table, connection: sa.Connection, **_: object) -> None:
    for statement in NAME_INDEX[connection.dialect.name]:
        connection.exec_driver_sql(statement)


_LARGE = {  # index statistics for SQLite: the total rows, then the rows that share each prefix of the index's columns
    "assets_by_organisation": "1000000 100000 1 1",
    "assets_public": "1000000 300000 1 1",
    "assets_erased": "1000 1",
    "sqlite_autoindex_assets_2": "1000000 100000 3 1",  # organisation, name, version
}


@sa.event.listens_for(assets, "after_create")
def _describe(_table: sa.Table, connection: sa.Connection, **_: object) -> None:
    """Give SQLite the statistics of a large catalogue, so that it plans for one. PostgreSQL measures its own tables."""
    if connection.dialect.name == "sqlite":
        connection.exec_driver_sql("ANALYZE assets")  # creates sqlite_stat1
        rows = [("assets", index, numbers) for index, numbers in _LARGE.items()]
        connection.exec_driver_sql("INSERT INTO sqlite_stat1 VALUES (?, ?, ?)", rows)
        # Makes this connection, which stays open, load the statistics.
        connection.exec_driver_sql("ANALYZE sqlite_schema")


parents = sa.Table(
    "parents",
    metadata,
    sa.Column("asset", Id, primary_key=True),
    sa.Column("position", sa.SmallInteger, primary_key=True),
    sa.Column("parent", Id, nullable=False),
    sa.Column("role", _word(16), nullable=False),  # dataset | model | the name of an input channel of a training
    sa.Index("parents_by_parent", "parent"),
)

field_values = sa.Table(  # metadata fields, for searching
    "field_values",
    metadata,
    sa.Column("asset", Id, primary_key=True),
    sa.Column("name", _word(128), primary_key=True),
    sa.Column("number", sa.Double),
    sa.Column("text", _word(200), nullable=False),
    sa.Index("field_values_by_number", "name", "number"),
)

files = sa.Table(
    "files",
    metadata,
    sa.Column("asset", Id, primary_key=True),
    sa.Column("part", _word(8), primary_key=True),  # content | source | result | report | work
    sa.Column("position", sa.Integer, primary_key=True),
    sa.Column("path", sa.Text, nullable=False),
    sa.Column("size", sa.BigInteger, nullable=False),
    sa.Column("digest", _word(80), nullable=False),
    sa.Column("parts_root", _word(64), nullable=False, server_default=""),  # of files with several parts
    sa.Column("key", _word(), nullable=False),  # of the blob that holds it
    sa.Index("files_by_digest", "digest", "size", "key"),
    sa.Index("files_by_key", "key"),
)

uploads = sa.Table(
    "uploads",
    metadata,
    sa.Column("id", Id, primary_key=True),  # of the asset, or of the job, that it is for
    sa.Column("organisation", _word(64), nullable=False),
    sa.Column("files", _Json, nullable=False),  # the declared manifest
    sa.Column("reused", _Json, nullable=False),  # path → key of a blob that the caller may read
    sa.Column("expires", sa.Double, nullable=False),
    sa.Column("closed", sa.Boolean, nullable=False, server_default=sa.false()),
    _part("uploads_open", "closed", "expires", where="NOT closed"),
)

multiparts = sa.Table(
    "multiparts",
    metadata,
    sa.Column("key", _word(), primary_key=True),
    sa.Column("upload", Id, nullable=False),
    sa.Column("multipart", _word(), nullable=False),  # the store's name for it
    sa.Column("completed", sa.Boolean, nullable=False, server_default=sa.false()),
    sa.Index("multiparts_by_upload", "upload"),
)

parts = sa.Table(
    "parts",
    metadata,
    sa.Column("key", _word(), primary_key=True),
    sa.Column("number", sa.Integer, primary_key=True),
    sa.Column("sha256", sa.LargeBinary(32), nullable=False),  # the only bytes ever signed for this part
)

jobs = sa.Table(
    "jobs",
    metadata,
    sa.Column("id", Id, primary_key=True),
    sa.Column("asset", Id, nullable=False),
    sa.Column("action", _word(16), nullable=False),  # ingest | train | translate | evaluate
    sa.Column("state", _word(16), nullable=False),  # waiting | queued | running | publishing | done | failed
    sa.Column("attempt", sa.Integer, nullable=False),
    sa.Column("token_hash", sa.LargeBinary(32)),
    sa.Column("deadline", sa.Double),
    sa.Column("last_report", sa.Double),  # last report from the job
    sa.Column("created", sa.Double, nullable=False),
    sa.Column("organisations", _Json),  # of the caller who registered it; the job has their read access
    sa.Column("inbox", _Json),  # of an ingest: see catalogue.jobs.IngestFiles
    sa.Column("log_tail", sa.Text, nullable=False, server_default=""),
    sa.Column("completion", sa.LargeBinary(32)),  # digest of the completion that was accepted
    _trace(),
    sa.Index("jobs_by_asset", "asset"),
    _part("jobs_unfinished", "state", "created", where="state NOT IN ('done', 'failed')"),
)

log_pieces = sa.Table(
    "log_pieces",
    metadata,
    sa.Column("asset", Id, primary_key=True),
    sa.Column("size", sa.BigInteger, primary_key=True),  # of the log, up to the end of this piece
    sa.Column("mark", sa.Text, nullable=False),  # the job's note on how far it has read: see runner.jobs.growing_log
    sa.Column("data", sa.LargeBinary, nullable=False),
)

stages = sa.Table(
    "stages",
    metadata,
    sa.Column("row", Key, primary_key=True),
    sa.Column("asset", Id, nullable=False),
    sa.Column("stage", _word(32), nullable=False),
    sa.Column("at", sa.Double, nullable=False),
    sa.Column("detail", sa.Text),
    sa.Index("stages_by_asset", "asset", "row"),
)

MOVE_ENTRY = "move"  # a key in the `entry` of a write whose record is that of an alias's move, not of an asset

writes = sa.Table(
    "writes",  # to the ledger
    metadata,
    sa.Column("row", Key, primary_key=True),
    sa.Column("asset", Id, nullable=False),
    sa.Column("action", _word(8), nullable=False),  # register | result | revoke | attest
    sa.Column("number", sa.SmallInteger, nullable=False, server_default="0"),  # of attestations: 0, 1, …
    sa.Column("entry", _Json, nullable=False),  # the fields of a ports.Entry, bytes as hex
    sa.Column("after", _Json, nullable=False),  # ids of the assets or moves that must be anchored before
    sa.Column("state", _word(8), nullable=False),  # see writes.WriteState
    sa.Column("transaction", sa.LargeBinary(32)),
    sa.Column("reason", sa.Text),
    sa.Column("created", sa.Double, nullable=False),
    _trace(),
    sa.UniqueConstraint("asset", "action", "number"),
    _part("writes_pending", "state", "row", where="state IN ('pending', 'sent')"),
    _part("writes_by_transaction", "transaction", where="state IN ('pending', 'sent')"),
)

transactions = sa.Table(
    "transactions",
    metadata,
    sa.Column("hash", sa.LargeBinary(32), primary_key=True),
    sa.Column("nonce", sa.BigInteger, nullable=False),
    sa.Column("sender", sa.LargeBinary(20), nullable=False),
    sa.Column("raw", sa.LargeBinary, nullable=False),
    sa.Column("state", _word(8), nullable=False),  # signed | mined | failed | lost (its nonce was used by another)
    sa.Column("fence", sa.BigInteger, nullable=False),  # the fencing token of the signer's lease: see catalogue.lease
    sa.Column("created", sa.Double, nullable=False),
    sa.Index("transactions_by_state", "state", "nonce"),
)

leases = sa.Table(
    "leases",
    metadata,
    sa.Column("name", _word(32), primary_key=True),
    sa.Column("holder", _word(64), nullable=False),
    sa.Column("fence", sa.BigInteger, nullable=False),
    sa.Column("expires", sa.Double, nullable=False),
)

outbox = sa.Table(
    "outbox",  # of events
    metadata,
    sa.Column("row", Key, primary_key=True),
    sa.Column("id", Id, nullable=False, unique=True),
    sa.Column("type", _word(64), nullable=False),
    sa.Column("subject", _word(255), nullable=False),
    sa.Column("data", _Json, nullable=False),
    sa.Column("at", sa.Double, nullable=False),
    sa.Column("due", sa.Double, nullable=False),
    sa.Column("attempts", sa.Integer, nullable=False, server_default="0"),
    _trace(),
    sa.Index("outbox_due", "due", "row"),
)

grants = sa.Table(
    "grants",
    metadata,
    sa.Column("asset", Id, primary_key=True),
    sa.Column("organisation", _word(64), primary_key=True),
    sa.Column("by", _word(255), nullable=False),
    sa.Column("at", sa.Double, nullable=False),
    sa.Column("expires", sa.Double),
    sa.Column("aliases", _Json),  # aliases of the asset; the next version that each one points to gets the grant too
    sa.Index("grants_by_organisation", "organisation"),
)

evaluation_grants = sa.Table(
    "evaluation_grants",  # separate from `grants`, because these give no read access
    metadata,
    sa.Column("asset", Id, primary_key=True),
    sa.Column("organisation", _word(64), primary_key=True),
    sa.Column("by", _word(255), nullable=False),
    sa.Column("at", sa.Double, nullable=False),
    sa.Column("expires", sa.Double),
    sa.Column("terms", _Json, nullable=False),  # an api.EvaluationTerms
)

requirements = sa.Table(
    "requirements",  # of aliases; each row is a change, and the newest for an alias and a dataset is valid
    metadata,
    sa.Column("row", Key, primary_key=True),
    sa.Column("organisation", _word(64), nullable=False),
    sa.Column("name", _word(64), nullable=False),
    sa.Column("alias", _word(64), nullable=False),
    sa.Column("dataset", Id, nullable=False),  # or "approval", in the row that demands one
    sa.Column("asset", Id, nullable=False),  # the version whose journal has the change
    sa.Column("terms", _Json),  # the other fields of an api.Requirement; NULL if the change removed it
    sa.Column("by", _word(255), nullable=False),
    sa.Column("at", sa.Double, nullable=False),  # grows with every change of a name
    sa.Index("requirements_by_name", "organisation", "name"),
)

retraining = sa.Table(
    "retraining",  # the rules of aliases, and their rounds
    metadata,
    sa.Column("organisation", _word(64), primary_key=True),
    sa.Column("name", _word(64), primary_key=True),
    sa.Column("alias", _word(64), primary_key=True),
    sa.Column("topic", Id, primary_key=True),  # see catalogue.retraining, also for `state`
    sa.Column("asset", Id, nullable=False),  # the version whose journal has the last change
    sa.Column("state", _Json),  # NULL if the rule was removed
    sa.Column("at", sa.Double, nullable=False),  # grows with every change for an alias
    sa.Index("retraining_by_topic", "topic"),
)

aliases = sa.Table(
    "aliases",  # each row is a move of an alias; the newest is valid
    metadata,
    sa.Column("row", Key, primary_key=True),
    sa.Column("organisation", _word(64), nullable=False),
    sa.Column("name", _word(64), nullable=False),
    sa.Column("alias", _word(64), nullable=False),
    sa.Column("asset", Id, nullable=False),
    sa.Column("removed", sa.Boolean, nullable=False),  # whether the move removed the alias
    sa.Column("by", _word(255), nullable=False),
    sa.Column("at", sa.Double, nullable=False),  # grows with every move of an alias
    # its record, whose row of `writes` has this id as its asset; NULL if the move has none
    sa.Column("id", Id),
    sa.Column("address", _word(42)),
    sa.Column("sealed", _Json),  # an api.SealedMove
    sa.Column("evidence", _Json),  # the ids of the evaluations that met its requirements; NULL if unknown
    sa.Column("by_rule", sa.Boolean),  # whether a retraining rule made the move
    sa.Index("aliases_by_id", "id"),
    sa.Index("aliases_by_name", "organisation", "name", "alias", "at"),
    sa.Index("aliases_by_asset", "asset"),
)

lost_versions = sa.Table(
    "lost_versions",  # see operations.registration.lost_versions
    metadata,
    sa.Column("organisation", _word(64), primary_key=True),
    sa.Column("name", _word(64), primary_key=True),
    sa.Column("after", sa.Integer, primary_key=True),
    sa.Column("visibility", _word(16), primary_key=True),
)

made_deliveries = sa.Table(
    "made_deliveries",
    metadata,
    sa.Column("row", Key, primary_key=True),
    sa.Column("asset", Id, nullable=False),  # the translation
    sa.Column("at", sa.Double, nullable=False),
    sa.Column("contents", _word(64)),  # a digest; only with proofs that later deliveries may repeat
    sa.Column("proofs", _Json),
    sa.Index("made_deliveries_by_asset", "asset"),
)

origins = sa.Table(
    "origins",  # see operations.deliveries.origins, also for the next table
    metadata,
    sa.Column("organisation", _word(64), primary_key=True),
    sa.Column("ledger", _word(128), primary_key=True),
    sa.Column("origin", _word(64), primary_key=True),
    sa.Column("trust_root", _Json),
    sa.Column("by", _word(255), nullable=False),
    sa.Column("at", sa.Double, nullable=False),
)

origin_recalls = sa.Table(
    "origin_recalls",
    metadata,
    sa.Column("organisation", _word(64), primary_key=True),
    sa.Column("ledger", _word(128), primary_key=True),
    sa.Column("address", _word(42), primary_key=True),
    sa.Column("reason", sa.Text, nullable=False),
)

audit = sa.Table(
    "audit",
    metadata,
    sa.Column("row", Key, primary_key=True),
    sa.Column("at", sa.Double, nullable=False),
    sa.Column("organisation", _word(64), nullable=False),  # of the asset
    sa.Column("subject", _word(255), nullable=False),
    sa.Column("action", _word(32), nullable=False),
    sa.Column("asset", Id),
    sa.Column("detail", _Json),
    sa.Index("audit_by_organisation", "organisation", "row"),
    sa.Index("audit_by_asset", "asset", "row"),
)

attestations = sa.Table(
    "attestations",
    metadata,
    sa.Column("row", Key, primary_key=True),
    sa.Column("asset", Id, nullable=False),
    sa.Column("statement", _Json, nullable=False),  # an api.Attestation
    sa.Index("attestations_by_asset", "asset", "row"),
)

idempotency = sa.Table(
    "idempotency",
    metadata,
    sa.Column("subject", _word(255), primary_key=True),
    sa.Column("key", _word(255), primary_key=True),
    sa.Column("request", sa.LargeBinary(32), nullable=False),  # digest of the request
    sa.Column("asset", Id, nullable=False),
    sa.Column("at", sa.Double, nullable=False),
    sa.Index("idempotency_by_time", "at"),
    sa.Index("idempotency_by_asset", "asset"),
)

sign_ins = sa.Table(
    "sign_ins",  # one-time links to the web page, and its sessions
    metadata,
    sa.Column("code", sa.LargeBinary(32), primary_key=True),  # its SHA-256
    sa.Column("token", sa.LargeBinary, nullable=False),  # encrypted with the code
    sa.Column("expires", sa.Double, nullable=False),
)

tokens = sa.Table(
    "tokens",  # of machines, such as a CI
    metadata,
    sa.Column("digest", sa.LargeBinary(32), primary_key=True),
    sa.Column("organisation", _word(64), nullable=False),
    sa.Column("name", _word(64), nullable=False),
    sa.Column("role", _word(32), nullable=False),
    sa.Column("by", _word(255), nullable=False),
    sa.Column("at", sa.Double, nullable=False),
    sa.Column("expires", sa.Double, nullable=False),
    # The one inbox folder to which the token may upload; if set, `role` is only the role that the token's creator must
    # keep.
    sa.Column("inbox", sa.Text),
    sa.Column("for_organisation", sa.Boolean),  # if true, the token doesn't depend on the role of its creator
    sa.UniqueConstraint("organisation", "name"),
)

roles = sa.Table(
    "roles",  # of people; each row is a catalogue.roles.RoleStatement
    metadata,
    sa.Column("subject", _word(255), primary_key=True),
    sa.Column("organisation", _word(64), primary_key=True),
    sa.Column("source", _word(8), primary_key=True),
    sa.Column("role", sa.SmallInteger, primary_key=True),
    sa.Column("at", sa.Double, nullable=False),
    sa.Column("is_auditor", sa.Boolean, nullable=False, server_default=sa.false()),
    sa.Index("roles_by_organisation", "organisation"),
)

webhooks = sa.Table(
    "webhooks",
    metadata,
    sa.Column("id", Id, primary_key=True),
    sa.Column("organisation", _word(64), nullable=False),
    sa.Column("subject", sa.Text, nullable=False),  # of its creator
    sa.Column("token", sa.LargeBinary(32)),  # digest of the creator's token, if that is a machine
    sa.Column("at", sa.Double, nullable=False),
    sa.Column("url", sa.Text, nullable=False),
    sa.Column("secret", sa.Text, nullable=False),
    sa.Column("events", _Json, nullable=False),
    sa.Column("scope", sa.Text),  # org or org/name
    sa.Column("paused", sa.Double, nullable=False, server_default="0"),  # no attempt starts before this time
    sa.Column("dropped", sa.Integer, nullable=False, server_default="0"),  # this and the next: see api.Webhook
    sa.Column("delivered", sa.Double),
    sa.Column("failed", sa.Double),
    sa.Column("failure", sa.Text),
    sa.Column("disabled", sa.Text),
    sa.Column("expires", sa.Double),  # when its creator's login ends; NULL for a machine, or if that is unknown
)

deliveries = sa.Table(
    "deliveries",  # events that wait for the receiver of a webhook
    metadata,
    sa.Column("row", Key, primary_key=True),
    sa.Column("id", Id, nullable=False),
    sa.Column("webhook", Id, nullable=False),
    sa.Column("event", _word(16), nullable=False),
    sa.Column("asset", Id, nullable=False),
    # The details of an alias's event; all other data are read for each attempt.
    sa.Column("detail", _Json, nullable=False),
    sa.Column("at", sa.Double, nullable=False),
    sa.Column("due", sa.Double, nullable=False),
    sa.Column("attempts", sa.Integer, nullable=False, server_default="0"),
    sa.Index("deliveries_by_webhook", "webhook", "row", "due"),
    sa.Index("deliveries_by_id", "id"),
)

inbox_drops = sa.Table(
    "inbox_drops",  # datasets found in the inbox bucket, ingested or refused
    metadata,
    sa.Column("prefix", _word(), primary_key=True),  # <org>/<name>/
    sa.Column("etag", _word(255), primary_key=True),  # of its dataset.json, with the upload time
    sa.Column("listing", _word(64), nullable=False),  # digest of all its objects' keys and etags
    sa.Column("asset", Id, nullable=False),
    sa.Column("problem", sa.Text),  # why it was refused; "" if its outcome was reported, NULL until then
    sa.Index("inbox_drops_by_asset", "asset"),
    _part("inbox_drops_unreported", "asset", where="problem IS NULL"),
)

advances = sa.Table(
    "advances",  # see catalogue.position, also for the next table
    metadata,
    sa.Column("row", Key, primary_key=True),
    sa.Column("steps", sa.BigInteger, nullable=False),
)

comparisons = sa.Table("comparisons", metadata, sa.Column("incarnation", sa.Text, nullable=False))

revisions = sa.Table(  # as Alembic makes it
    "alembic_version",
    sa.MetaData(),
    sa.Column("version_num", sa.String(32), nullable=False),
    sa.PrimaryKeyConstraint("version_num", name="alembic_version_pkc"),
)
