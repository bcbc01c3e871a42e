"""Pruning: erases the old versions of a name that nothing needs.

A first request gets the plan. Later ones confirm versions by their ids, and decide again while these are locked.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import chain

import sqlalchemy as sa

from polyshare.core.api import Prune, Pruned, PrunedVersion
from polyshare.core.domain.assets import COMPLETE, UNACKNOWLEDGED, Caller, Kind, Reference, State, Visibility
from polyshare.core.domain.channels import OF_SCORER, TEST
from polyshare.core.domain.foreign_aliases import STAGE_PREFIX
from polyshare.errors import Forbidden, Invalid, NotFound
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.catalogue.jobs import UNFINISHED
from polyshare.registry.catalogue.moves import CURRENT_MOVES
from polyshare.registry.catalogue.retraining import RULES, dataset_versions, handled_version, last_round, read_rule
from polyshare.registry.catalogue.skipped import SKIPPED
from polyshare.registry.catalogue.stages import PRUNED, add_stage_once
from polyshare.registry.catalogue.tables import (
    aliases,
    assets,
    evaluation_grants,
    files,
    grants,
    jobs,
    parents,
    requirements,
)
from polyshare.registry.context import Ports
from polyshare.registry.operations.evaluations.evidence import champion_of
from polyshare.registry.operations.evaluations.requirements import HOLDS, requirements_of
from polyshare.registry.operations.governance import prune_work
from polyshare.registry.operations.governance.recall import begin_erasure, end_erasure
from polyshare.registry.operations.rule import GOVERNABLE, READABLE, caller_values, translates


@dataclass(frozen=True, slots=True)
class _Version:
    """The columns of `assets` that decide, and whether the caller can govern the version."""

    id: str
    version: int
    created: float
    owner: str
    visibility: str
    state: str
    revoked: float | None
    erased: float | None
    governs: bool
    is_skipped: bool  # a retrained version that a name without a version doesn't mean

    @property
    def is_usable(self) -> bool:
        return self.state in COMPLETE and self.revoked is None and self.erased is None


def prune(ports: Ports, caller: Caller, name: str, body: Prune) -> Pruned:
    """Show the versions to erase, or erase the confirmed ones among them. Idempotent.

    Raises Invalid, NotFound, and Forbidden if the caller can govern no version.
    """
    reference, now = Reference.parse(name), ports.clock.now()
    if reference.name is None or reference.version or reference.alias:
        raise Invalid(f"{name} is a single version: prune a name, as org/name, or use polyshare erase")
    if body.keep is None and body.older_than is None and not body.work:
        raise Invalid("choose the versions to erase: set keep or older_than")
    named = (assets.c.organisation == reference.organisation) & (assets.c.name == reference.name)
    if body.confirm is None:
        with ports.catalogue.reading() as connection:
            return _plan(connection, caller, name, named, body, now)
    with ports.catalogue.transaction() as connection:
        # New aliases and new descendants lock their version too, so they come before the plan or after the erasure.
        confirmed = sa.select(assets.c.id).where(named, assets.c.id.in_(body.confirm)).order_by(assets.c.id)
        connection.execute(confirmed.with_for_update()).all()
        plan = _plan(connection, caller, name, named, body, now)
        begin = prune_work.begin if body.work else _begin_pruning
        deletions = [begin(connection, ports, caller, one.id) for one in plan.versions]
    for delete in deletions:
        delete()
    return plan


def _begin_pruning(connection: sa.Connection, ports: Ports, caller: Caller, version: str) -> Callable[[], None]:
    """Mark a locked version as erased, and return the deletion of its files. An earlier erasure keeps its purge."""
    asset = get_asset(connection, version)
    translations = begin_erasure(connection, ports, caller, asset)
    if asset.erased is None:
        stored = sa.select(assets.c.id).where(translates([version]), assets.c.erased.is_(None))
        for pruned in (version, *connection.scalars(stored)):
            add_stage_once(connection, pruned, PRUNED, ports.clock.now())
    return partial(end_erasure, ports, caller, version, translations)


def _plan(
    connection: sa.Connection, caller: Caller, name: str, named: sa.ColumnElement[bool], body: Prune, now: float
) -> Pruned:
    versions = _known_versions(connection, caller, named, now)
    if not versions:
        raise NotFound(f"there is no asset {name!r} that you can read")
    if not any(one.governs for one in versions):
        raise Forbidden(f"only the registrants of its versions, or an admin of its organisation, may prune {name}")
    ids = sa.select(assets.c.id).where(named)
    if body.work:
        needed = chain(prune_work.to_keep(connection, ids), _needed_by_jobs(connection, ids))
    else:
        needed = chain(
            _needed(connection, ids),
            _needed_by_jobs(connection, ids),
            _scoring_programs(connection),
            _champions(connection, get_asset(connection, versions[0].id), now),
            _newest_for_some(connection, ids, versions, now),
        )
    reasons: dict[str, str] = {}
    for asset, reason in (
        *_recent(versions, body, now),
        *_not_erasable(connection, ids, versions),
        *needed,
        *_unconfirmed(versions, body),
    ):
        reasons.setdefault(asset, reason)

    pruned, kept = [], []
    for one in reversed(versions):
        if one.erased is None and one.id in reasons:
            kept.append(PrunedVersion(one.id, one.version, one.created, reasons[one.id]))
        elif one.erased is None or (one.governs and one.id in (body.confirm or ())):  # a repeated request
            pruned.append(PrunedVersion(one.id, one.version, one.created))
    measure = prune_work.freed_bytes if body.work else _freed_bytes
    freed = measure(connection, [one.id for one in pruned])
    return Pruned(erased=body.confirm is not None, versions=pruned, kept=kept, bytes=freed)


def _known_versions(
    connection: sa.Connection, caller: Caller, named: sa.ColumnElement[bool], now: float
) -> list[_Version]:
    """Newest first. Versions that the caller can neither read nor govern are not counted, shown or erased."""
    columns = assets.c["id", "version", "created", "owner", "visibility", "state", "revoked", "erased"]
    query = sa.select(*columns, GOVERNABLE.label("governs"), SKIPPED.label("is_skipped"))
    query = query.order_by(assets.c.version.desc())
    query = query.where(named, assets.c.version.is_not(None), GOVERNABLE | READABLE)
    return [_Version(**row) for row in connection.execute(query, caller_values(caller, now)).mappings()]


def _recent(versions: Sequence[_Version], body: Prune, now: float) -> Iterator[tuple[str, str]]:
    """The versions that the request keeps. Unusable ones don't count, so failed trainings displace no model."""
    newer_usable = 0
    for one in versions:
        if body.keep is not None and newer_usable < body.keep:
            yield one.id, "among the newest" if one.is_usable else "unusable, but not older than the newest usable ones"
        if body.older_than is not None and now - one.created <= body.older_than:
            yield one.id, "not old enough"
        newer_usable += one.is_usable


