"""Lists and searches the assets that a caller can read."""

from __future__ import annotations

import base64
import json
import re
import uuid
from collections.abc import Sequence

import sqlalchemy as sa

from polyshare.core.api import Listed, Listing, Skipped
from polyshare.core.domain.assets import Caller, Kind, State, check_name, reference_of
from polyshare.core.domain.conditions import read_conditions
from polyshare.core.domain.metadata import DATA_REPORT, Metadata
from polyshare.errors import Invalid
from polyshare.registry.catalogue import names, search
from polyshare.registry.catalogue.assets import Asset, BriefAsset, get_assets
from polyshare.registry.catalogue.skipped import why_skipped
from polyshare.registry.catalogue.statements import in_list
from polyshare.registry.catalogue.tables import assets, parents
from polyshare.registry.context import Ports
from polyshare.registry.operations.reading.listing_query import Search, select_page
from polyshare.registry.operations.reading.overview import View
from polyshare.registry.operations.rule import READABLE, caller_values, standing
from polyshare.registry.operations.usable import with_revoked_source
from polyshare.toolkit.reports import StoredReport

MAX_PAGE = 100
KINDS = [kind.label for kind in Kind if kind != Kind.EVALUATION]  # evaluations have lists of their own
_FEW_NAMES = 500
_INCOMPARABLE = (
    "these scores were measured on different rows, or stated by their registrants, so their order can mislead. "
    "To compare models on one dataset, use polyshare evaluate and polyshare leaderboard"
)
_EVERYTHING = View()
_NAMED_MODELS = (
    sa.select(parents.c.asset, assets.c.id, assets.c.organisation, assets.c.name, assets.c.version)
    .join(assets, assets.c.id == parents.c.parent)
    .where(in_list(parents.c.asset, "translations"), parents.c.role == "model", assets.c.name.is_not(None), READABLE)
)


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
    longest: int = MAX_PAGE,
) -> Listing:
    """A page of the assets readable by the caller, newest first; erased ones only for their registrant.

    `q` is an alias or a part of a name, optionally after `organisation/`, and before `@` with a version or alias.
    `where` has conditions on metadata, such as accuracy>0.9. `sort` is the name of a number: the largest comes first,
    or with the suffix :asc the smallest. Only the first page is sorted. `show` names further fields of the answer.
    `sha256` is that of a file, in hexadecimal. Only a search by metadata or content finds the examples of translations.
    Raises Invalid.
    """
    now, size = ports.clock.now(), min(max(limit, 1), longest)
    by, is_ascending = _read_sort(sort, cursor)
    filters = _named(kind, organisation, name) | _with_content(sha256, content_root)
    owner, part_of_name, version = _read_words(q)
    if version:
        filters |= {"version": int(version)} if re.fullmatch("[0-9]{1,9}", version) else {"alias": version}
    if owner and filters.setdefault("organisation", owner) != owner:
        return Listing([], None)
    conditions = tuple(condition for text in where for condition in read_conditions(text))
    if cursor:
        filters["before_time"], filters["before_id"] = _read_cursor(cursor)
    is_search = any((*where, sort, show, sha256, content_root))
    field_names = [condition.name for condition in conditions]
    if by:
        field_names.append(by)
    field_names += show

    with ports.catalogue.reading() as connection:
        if part_of_name:
            filters |= _with_text(connection, part_of_name)
        wanted = Search(conditions, by, is_ascending, view, with_own_erased=not is_search, count=size + 1)
        rows = select_page(connection, caller, now, wanted, filters)
        page = standing(connection, caller, rows[:size])
        models = _translated_models(connection, caller, page, now)
        cancelled = _cancelled(connection, page)
        recalled = with_revoked_source(connection, [row.id for row in page if row.kind != Kind.DATASET])
        skipped = why_skipped(connection, page)
        whole = get_assets(connection, [row.id for row in page]) if field_names else []
        fields = search.shown(connection, whole, field_names) if whole else {}
        notice = _INCOMPARABLE if by and _mixes_test_sets(connection, whole, by) else None
    listed = [_listed(row, models.get(row.id), fields.get(row.id, {}), cancelled, recalled, skipped) for row in page]

    if len(rows) <= size:
        return Listing(listed, None, notice=notice)
    if by or view.by:
        return Listing(listed, None, truncated=True, notice=notice)
    return Listing(listed, _cursor(rows[size - 1]))


