"""Makes a command's options from the fields of a request, so that both have the same names, limits and texts."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import click
from msgspec import Struct
from msgspec.inspect import BoolType, Field, IntType, Metadata, NoneType, StrType, StructType, UnionType, type_info

Command = Callable[..., Any]


def plain_options(request: type[Struct], *, besides: type[Struct]) -> Callable[[Command], Command]:
    """A decorator that adds an option for each field of `request` that is a text, an integer or a boolean.

    The fields of the base class `besides` get no option.
    """
    info = type_info(request)
    assert isinstance(info, StructType)
    fields = [field for field in info.fields if field.name not in besides.__struct_fields__]

    def add(command: Command) -> Command:
        for option in filter(None, map(_option, reversed(fields))):
            command = option(command)
        return command

    return add


def _option(field: Field) -> Callable[[Command], Command] | None:
    described = field.type
    assert isinstance(described, Metadata), f"{field.name} has no description"
    name = field.name.replace("_", "-")
    description = (described.extra_json_schema or {})["description"]
    shown = {
        "help": description.replace("`like`", "--like").replace("`", ""),
        "metavar": (described.extra or {})["metavar"],
    }
    match described.type:
        case BoolType():
            return click.option(f"--{name}", is_flag=True, **shown)
        case UnionType((BoolType(), NoneType())):
            return click.option(f"--{name}/--no-{name}", default=None, **shown)
        case UnionType((IntType(ge=least, le=most), NoneType())):
            return click.option(f"--{name}", type=click.IntRange(least, most), **shown)
        case StrType() | UnionType((StrType() | Metadata(StrType()), NoneType())):
            return click.option(f"--{name}", **shown)
    return None
