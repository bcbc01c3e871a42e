"""Searches assets by metadata, metrics and parameters, with the index table `field_values`.

The index only copies values from the assets' metadata documents. Erasing an asset deletes both.

A name in a search means the first of these that an asset has: a metadata field or metric, a validation score, a
parameter. If the asset has none of them, the next of the name's `spellings` is tried. A condition on `name` also looks
at the asset's own name.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

import sqlalchemy as sa

from polyshare.core.domain.assets import Kind
from polyshare.core.domain.card import LISTS, field_name
from polyshare.core.domain.conditions import Condition
from polyshare.core.domain.metadata import Scalar
from polyshare.core.domain.scores import METRICS
from polyshare.core.domain.values import read_metadata, read_parameter
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.statements import in_list
from polyshare.registry.catalogue.tables import assets, field_values

_METRIC, _VALIDATION, _PARAMETER = "metric_", "metric_validation_", "parameter_"
# Text such as 0.90 or 3.2e+17, within the range that PostgreSQL converts without an error.
_NUMERIC = (
    r"^[-+]?(([0-9]{1,99}(\.[0-9]{0,99})?|\.[0-9]{1,99})([eE][-+]?[0-9]{1,2})?|[1-9](\.[0-9]+)?e[-+][12][0-9]{2})$"
)

_FIELDS = sa.select(field_values).where(in_list(field_values.c.asset, "assets"), in_list(field_values.c.name, "names"))


class FieldValue(NamedTuple):
    """The value that a searched name has in an asset."""

    value: Scalar
    is_validation_score: bool = False


def index(connection: sa.Connection, asset: str, fields: Mapping[str, Any]) -> None:
    """Add an asset's fields to the index. They replace the asset's indexed fields of the same names."""
    rows = []
    for name, value in fields.items():
        number = float(value) if isinstance(value, int | float) and not isinstance(value, bool) else None
        rows.append({"asset": asset, "name": name, "number": number, "text": _text(value)})
    if rows:
        connection.execute(
            field_values.delete().where(field_values.c.asset == asset, field_values.c.name.in_(list(fields)))
        )
        connection.execute(field_values.insert(), rows)


def forget(connection: sa.Connection, asset: str) -> None:
    """Delete the fields of an erased asset."""
    connection.execute(field_values.delete().where(field_values.c.asset == asset))


def spellings(name: str) -> list[str]:
    """Return the name itself, and then the stored names that it can stand for: `ROC AUC` can mean `roc_auc`."""
    joined = name.replace(" ", "_")
    return list(dict.fromkeys([name, joined, joined.lower()]))


def matches(condition: Condition, readable: sa.ColumnElement[bool], dialect: str) -> sa.ColumnElement[bool]:
    """Whether a row of `assets` matches. `readable` selects the assets that may affect the answer."""
    if condition.name.lower() == "name" and condition.operator == "=":
        return _has_reference(condition.value) | _matches_any_spelling(condition, readable, dialect)
    if condition.name.lower() == "name" and condition.operator == "!=":
        return matches(replace(condition, operator="="), readable, dialect).is_not(sa.true())
    return _matches_any_spelling(condition, readable, dialect)


def number_of(name: str, dialect: str) -> sa.ColumnElement[float]:
    """Return the SQL expression for the numeric value of a name in a row of `assets`, for sorting."""
    numbers: list[sa.ColumnElement[float]] = []
    for spelling in spellings(name):
        numbers.append(sa.select(sa.func.max(_field_number())).where(_meant(spelling)).scalar_subquery())
        numbers.append(sa.case((_lacks(_ranks(spelling)), _parameter(spelling, dialect)[1])))
    return sa.func.coalesce(*numbers)


def with_score(connection: sa.Connection, page: Sequence[Asset], name: str) -> set[str]:
    """Return the ids of the assets in which the name means a metric, or a field that is named like a usual metric."""
    stored = [one for one in _stored_names(name) if one.startswith(_METRIC) or one in METRICS]
    return {row.asset for row in connection.execute(_FIELDS, {"assets": [asset.id for asset in page], "names": stored})}


def shown(connection: sa.Connection, page: Sequence[Asset], names: Sequence[str]) -> dict[str, dict[str, FieldValue]]:
    """Return the values of these names, by asset id and name."""
    wanted = [stored for name in names for stored in _stored_names(name)]
    fields: dict[str, dict[str, Scalar]] = {asset.id: {} for asset in page}
    for row in connection.execute(_FIELDS, {"assets": list(fields), "names": wanted}):
        fields[row.asset][row.name] = row.text if row.number is None else _plain(row.number)
    return {
        asset.id: {name: value for name in names if (value := _value_of(name, fields[asset.id], asset.parameters))}
        for asset in page
    }


def _value_of(name: str, fields: Mapping[str, Scalar], parameters: Mapping[str, Scalar]) -> FieldValue | None:
    for spelling in spellings(name):
        if stored := next((one for one in _ranks(spelling) if one in fields), None):
            return FieldValue(fields[stored], stored == _VALIDATION + spelling)
        if spelling.removeprefix(_PARAMETER) in parameters:
            return FieldValue(parameters[spelling.removeprefix(_PARAMETER)])
    return None


def _has_reference(text: str) -> sa.ColumnElement[bool]:
    """Whether a row of `assets` is meant by `forest`, `acme/forest` or `acme/forest@2`."""
    whole_name = assets.c.organisation + "/" + assets.c.name
    version = "@" + sa.cast(assets.c.version, sa.Text)
    forms = assets.c.name, assets.c.name + version, whole_name, whole_name + version
    return sa.literal(_text(text).lower()).in_(forms)


def _matches_any_spelling(
    condition: Condition, readable: sa.ColumnElement[bool], dialect: str
) -> sa.ColumnElement[bool]:
    alternatives = []
    lacks_earlier: list[sa.ColumnElement[bool]] = []
    for name in spellings(condition.name):
        alternatives.append(sa.and_(*lacks_earlier, _matches_exactly(replace(condition, name=name), readable, dialect)))
        lacks_earlier += [_lacks(_ranks(name)), _parameter(name, dialect)[0].is_(None)]
    return sa.or_(*alternatives)


def _matches_exactly(condition: Condition, readable: sa.ColumnElement[bool], dialect: str) -> sa.ColumnElement[bool]:
    name, field = condition.name, field_values.c
    text, number = _parameter(name, dialect)
    if condition.operator in ("=", "!="):
        of_field = _equals(condition, field.text, _exact_number(condition, readable))
        of_parameter = _equals(condition, text, number)
        if condition.operator == "!=":
            of_field, of_parameter = ~of_field, text.is_not(None) & ~of_parameter
    else:
        of_field = _field_number().bool_op(condition.operator)(condition.number)
        of_parameter = number.bool_op(condition.operator)(condition.number)
    of_parameter = (assets.c.kind == Kind.MODEL) & of_parameter & _lacks(_ranks(name))
    return sa.exists().where(_meant(name), of_field) | of_parameter


def _stored_names(name: str) -> list[str]:
    return [stored for spelling in spellings(name) for stored in _ranks(spelling)]


def _plain(number: float) -> float:
    """Return a whole number as an int, because the index stores the year 2024 as 2024.0."""
    return int(number) if number.is_integer() and abs(number) < 2**53 else number


def _ranks(name: str) -> dict[str, int]:
    """Return the stored fields that a name can mean, each with its rank. The lowest rank is preferred.

    Models from MLflow have their parameters as fields.
    """
    if field_name(name) == "licence":
        return {name: 0, "licence": 0, "license": 0}
    return {_METRIC + name: 0, name: 0, _VALIDATION + name: 1, _PARAMETER + name: 2}


def _meant(name: str) -> sa.ColumnElement[bool]:
    """The SQL condition that a row of `field_values` is the best-ranked field for a name in a row of `assets`."""
    ranks, field = _ranks(name), field_values.c
    unrivalled = [
        (field.name != stored) | _lacks(other for other in ranks if ranks[other] < rank)
        for stored, rank in ranks.items()
        if rank
    ]
    return sa.and_(field.asset == assets.c.id, field.name.in_(list(ranks)), *unrivalled)


def _lacks(names: Iterable[str]) -> sa.ColumnElement[bool]:
    other = field_values.alias()
    return ~sa.exists().where(other.c.asset == assets.c.id, other.c.name.in_(list(names))).correlate(assets)


def _parameter(name: str, dialect: str) -> tuple[sa.ColumnElement[str], sa.ColumnElement[float]]:
    """A parameter in the request of a row of `assets`: as `_text` writes it, and as a number."""
    key = re.sub(r'["\\]', "?", name.removeprefix(_PARAMETER))  # SQLite's paths have no escapes
    text: sa.ColumnElement[str]
    if dialect == "sqlite":
        path = f'$.parameters."{key}"'
        value, kind = sa.func.json_extract(assets.c.request, path), sa.func.json_type(assets.c.request, path)
        text = sa.case((kind.in_(("true", "false", "null")), kind), else_=sa.cast(value, sa.Text))
    else:
        member = assets.c.request["parameters"][key]
        value = member.as_string()
        text = sa.func.coalesce(value, sa.cast(member, sa.Text))
    return text, sa.case((text.regexp_match(_NUMERIC), sa.cast(value, sa.Double)))


def _field_number() -> sa.ColumnElement[float]:
    text = field_values.c.text
    return sa.func.coalesce(field_values.c.number, sa.case((text.regexp_match(_NUMERIC), sa.cast(text, sa.Double))))


def _exact_number(condition: Condition, readable: sa.ColumnElement[bool]) -> sa.ColumnElement[float]:
    """Return the SQL expression for a field's number in a test for equality.

    A value such as 1.10 can be text, for example the name of a release. If a readable asset has exactly that text, only
    metrics are compared as numbers, so that 1.10 doesn't match the release 1.1.
    """
    field, other = field_values.c, field_values.alias()
    number: sa.ColumnElement[float] = field.number
    if isinstance(read_metadata(condition.value), str):
        spelled = sa.select(other.c.asset).join(assets, assets.c.id == other.c.asset).correlate(None)
        spelled = spelled.where(other.c.name == condition.name, other.c.text == condition.value, readable)
        number = sa.case((~spelled.limit(1).cte().select().exists(), number))
    return sa.case((field.name.startswith(_METRIC, autoescape=True), _field_number()), else_=number)


def _equals(
    condition: Condition, text: sa.ColumnElement[str], number: sa.ColumnElement[float]
) -> sa.ColumnElement[bool]:
    value = _text(condition.value)
    same = [text == value]
    tight, packed = sa.func.replace(text, ", ", ",", type_=sa.Text), value.replace(", ", ",")
    if condition.number is not None:
        same.append(number.is_not_distinct_from(condition.number))
    elif not condition.quoted:  # None is null, and (8,4) is [8, 4]
        same.append(text == _text(read_parameter(value)))
        if value.startswith(("(", "[")):
            items = packed[1:-1]
            same.append(tight.in_([f"({items})", f"[{items}]"]))
    if field_name(condition.name) in LISTS:
        same.append(("," + tight + ",").icontains(f",{packed},", autoescape=True))
    return sa.or_(*same)


def _text(value: object) -> str:
    """Return a value as the index stores it: a text as it is, other values as JSON, and at most 200 characters."""
    text = value if isinstance(value, str) else json.dumps(value)
    return text.replace("\0", " ")[:200]
