"""Values for the variables of infra/terraform/examples/kubernetes, and their text for a .tfvars file."""

from __future__ import annotations

import json
from typing import TypeAlias

Value: TypeAlias = "str | bool | list[str] | Variables"
Variables: TypeAlias = dict[str, Value]


def assign(variables: Variables, path: str, value: Value) -> None:
    """Set a variable, or an attribute of one: `assign(variables, "storage.class", "gp3")`."""
    name, _, rest = path.partition(".")
    if not rest:
        variables[name] = value
        return
    attributes = variables.setdefault(name, {})
    assert isinstance(attributes, dict)
    assign(attributes, rest, value)


def to_hcl(variables: Variables) -> str:
    """One line for each variable, aligned as by `terraform fmt`."""
    width = max(map(len, variables), default=0)
    return "".join(f"{name:{width}} = {_expression(value)}\n" for name, value in variables.items())


def _expression(value: Value) -> str:
    if not isinstance(value, dict):
        literal = json.dumps(value, ensure_ascii=False)
        return literal.replace("${", "$${").replace("%{", "%%{")
    if not value:
        return "{}"
    attributes = ", ".join(f"{name} = {_expression(inner)}" for name, inner in value.items())
    return f"{{ {attributes} }}"
