"""Lists and searches the assets that a caller can read."""

from __future__ import annotations

import base64
import json
import re
import uuid
from collections.abc import Iterable, Sequence
from typing import Any

import sqlalchemy as sa

from polyshare.api import Listed, Listing
from polyshare.catalogue import search
from polyshare.catalogue.assets import Asset, find_assets
from polyshare.catalogue.tables import assets, field_values, files, parents
from polyshare.context import Ports
from polyshare.data.stored_report import StoredReport
from polyshare.domain.assets import UNACKNOWLEDGED, Caller, Kind, check_name, reference_of
from polyshare.domain.conditions import read_conditions
from polyshare.domain.metadata import DATA_REPORT, EXAMPLE, PURPOSE, Metadata
from polyshare.errors import Invalid
from polyshare.operations.reading.overview import Condition, View
from polyshare.operations.rule import NOT_ERASED, readable, standing, ways_to_read

MAX_PAGE = 100
KINDS = [kind.label for kind in Kind if kind != Kind.EVALUATION]  # evaluations have lists of their own
_FEW_NAMES = 500
_INCOMPARABLE = (
    "these scores were measured on different rows, or stated by their registrants, so their order can mislead. "
    "To compare models on one dataset, use polyshare evaluate and polyshare leaderboard"
)
_EVERYTHING = View()


def listing(
    ports: Ports,
    caller: Caller,
    *,
    q: str = "",
    kind: str = "",
    organisation: str = "",
    name: str = "",
    cursor: str = "",
    limit: int = 50,
    content_root: bytes | None = None,
    sha256: str = "",
    where: Sequence[str] = (),
    sort: str = "",
    show: Sequence[str] = (),
    view: View = _EVERYTHING,
) -> Listing:
    """A page of the assets readable by the caller, newest first; erased ones only for their registrant.

    `where` has conditions on metadata, such as accuracy>0.9. `sort` is the name of a number: the largest comes first,
    or with the suffix :asc the smallest. Only the first page is sorted. `show` names further fields of the answer.
    `sha256` is that of a file, in hexadecimal. Only a search by metadata or content finds the examples of translations.
    Raises Invalid.
    """
    now, size = ports.clock.now(), min(max(limit, 1), MAX_PAGE)
    is_readable = readable(caller, now)
    wanted = [assets.c.state.not_in(UNACKNOWLEDGED), *_named(kind, organisation, name)]
    if q:
        wanted.append(_matches(ports, q[:100].lower()))  # names are in lower case
    wanted += _with_content(sha256, content_root)
    dialect = ports.catalogue.dialect
    conditions = [condition for text in where for condition in read_conditions(text)]
    wanted += [search.matches(condition, is_readable, dialect) for condition in conditions]

    if not (conditions or sha256 or content_root):
        wanted.append(~_is_example())

    order, field_names = view.order(), [condition.name for condition in conditions]
    by, is_ascending = _read_sort(sort, cursor)
    if by:
        number = search.number_of(by, dialect)
        wanted.append(number.is_not(None))
        order.insert(0, number.asc() if is_ascending else number.desc())
        field_names.append(by)

    wanted += view.conditions(wanted, is_readable)
    if cursor:
        wanted.append(sa.tuple_(assets.c.created, assets.c.id) < sa.tuple_(*_read_cursor(cursor)))
    is_search = any((*where, sort, show, sha256, content_root))
    is_listed = NOT_ERASED if is_search else NOT_ERASED | (assets.c.owner == caller.subject)
    query = _select(ways_to_read(caller, now), [*wanted, is_readable, is_listed], order, view.start, size + 1)
    with ports.catalogue.reading() as connection:
        rows = find_assets(connection, query)
        listed = _describe(connection, caller, rows[:size], [*field_names, *show], now)
        notice = _INCOMPARABLE if by and _mixes_test_sets(connection, rows[:size], by) else None

    if len(rows) <= size:
        return Listing(listed, None, notice=notice)
    if by or view.by:
        return Listing(listed, None, truncated=True, notice=notice)
    return Listing(listed, _cursor(rows[size - 1]))


def _named(kind: str, organisation: str, name: str) -> list[Condition]:
    """The conditions for those of the arguments that are not empty. Raises Invalid."""
    conditions = []
    if kind:
        if kind.lower() not in KINDS:
            raise Invalid(f"unknown kind {kind[:50]!r}; supported: {', '.join(KINDS)}")
        conditions.append(assets.c.kind == Kind[kind.upper()])
    if organisation:
        conditions.append(assets.c.organisation == check_name(organisation, "organisation"))
    if name:
        conditions.append(assets.c.name == check_name(name))
    return conditions


def _with_content(sha256: str, content_root: bytes | None) -> list[Condition]:
    """The conditions for assets with a certain file or content root. Raises Invalid."""
    conditions: list[Condition] = []
    if sha256:
        if not re.fullmatch("[0-9a-f]{64}", sha256):
            raise Invalid("sha256 has 64 hexadecimal digits, as sha256sum prints them")
        having = sa.select(files.c.asset).where(files.c.digest == f"sha256:{sha256}", files.c.part != "report")
        conditions.append(assets.c.id.in_(having))
    if content_root is not None:
        conditions.append(sa.or_(assets.c.content_root == content_root, assets.c.result_root == content_root))
    return conditions


