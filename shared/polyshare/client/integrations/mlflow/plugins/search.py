"""Searches models and versions for MLflow, with MLflow's own filters, order and paging.

To save requests, documents are read only for the results, or if the filter needs their tags.

MLflow does not document `search_utils`, so only this module imports it, and pyproject.toml limits MLflow's version.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from mlflow.entities.model_registry import ModelVersion, ModelVersionTag, RegisteredModel, RegisteredModelTag
from mlflow.store.entities.paged_list import PagedList
from mlflow.utils.search_utils import SearchModelUtils, SearchModelVersionUtils, SearchUtils

from polyshare.client import Client
from polyshare.client.integrations.mlflow.metadata import IS_PROMPT, RUN, fields_of, tags_of
from polyshare.client.integrations.mlflow.plugins import names
from polyshare.client.integrations.mlflow.plugins.model import NamedModel, milliseconds
from polyshare.core.api import Listed
from polyshare.errors import Invalid

_Clauses = Sequence[dict[str, Any]]
_THREADS = 8
_NEWEST_FIRST = ["last_updated_timestamp DESC", "name ASC", "version_number DESC"]


def search_models(
    client: Client, text: str | None, size: int | None, order: list[str] | None, token: str | None
) -> Any:
    """A page of RegisteredModel."""
    clauses, found = SearchModelUtils.parse_search_filter(text), {}
    for name, model in _candidates(client, clauses):
        tags = [RegisteredModelTag(*tag) for tag in model.about()[1].items()] if _needs_tags(clauses) else []
        first, last = (milliseconds(model.versions[index].created) for index in (-1, 0))
        outline = RegisteredModel(name, first, last, tags=tags)
        found[id(outline)] = outline, model
    matching = SearchModelUtils.filter([outline for outline, _ in found.values()], text)
    page, following = _page(SearchModelUtils.sort(matching, order), size, token)
    return PagedList([found[id(one)][1].registered(one.name) for one in page], following)


def search_versions(
    client: Client, text: str | None, size: int | None, order: list[str] | None, token: str | None
) -> Any:
    """A page of ModelVersion, without revoked ones."""
    clauses, found = SearchModelVersionUtils.parse_search_filter(text), {}
    for name, model in _candidates(client, clauses):
        for one in (one for one in model.versions if not one.revoked):
            tags = tags_of(fields_of(client.document(one.id))) if _needs_tags(clauses) else {}
            outline = ModelVersion(
                name,
                one.version,  # as a number, for comparisons
                milliseconds(one.created),
                milliseconds(one.created),
                source=f"polyshare:/{model.name}@{one.version}",
                run_id=one.fields.get(RUN),
                tags=[ModelVersionTag(*tag) for tag in tags.items()],
            )
            found[id(outline)] = outline, model
    matching = SearchModelVersionUtils.filter([outline for outline, _ in found.values()], text)
    page, following = _page(SearchModelVersionUtils.sort(matching, order or _NEWEST_FIRST), size, token)
    with ThreadPoolExecutor(_THREADS) as threads:  # each version needs a request
        versions = threads.map(lambda one: found[id(one)][1].version(one.version, one.name), page)
        return PagedList(list(versions), following)


def _candidates(client: Client, clauses: _Clauses) -> Iterator[tuple[str, NamedModel]]:
    """The models whose names match and that have a version that is not revoked, each with its name for the filter."""
    of_name = [one for one in clauses if (one["type"], one["key"]) == ("attribute", "name")]
    values = []
    for one in of_name:
        if isinstance(one["value"], str):
            values.append(one["value"])
        else:
            values.extend(one["value"])
    exact = next((one["value"] for one in of_name if one["comparator"] == "="), None)
    for stored, versions in _versions_by_name(client, exact).items():
        model = NamedModel(client, stored, versions)
        name = exact or _spelling(model, values)
        matches = (SearchUtils.get_comparison_func(one["comparator"])(name, one["value"]) for one in of_name)
        if all(matches) and not all(one.revoked for one in versions):
            yield name, model


def _versions_by_name(client: Client, exact: str | None) -> dict[str, list[Listed]]:
    """The versions of all models, or of the one with this name in MLflow; newest first."""
    if not exact:
        found = [*names.listed(client, kind="model"), *names.listed(client, kind="imported_model")]
    elif "." in exact or client.profile.organisation:
        found = names.versions(client, names.locate(client, exact))
    else:  # the name has no organisation
        found = []
    by_name: dict[str, list[Listed]] = {}
    for one in sorted(found, key=lambda one: -(one.version or 0)):
        if one.kind != "dataset":
            by_name.setdefault(f"{one.organisation}/{one.name}", []).append(one)
    return by_name


def _spelling(model: NamedModel, values: Sequence[str]) -> str:
    """A model's name as the filter writes it. By default, only other organisations' models have a prefix."""
    organisation, _, short = model.name.partition("/")
    first = next(filter(None, map(names.written_name, model.versions)), short)
    is_own_name = short == names.simplified(first) or model.name == names.unique_name(organisation, first)
    written = first if is_own_name else short  # not after an import with --name
    spellings = [f"{organisation}.{written}", f"{organisation}.{short}"]
    if organisation != model.client.profile.organisation:
        return next((one for one in spellings if one in values), spellings[0])
    has_prefix = any(value.startswith(f"{organisation}.") for value in values)
    default = spellings[0] if has_prefix else written
    return next((one for one in (written, short, *spellings) if one in values), default)


def _needs_tags(clauses: _Clauses) -> bool:
    return any(one["type"] == "tag" and one["key"] != IS_PROMPT for one in clauses)


def _page(found: list[Any], size: int | None, token: str | None) -> tuple[list[Any], str | None]:
    if size is not None and size < 1:
        raise Invalid(f"max_results must be at least 1, not {size}")
    page, following = SearchUtils.paginate(found, token, size or len(found))
    return page, following.decode() if isinstance(following, bytes) else following
