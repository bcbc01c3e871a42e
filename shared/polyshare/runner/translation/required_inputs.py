"""Compares the inputs and outputs of two translations (ONNX models), according to their certificates."""

from __future__ import annotations

from typing import NamedTuple

from polyshare.core.domain.selection import few
from polyshare.runner.earlier.descriptions import are_same_values
from polyshare.runner.translation.certificate import Certificate, Feature, Input, TextRule
from polyshare.toolkit.reports import counted
from polyshare.toolkit.rules import TIME_UNITS, Decisions, key

_LONGEST_NAME = 80


class _Needed(NamedTuple):
    """A column or a tensor, and its values in words, such as "numbers in kg"."""

    name: str
    values: str

    def __str__(self) -> str:
        return repr(self.name[:_LONGEST_NAME])


def input_differences(before: Certificate, after: Certificate) -> list[str]:
    """Each way in which `after` needs other inputs, as a clause. Values that predictions convert don't count."""
    old, new = _by_name(before), _by_name(after)
    found = _new_needs(before, after)
    if dropped := [str(old[name]) for name in old if name not in new]:
        found.append(f"it no longer uses {few(dropped)}")
    if [name for name in new if name in old] != [name for name in old if name in new]:
        found.append("its order differs, which matters for rows without names")
    return found


def breaking_changes(before: Certificate, after: Certificate) -> list[str]:
    """Each way in which `after` fails the callers of `before`, as a clause. Fewer inputs or more classes don't."""
    found = _new_needs(before, after)
    if lost := _lost(_outputs(before), _outputs(after)):
        found.append(f"it no longer answers with {lost}")
    if lost := _lost(_classes(before), _classes(after)):
        found.append(f"it no longer knows the class {lost}")
    return found


def _new_needs(before: Certificate, after: Certificate) -> list[str]:
    old, new = _by_name(before), _by_name(after)
    found = []
    if added := [str(new[name]) for name in new if name not in old]:
        found.append(f"it needs {few(added)}")
    kept = [name for name in new if name in old]
    if changed := [name for name in kept if not are_same_values(old[name].values, new[name].values)]:
        found.append(few([f"{new[name]} takes {new[name].values} instead of {old[name].values}" for name in changed]))
    if (rows := _rows(after)) != _rows(before):
        found.append(f"an answer needs {counted(rows, 'row')} instead of {_rows(before):,}")
    return found


def _by_name(certificate: Certificate) -> dict[str, _Needed]:
    return {key(needed.name): needed for needed in _needs(certificate)}


def _outputs(certificate: Certificate) -> list[str]:
    if certificate.mask:
        return ["mask"]
    return [*(output.name for output in certificate.outputs), *certificate.inputs.targets]


def _classes(certificate: Certificate) -> list[str]:
    return list(map(str, certificate.rules()["classes"]))


def _lost(old: list[str], new: list[str]) -> str:
    kept = set(new)
    return few([repr(name[:_LONGEST_NAME]) for name in old if name not in kept])


def _rows(certificate: Certificate) -> int:
    return certificate.inputs.window.rows if certificate.inputs.window else 1


def _needs(certificate: Certificate) -> list[_Needed]:
    inputs = certificate.inputs
    if certificate.processing:
        return [_Needed(kind, f"{kind}s") for kind in certificate.processing.takes]
    if inputs.encoding:
        decisions = Decisions.of(certificate.rules()["reading"] or {})
        return [_Needed(feature.column, _values_of_column(feature, decisions)) for feature in inputs.encoding]
    return [needed for tensor in inputs.signature for needed in _of_tensor(tensor, inputs.texts.get(tensor.name, []))]


def _values_of_column(feature: Feature, decisions: Decisions) -> str:
    if feature.equals is not None or feature.word is not None:
        return "texts"
    if feature.time or feature.part:
        return "dates or times"
    if decisions.duration_unit(feature.column):
        return "durations"
    if unit := decisions.unix_unit(feature.column):
        return f"Unix times in {TIME_UNITS[unit]}"
    if unit := feature.unit or feature.currency:
        return f"numbers in {unit[:_LONGEST_NAME]}"
    return "numbers"


def _of_tensor(tensor: Input, rules: list[TextRule]) -> list[_Needed]:
    if columns := [rule for rule in rules if rule.column]:
        return [_Needed(rule.column, "dates or times" if rule.dates else "texts") for rule in columns]
    values = "texts" if tensor.dtype == "string" else "numbers"
    sizes = [str(size) if isinstance(size, int) else "any" for size in tensor.shape[1:]]
    if sizes in ([], ["1"]):
        return [_Needed(tensor.name, values)]
    return [_Needed(tensor.name, f"{values} [{', '.join(sizes)}]")]