def _is_example() -> Condition:
    """Whether an asset is a dataset that a client registered for `translate --example`."""
    field = field_values.c
    is_marked = sa.exists().where(field.asset == assets.c.id, field.name == PURPOSE, field.text == EXAMPLE)
    return assets.c.name.is_(None) & (assets.c.kind == Kind.DATASET) & is_marked


def _read_sort(sort: str, cursor: str) -> tuple[str, bool]:
    """The name of the number to sort by, or "", and whether the smallest comes first. Raises Invalid."""
    name, _, direction = map(str.strip, sort.partition(":"))
    if direction not in ("", "asc", "desc") or (sort and cursor):
        raise Invalid("sort is NAME, NAME:desc or NAME:asc, without a cursor: only the first page is sorted")
    return name, direction == "asc"


def _select(
    ways: Iterable[Condition], wanted: Sequence[Condition], order: Sequence[Any], start: int, count: int
) -> sa.Select[Any]:
    """Select `count` assets from `start`. Each way to read an asset has a subquery, which can use its own index."""
    end = start + count
    firsts = [sa.select(assets.c.id).where(way, *wanted).order_by(*order).limit(end).subquery() for way in ways]
    ids = sa.union(*(sa.select(first.c.id) for first in firsts))
    query = sa.select(assets).where(assets.c.id.in_(ids)).order_by(*order).limit(count)
    return query.offset(start) if start else query


def _describe(
    connection: sa.Connection, caller: Caller, rows: Sequence[Asset], field_names: list[str], now: float
) -> list[Listed]:
    """The entries of a page, with the named fields of their metadata."""
    page = standing(connection, caller, rows)
    models = _translated_models(connection, caller, page, now)
    fields = search.shown(connection, page, field_names) if field_names else {}
    return [_listed(row, models.get(row.id), fields.get(row.id, {})) for row in page]


def _mixes_test_sets(connection: sa.Connection, page: Sequence[Asset], name: str) -> bool:
    """Whether the name is that of a score, and the platform did not measure all of them on the same rows."""
    scored = search.with_score(connection, page, name)
    if len(scored) < 2:
        return False
    return len({_test_set(one) for one in page if one.id in scored}) > 1


def _test_set(model: Asset) -> object:
    """A value that is equal for trainings that were scored on the same rows."""
    request = model.job_request
    if request is None or model.result_metadata is None:
        return model.id
    report = str(Metadata.from_json(model.result_metadata).values().get(DATA_REPORT, ""))
    chosen_rows = StoredReport(report).choice_of_rows()
    if not chosen_rows:  # the registrant's own code
        return model.id
    inputs = request["inputs"]
    return inputs.get("test") or (inputs.get("dataset"), inputs.get("train"), *chosen_rows)


def _matches(ports: Ports, q: str) -> Condition:
    """Whether an asset's name has this text. Few names are found in their index first, which is faster."""
    contains: Condition = assets.c.name.contains(q, autoescape=True)
    if ports.catalogue.dialect == "sqlite":
        contains = sa.func.instr(assets.c.name, q) > 0  # its LIKE takes up to three times as long
    names = sa.select(assets.c.organisation, assets.c.name).where(contains).distinct().limit(_FEW_NAMES + 1)
    with ports.catalogue.reading() as connection:
        found = [tuple(row) for row in connection.execute(names)]
    if len(found) > _FEW_NAMES:
        return contains
    organisations, names_found = {row[0] for row in found}, {row[1] for row in found}
    return assets.c.organisation.in_(organisations) & assets.c.name.in_(names_found)


def _translated_models(connection: sa.Connection, caller: Caller, page: Sequence[Asset], now: float) -> dict[str, str]:
    """References of the named models that the translations on a page were made from, by translation."""
    translations = [row.id for row in page if row.kind == Kind.TRANSLATION]
    if not translations:
        return {}
    found = connection.execute(
        sa.select(parents.c.asset, assets.c.id, assets.c.organisation, assets.c.name, assets.c.version)
        .join(assets, assets.c.id == parents.c.parent)
        .where(parents.c.asset.in_(translations))
        .where(parents.c.role == "model", assets.c.name.is_not(None), readable(caller, now))
    )
    return {model.asset: reference_of(model) for model in found}


def _listed(row: Asset, translation_of: str | None, fields: dict[str, search.FieldValue]) -> Listed:
    return Listed(
        id=row.id,
        kind=row.kind.label,
        organisation=row.organisation,
        name=row.name,
        version=row.version,
        state=row.state,
        visibility=row.visibility,
        created=row.created,
        address=row.address,
        revoked=row.revoked is not None,
        erased=row.erased is not None,
        translation_of=translation_of,
        fields={name: found.value for name, found in fields.items()},
        validation_scores=[name for name, found in fields.items() if found.is_validation_score],
    )


def _cursor(row: Asset) -> str:
    return base64.urlsafe_b64encode(json.dumps([row.created, row.id]).encode()).decode()


def _read_cursor(text: str) -> tuple[float, str]:
    try:
        created, last = json.loads(base64.urlsafe_b64decode(text))
        return float(created), str(uuid.UUID(last))
    except (ValueError, TypeError, AttributeError, OverflowError, RecursionError) as error:
        raise Invalid("invalid cursor: use the cursor of the previous page") from error