def _not_erasable(
    connection: sa.Connection, ids: sa.Select[str], versions: Sequence[_Version]
) -> Iterator[tuple[str, str]]:
    with_job = set(
        connection.scalars(sa.select(jobs.c.asset).where(jobs.c.asset.in_(ids), jobs.c.state.in_(UNFINISHED)))
    )
    for one in versions:
        if not one.governs:
            yield one.id, "registered by somebody else"
        if one.state in UNACKNOWLEDGED or one.id in with_job:
            yield one.id, "not finished"


def _needed(connection: sa.Connection, ids: sa.Select[str]) -> Iterator[tuple[str, str]]:
    """Versions with an alias, and sources of other assets, also of those that the caller can't read."""
    for row in connection.execute(CURRENT_MOVES.where(aliases.c.asset.in_(ids))):
        yield row.asset, f"has the alias {row.alias}"
    for rule in map(read_rule, connection.execute(RULES).all()):
        yield rule.like, "a retraining rule repeats its training"
        last = last_round(connection, rule)
        if last and last.model and last.outcome == "needs approval":
            yield last.model, "its round needs an approval"
        handled = dataset_versions(rule).filter_by(version=handled_version(rule, last))
        for asset in connection.scalars(handled):
            yield asset, "a retraining rule compares new files with it"
    child, link = assets.alias(), parents.alias()
    was_abandoned = (child.c.state == State.FAILED) & child.c.record.is_(None)
    has_child = sa.select(link.c.asset).join(child, child.c.id == link.c.asset)
    has_child = has_child.where(link.c.role != "model", child.c.erased.is_(None), ~was_abandoned)
    # An evaluation also links the data of its model's training, which it needs only while it runs.
    has_child = has_child.where((child.c.kind != Kind.EVALUATION) | link.c.role.in_((TEST, *OF_SCORER)))
    for asset in connection.scalars(ids.where(has_child.where(link.c.parent == assets.c.id).exists())):
        yield asset, "source of another asset"
    for asset in connection.scalars(sa.select(requirements.c.dataset).where(requirements.c.dataset.in_(ids), HOLDS)):
        yield asset, "an alias requires an evaluation on it"
    translated = sa.select(parents.c.parent).where(parents.c.parent.in_(ids), parents.c.role == "model")
    for asset in connection.scalars(translated.where(has_child.where(link.c.parent == parents.c.asset).exists())):
        yield asset, "its translation is the source of another asset"


