"""Decides which metadata fields a new version of an asset inherits from the version that it is made from."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from polyshare.core.domain import delivery
from polyshare.core.domain.card import Card
from polyshare.core.domain.metadata import Scalar
from polyshare.core.earlier import format_1

Fields = Mapping[str, Scalar]

# The registry sets these for each version.
DERIVED = (
    "name",
    "version",
    "organisation",
    "registrant",
    "kind",
    "files",
    "bytes",
    *format_1.FIELDS,
    *delivery.FIELDS,
)
_SIGNATURE = "signature"  # it covers all metadata of one version
# These fields say how one version's files were made, so they would be false for other files.
_OF_THE_FILES = "origin_commit", "commit_message", "commit_description"
_OF_THE_RUN = "mlflow_", "metric_", "parameter_"  # prefixes


def stated(fields: Fields) -> dict[str, Scalar]:
    """The fields that a version with the same files inherits."""
    return without(fields, (*DERIVED, "trained_by_platform", _SIGNATURE))


def lasting(fields: Fields) -> dict[str, Scalar]:
    """The fields that a version with other files inherits."""
    kept = without(stated(fields), _OF_THE_FILES)
    if "://" in str(kept.get("origin")):  # the URL of a download
        del kept["origin"]
    return {name: value for name, value in kept.items() if not name.startswith(_OF_THE_RUN)}


def after_card_change(fields: Fields, old: Card, new: Card) -> dict[str, Scalar]:
    """The fields, except those whose line was added, changed or removed in README.md."""
    before, after = old.metadata({}), new.metadata({})
    changed = [name for name, value in after.items() if before.get(name) != value]
    removed = [name for name, value in before.items() if name not in after and fields.get(name) == value]
    return without(fields, [*changed, *removed])


def merged(earlier: Fields, later: Fields) -> dict[str, Scalar]:
    """Later fields replace earlier ones."""
    return {**without(earlier, later), **later}


def without(fields: Fields, names: Collection[str]) -> dict[str, Scalar]:
    """Returns the fields except `names`. `license` and `licence` count as one field."""
    unwanted = set(map(_spelling, names))
    return {name: value for name, value in fields.items() if _spelling(name) not in unwanted}


def _spelling(name: str) -> str:
    return "licence" if name == "license" else name