def _named(kind: str, organisation: str, name: str) -> dict[str, object]:
    """The filters for those of the arguments that are not empty. Raises Invalid."""
    filters: dict[str, object] = {}
    if kind:
        if kind.lower() not in KINDS:
            raise Invalid(f"unknown kind {kind[:50]!r}; supported: {', '.join(KINDS)}")
        filters["kind"] = Kind[kind.upper()]
    if organisation:
        filters["organisation"] = check_name(organisation, "organisation")
    if name:
        filters["name"] = check_name(name)
    return filters


def _with_content(sha256: str, content_root: bytes | None) -> dict[str, object]:
    """The filters for assets with a certain file or content root. Raises Invalid."""
    filters: dict[str, object] = {}
    if sha256:
        if not re.fullmatch("[0-9a-f]{64}", sha256):
            raise Invalid("sha256 has 64 hexadecimal digits, as sha256sum prints them")
        filters["digest"] = f"sha256:{sha256}"
    if content_root is not None:
        filters["content_root"] = content_root
    return filters


def _read_words(text: str) -> tuple[str, str, str]:
    """The organisation, the part of a name, and the version or alias in a search such as `chur` or `acme/churn@2`."""
    organisation, _, name = text[:100].strip().lower().rpartition("/")  # names are in lower case
    part_of_name, _, version = name.partition("@")
    if version:
        return organisation, part_of_name, version
    return organisation, part_of_name or name, ""


def _with_text(connection: sa.Connection, text: str) -> dict[str, object]:
    """The filters for assets with a text in their name or as their alias.

    If few names match, the filters list them. Otherwise the text suffices, because the matches soon fill a page.
    """
    found = [*names.containing(connection, text, _FEW_NAMES + 1), *names.with_alias(connection, text, _FEW_NAMES + 1)]
    if not found:
        return {"names": set()}
    if len(found) > _FEW_NAMES:
        return {"text": text}
    return {"text": text, "organisations": {row.organisation for row in found}, "names": {row.name for row in found}}


def _read_sort(sort: str, cursor: str) -> tuple[str, bool]:
    """The name of the number to sort by, or "", and whether the smallest comes first. Raises Invalid."""
    name, _, direction = map(str.strip, sort.partition(":"))
    if direction not in ("", "asc", "desc") or (sort and cursor):
        raise Invalid("sort is NAME, NAME:desc or NAME:asc, without a cursor: only the first page is sorted")
    return name, direction == "asc"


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


def _translated_models(
    connection: sa.Connection, caller: Caller, page: Sequence[BriefAsset], now: float
) -> dict[str, str]:
    """References of the named models that the translations on a page were made from, by translation."""
    translations = [row.id for row in page if row.kind == Kind.TRANSLATION]
    if not translations:
        return {}
    found = connection.execute(_NAMED_MODELS, {"translations": translations, **caller_values(caller, now)})
    return {model.asset: reference_of(model) for model in found}


def _cancelled(connection: sa.Connection, page: Sequence[BriefAsset]) -> set[str]:
    failed = [row.id for row in page if row.state == State.FAILED]
    if not failed:
        return set()
    return {asset.id for asset in get_assets(connection, failed) if asset.ended_by_cancellation}


def _listed(
    row: BriefAsset,
    translation_of: str | None,
    fields: dict[str, search.FieldValue],
    cancelled: set[str],
    recalled: set[str],
    skipped: dict[str, Skipped],
) -> Listed:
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
        sources_revoked=row.id in recalled,
        cancelled=row.id in cancelled,
        skipped=skipped.get(row.id),
        translation_of=translation_of,
        fields={name: found.value for name, found in fields.items()},
        validation_scores=[name for name, found in fields.items() if found.is_validation_score],
    )


def _cursor(row: BriefAsset) -> str:
    return base64.urlsafe_b64encode(json.dumps([row.created, row.id]).encode()).decode()


def _read_cursor(text: str) -> tuple[float, str]:
    try:
        created, last = json.loads(base64.urlsafe_b64decode(text))
        return float(created), str(uuid.UUID(last))
    except (ValueError, TypeError, AttributeError, OverflowError, RecursionError) as error:
        raise Invalid("invalid cursor: use the cursor of the previous page") from error
