"""The tables of format 2. This copy never changes; `catalogue.tables` explains the columns."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0001"
down_revision = None
metadata = sa.MetaData()


def upgrade() -> None:
    metadata.create_all(op.get_bind(), checkfirst=False)


def _word(length: int | None = None) -> sa.types.TypeEngine[str]:
    plain, exact = (
        (sa.String(length), sa.String(length, collation="C")) if length else (sa.Text(), sa.Text(collation="C"))
    )
    return plain.with_variant(exact, "postgresql")


_Json = sa.JSON(none_as_null=True)
Id = _word(36)
Key = sa.BigInteger().with_variant(sa.Integer, "sqlite")


def _part(name: str, *columns: str, where: str) -> sa.Index:
    return sa.Index(name, *columns, postgresql_where=sa.text(where))


_ERASED = sa.text("erased IS NOT NULL")

assets = sa.Table(
    "assets",
    metadata,
    sa.Column("id", Id, primary_key=True),
    sa.Column("kind", sa.SmallInteger, nullable=False),
    sa.Column("organisation", _word(64), nullable=False),
    sa.Column("owner", _word(255), nullable=False),
    sa.Column("name", _word(64)),
    sa.Column("version", sa.Integer),
    sa.Column("supersedes", Id),
    sa.Column("visibility", _word(16), nullable=False),
    sa.Column("state", _word(16), nullable=False),
    sa.Column("created", sa.Double, nullable=False),
    sa.Column("fields", _Json, nullable=False),
    sa.Column("salt", sa.LargeBinary(32)),
    sa.Column("content_root", sa.LargeBinary(32)),
    sa.Column("metadata", _Json),
    sa.Column("record", sa.LargeBinary),
    sa.Column("address", _word(42)),
    sa.Column("request", _Json),
    sa.Column("outcome", sa.SmallInteger),
    sa.Column("reason", sa.Text),
    sa.Column("result_salt", sa.LargeBinary(32)),
    sa.Column("result_root", sa.LargeBinary(32)),
    sa.Column("result_metadata", _Json),
    sa.Column("run", _Json),
    sa.Column("provenance", sa.LargeBinary(32)),
    sa.Column("anchored", sa.Double),
    sa.Column("result_anchored", sa.Double),
    sa.Column("revoked", sa.Double),
    sa.Column("revocation_reason", sa.Text),
    sa.Column("revocation_anchored", sa.Double),
    sa.Column("erased", sa.Double),
    sa.Column("erase_again", sa.Double),
    sa.Column("journalled", sa.Integer, nullable=False, server_default="0"),
    sa.UniqueConstraint("organisation", "name", "version"),
    sa.Index("assets_by_organisation", "organisation", "created", "id"),
    _part("assets_public", "visibility", "created", "id", where="visibility = 'public'"),
    _part("assets_unfinished", "state", "created", where="state IN ('uploading', 'registering')"),
    sa.Index("assets_erased", "erased", postgresql_where=_ERASED, sqlite_where=_ERASED),
    sa.Index("assets_by_address", "address"),
    sa.Index("assets_by_content", "content_root"),
    _part("assets_by_result", "result_root", where="result_root IS NOT NULL"),
)

_LARGE = {
    "assets_by_organisation": "1000000 100000 1 1",
    "assets_public": "1000000 300000 1 1",
    "assets_erased": "1000 1",
    "sqlite_autoindex_assets_2": "1000000 100000 3 1",
}


@sa.event.listens_for(assets, "after_create")
def _describe(_table: sa.Table, connection: sa.Connection, **_: object) -> None:
    if connection.dialect.name == "sqlite":
        connection.exec_driver_sql("ANALYZE assets")
        rows = [("assets", index, numbers) for index, numbers in _LARGE.items()]
        connection.exec_driver_sql("INSERT INTO sqlite_stat1 VALUES (?, ?, ?)", rows)
        connection.exec_driver_sql("ANALYZE sqlite_schema")


sa.Table(
    "parents",
    metadata,
    sa.Column("asset", Id, primary_key=True),
    sa.Column("position", sa.SmallInteger, primary_key=True),
    sa.Column("parent", Id, nullable=False),
    sa.Column("role", _word(16), nullable=False),
    sa.Index("parents_by_parent", "parent"),
)

sa.Table(
    "field_values",
    metadata,
    sa.Column("asset", Id, primary_key=True),
    sa.Column("name", _word(128), primary_key=True),
    sa.Column("number", sa.Double),
    sa.Column("text", _word(200), nullable=False),
    sa.Index("field_values_by_number", "name", "number"),
)

sa.Table(
    "files",
    metadata,
    sa.Column("asset", Id, primary_key=True),
    sa.Column("part", _word(8), primary_key=True),
    sa.Column("position", sa.Integer, primary_key=True),
    sa.Column("path", sa.Text, nullable=False),
    sa.Column("size", sa.BigInteger, nullable=False),
    sa.Column("digest", _word(80), nullable=False),
    sa.Column("parts_root", _word(64), nullable=False, server_default=""),
    sa.Column("key", _word(), nullable=False),
    sa.Index("files_by_digest", "digest", "size", "key"),
    sa.Index("files_by_key", "key"),
)

sa.Table(
    "uploads",
    metadata,
    sa.Column("id", Id, primary_key=True),
    sa.Column("organisation", _word(64), nullable=False),
    sa.Column("files", _Json, nullable=False),
    sa.Column("reused", _Json, nullable=False),
    sa.Column("expires", sa.Double, nullable=False),
    sa.Column("closed", sa.Boolean, nullable=False, server_default=sa.false()),
    _part("uploads_open", "closed", "expires", where="NOT closed"),
)

sa.Table(
    "multiparts",
    metadata,
    sa.Column("key", _word(), primary_key=True),
    sa.Column("upload", Id, nullable=False),
    sa.Column("multipart", _word(), nullable=False),
    sa.Column("completed", sa.Boolean, nullable=False, server_default=sa.false()),
    sa.Index("multiparts_by_upload", "upload"),
)

sa.Table(
    "parts",
    metadata,
    sa.Column("key", _word(), primary_key=True),
    sa.Column("number", sa.Integer, primary_key=True),
    sa.Column("sha256", sa.LargeBinary(32), nullable=False),
)

sa.Table(
    "jobs",
    metadata,
    sa.Column("id", Id, primary_key=True),
    sa.Column("asset", Id, nullable=False),
    sa.Column("action", _word(16), nullable=False),
    sa.Column("state", _word(16), nullable=False),
    sa.Column("attempt", sa.Integer, nullable=False),
    sa.Column("token_hash", sa.LargeBinary(32)),
    sa.Column("deadline", sa.Double),
    sa.Column("last_report", sa.Double),
    sa.Column("created", sa.Double, nullable=False),
    sa.Column("organisations", _Json),
    sa.Column("inbox", _Json),
    sa.Column("log_tail", sa.Text, nullable=False, server_default=""),
    sa.Column("completion", sa.LargeBinary(32)),
    sa.Column("traceparent", _word(64)),
    sa.Index("jobs_by_asset", "asset"),
    _part("jobs_unfinished", "state", "created", where="state NOT IN ('done', 'failed')"),
)

sa.Table(
    "stages",
    metadata,
    sa.Column("row", Key, primary_key=True),
    sa.Column("asset", Id, nullable=False),
    sa.Column("stage", _word(32), nullable=False),
    sa.Column("at", sa.Double, nullable=False),
    sa.Column("detail", sa.Text),
    sa.Index("stages_by_asset", "asset", "row"),
)

sa.Table(
    "writes",
    metadata,
    sa.Column("row", Key, primary_key=True),
    sa.Column("asset", Id, nullable=False),
    sa.Column("action", _word(8), nullable=False),
    sa.Column("number", sa.SmallInteger, nullable=False, server_default="0"),
    sa.Column("entry", _Json, nullable=False),
    sa.Column("after", _Json, nullable=False),
    sa.Column("state", _word(8), nullable=False),
    sa.Column("transaction", sa.LargeBinary(32)),
    sa.Column("reason", sa.Text),
    sa.Column("created", sa.Double, nullable=False),
    sa.Column("traceparent", _word(64)),
    sa.UniqueConstraint("asset", "action", "number"),
    _part("writes_pending", "state", "row", where="state IN ('pending', 'sent')"),
    _part("writes_by_transaction", "transaction", where="state IN ('pending', 'sent')"),
)

sa.Table(
    "transactions",
    metadata,
    sa.Column("hash", sa.LargeBinary(32), primary_key=True),
    sa.Column("nonce", sa.BigInteger, nullable=False),
    sa.Column("sender", sa.LargeBinary(20), nullable=False),
    sa.Column("raw", sa.LargeBinary, nullable=False),
    sa.Column("state", _word(8), nullable=False),
    sa.Column("fence", sa.BigInteger, nullable=False),
    sa.Column("created", sa.Double, nullable=False),
    sa.Index("transactions_by_state", "state", "nonce"),
)

sa.Table(
    "leases",
    metadata,
    sa.Column("name", _word(32), primary_key=True),
    sa.Column("holder", _word(64), nullable=False),
    sa.Column("fence", sa.BigInteger, nullable=False),
    sa.Column("expires", sa.Double, nullable=False),
)

sa.Table(
    "outbox",
    metadata,
    sa.Column("row", Key, primary_key=True),
    sa.Column("id", Id, nullable=False, unique=True),
    sa.Column("type", _word(64), nullable=False),
    sa.Column("subject", _word(255), nullable=False),
    sa.Column("data", _Json, nullable=False),
    sa.Column("at", sa.Double, nullable=False),
    sa.Column("due", sa.Double, nullable=False),
    sa.Column("attempts", sa.Integer, nullable=False, server_default="0"),
    sa.Column("traceparent", _word(64)),
    sa.Index("outbox_due", "due", "row"),
)

sa.Table(
    "grants",
    metadata,
    sa.Column("asset", Id, primary_key=True),
    sa.Column("organisation", _word(64), primary_key=True),
    sa.Column("by", _word(255), nullable=False),
    sa.Column("at", sa.Double, nullable=False),
    sa.Column("expires", sa.Double),
    sa.Index("grants_by_organisation", "organisation"),
)

sa.Table(
    "aliases",
    metadata,
    sa.Column("row", Key, primary_key=True),
    sa.Column("organisation", _word(64), nullable=False),
    sa.Column("name", _word(64), nullable=False),
    sa.Column("alias", _word(64), nullable=False),
    sa.Column("asset", Id, nullable=False),
    sa.Column("removed", sa.Boolean, nullable=False),
    sa.Column("by", _word(255), nullable=False),
    sa.Column("at", sa.Double, nullable=False),
    sa.Index("aliases_by_name", "organisation", "name", "alias", "at"),
    sa.Index("aliases_by_asset", "asset"),
)

sa.Table(
    "audit",
    metadata,
    sa.Column("row", Key, primary_key=True),
    sa.Column("at", sa.Double, nullable=False),
    sa.Column("organisation", _word(64), nullable=False),
    sa.Column("subject", _word(255), nullable=False),
    sa.Column("action", _word(32), nullable=False),
    sa.Column("asset", Id),
    sa.Column("detail", _Json),
    sa.Index("audit_by_organisation", "organisation", "row"),
    sa.Index("audit_by_asset", "asset", "row"),
)

sa.Table(
    "attestations",
    metadata,
    sa.Column("row", Key, primary_key=True),
    sa.Column("asset", Id, nullable=False),
    sa.Column("statement", _Json, nullable=False),
    sa.Index("attestations_by_asset", "asset", "row"),
)

sa.Table(
    "idempotency",
    metadata,
    sa.Column("subject", _word(255), primary_key=True),
    sa.Column("key", _word(255), primary_key=True),
    sa.Column("request", sa.LargeBinary(32), nullable=False),
    sa.Column("asset", Id, nullable=False),
    sa.Column("at", sa.Double, nullable=False),
    sa.Index("idempotency_by_time", "at"),
    sa.Index("idempotency_by_asset", "asset"),
)

sa.Table(
    "sign_ins",
    metadata,
    sa.Column("code", sa.LargeBinary(32), primary_key=True),
    sa.Column("token", sa.LargeBinary, nullable=False),
    sa.Column("expires", sa.Double, nullable=False),
)

sa.Table(
    "tokens",
    metadata,
    sa.Column("digest", sa.LargeBinary(32), primary_key=True),
    sa.Column("organisation", _word(64), nullable=False),
    sa.Column("name", _word(64), nullable=False),
    sa.Column("role", _word(32), nullable=False),
    sa.Column("by", _word(255), nullable=False),
    sa.Column("at", sa.Double, nullable=False),
    sa.Column("expires", sa.Double, nullable=False),
    sa.UniqueConstraint("organisation", "name"),
)

sa.Table(
    "inbox_drops",
    metadata,
    sa.Column("prefix", _word(), primary_key=True),
    sa.Column("etag", _word(255), primary_key=True),
    sa.Column("listing", _word(64), nullable=False),
    sa.Column("asset", Id, nullable=False),
    sa.Column("problem", sa.Text),
    sa.Index("inbox_drops_by_asset", "asset"),
    _part("inbox_drops_unreported", "asset", where="problem IS NULL"),
)