def _needed_by_jobs(connection: sa.Connection, ids: sa.Select[str]) -> Iterator[tuple[str, str]]:
    """Versions that an unfinished job reads, or whose translation it reads or makes."""
    job_inputs = sa.select(parents.c.parent).join(jobs, jobs.c.asset == parents.c.asset)
    job_inputs = job_inputs.where(jobs.c.state.in_(UNFINISHED))
    link = parents.alias()
    translated = sa.select(link.c.parent).where(link.c.role == "model", link.c.asset.in_(job_inputs))
    for asset in connection.scalars(ids.where(assets.c.id.in_(job_inputs) | assets.c.id.in_(translated))):
        yield asset, "an unfinished job needs it"


def _scoring_programs(connection: sa.Connection) -> Iterator[tuple[str, str]]:
    """The sources and the packages of the programs that requirements and grants pin."""
    for query in (sa.select(requirements.c.terms).where(HOLDS), sa.select(evaluation_grants.c.terms)):
        for terms in connection.scalars(query).all():
            scorer = terms.get("scorer") or {}
            for asset in filter(None, (scorer.get("source"), scorer.get("packages"))):
                yield asset, "a requirement or a grant has it as its scoring program"


def _champions(connection: sa.Connection, version: Asset, now: float) -> Iterator[tuple[str, str]]:
    """The versions with which `no_worse` requirements compare an alias's next version.

    `version` is any version of the name.
    """
    for requirement in requirements_of(connection, version):
        if not requirement.no_worse:
            continue
        for alias in (requirement.alias, STAGE_PREFIX + requirement.alias):
            if champion := champion_of(connection, version, alias, now):
                yield champion.model.id, f"the requirement of {requirement.alias} compares with it"


def _newest_for_some(
    connection: sa.Connection, ids: sa.Select[str], versions: Sequence[_Version], now: float
) -> Iterator[tuple[str, str]]:
    """The versions that are the newest usable one for some reader, and so are what the name alone means to them.

    For example, a private draft doesn't replace a published version.
    """
    partners = defaultdict(list)
    for table, use in ((grants, ""), (evaluation_grants, ", which evaluates on it")):
        valid = table.c.expires.is_(None) | (table.c.expires > now)
        for grant in connection.execute(sa.select(table).where(table.c.asset.in_(ids), valid)):
            partners[grant.asset].append(f"the organisation {grant.organisation}{use}")
    served: set[str] = set()
    for one in versions:
        if not one.is_usable or one.is_skipped:
            continue
        readers = [*partners[one.id]]
        if one.visibility != Visibility.PRIVATE:
            readers.append("its organisation")
        elif "its organisation" not in served:
            readers.append(f"the user {one.owner}")
        if unserved := [reader for reader in readers if reader not in served]:
            yield one.id, f"newest usable version for {unserved[0]}"
        if one.visibility == Visibility.PUBLIC:
            yield one.id, "newest usable public version"
            return
        served.update(readers)


def _unconfirmed(versions: Sequence[_Version], body: Prune) -> Iterator[tuple[str, str]]:
    for one in versions:
        if body.confirm is not None and one.id not in body.confirm:
            yield one.id, "not confirmed"


def _freed_bytes(connection: sa.Connection, ids: list[str]) -> int:
    """The size of the blobs that only these versions and their translations have."""
    # As literals, because databases limit the number of parameters.
    listed: sa.BindParameter[list[str]] = sa.bindparam("pruned", ids, expanding=True, literal_execute=True)
    translations = sa.select(parents.c.asset).where(parents.c.parent.in_(listed), parents.c.role == "model")
    gone = sa.union(sa.select(assets.c.id).where(assets.c.id.in_(listed)), translations).cte()
    other = files.alias()
    is_shared = sa.exists().where(other.c.key == files.c.key, other.c.asset.not_in(gone.select()))
    blobs = (
        sa.select(files.c.key, files.c.size).where(files.c.asset.in_(gone.select()), ~is_shared).distinct().subquery()
    )
    return int(connection.scalar(sa.select(sa.func.sum(blobs.c.size))) or 0)
