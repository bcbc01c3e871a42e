"""Prints an asset's summary, result and lineage, for commands such as `show`, `status` and `fetch`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from polyshare.cli.output import echo, fields, heading, label, style, when
from polyshare.core.api import AssetDocument, Lineage, Listed, Relative, Status
from polyshare.core.domain.assets import COMPLETE, shown_state
from polyshare.core.domain.inheritance import stated
from polyshare.core.domain.metadata import Metadata, Scalar
from polyshare.core.domain.reader_messages import explained
from polyshare.toolkit.reports import MESSAGES, Line, StoredReport
from polyshare.verify.document import data_report

if TYPE_CHECKING:
    from polyshare.client import Client

_ALARMING = "failed", "revoked", "source revoked", "erased"


def print_summary(document: AssetDocument, more: Sequence[tuple[str, object]] = ()) -> None:
    """Print an asset's name and state, the fields in `more`, and the metadata that its registrant set."""
    name = label(document.organisation, document.name, document.version, document.id)
    state = shown_state(document.state, document.cancelled is True)
    if document.is_recalled():
        state = "revoked" if document.revoked else "source revoked"
    print_title(name, document.kind, state)
    if document.revoked is not None:
        echo(style(f"REVOKED: {document.revoked.reason}", fg="red", bold=True))
    if document.reason:
        echo(f"{style('reason', fg='red', bold=True)}: {document.reason}")
    own = _own_metadata(document)
    fields(
        [
            *more,
            ("verdict", verdict(document)),
            ("description", own.pop("description", None)),
            ("registered", f"{when(document.created)} by {document.registrant}"),
            ("id", document.id if document.name else None),
            ("ledger", None if document.anchored else "not recorded yet"),
        ]
    )
    if own:
        heading("metadata")
        fields(sorted(own.items()))


def withdrawal_of(asset: Listed | Status) -> str | None:
    """The word to show instead of the state if the asset is erased, or it or a source is revoked; otherwise None."""
    if asset.revoked:
        return "revoked"
    if asset.erased:
        return "erased"
    return "source revoked" if asset.sources_revoked else None


def print_title(name: str, kind: str, state: str) -> None:
    colour = "green" if state in COMPLETE else "yellow"
    shown = style(state, fg="red" if state in _ALARMING else colour, bold=True)
    echo(f"{style(name, bold=True)}  {kind.replace('_', ' ')}  {shown}")


def result_of(document: AssetDocument) -> dict[str, Scalar]:
    """The fields of a job's result. They are empty if the asset has no result."""
    return dict(Metadata.from_json(document.result.metadata).values()) if document.result else {}


def verdict(document: AssetDocument) -> str | None:
    """A text that says how well a translation agrees with its model. Returns None for other assets."""
    return verdict_of(result_of(document)) if document.kind == "translation" else None


def verdict_of(result: Mapping[str, object]) -> str | None:
    """The verdict in the fields of a translation's result."""
    return "; ".join(str(result[name]) for name in ("agreement", "reduction") if name in result) or None


def _own_metadata(document: AssetDocument) -> dict[str, Scalar]:
    """The metadata, except the fields that `show` prints among the scores, the inputs or the results."""
    own = stated(Metadata.from_json(document.metadata).values())
    if document.kind == "imported_model":
        return {name: value for name, value in own.items() if not name.startswith(("metric_", "parameter_"))}
    if document.request is None:
        return own
    of_request = ("environment", "format", "opset") if document.kind == "translation" else ("environment",)
    return {name: value for name, value in own.items() if name not in of_request}


def whole_report(client: Client, document: AssetDocument) -> StoredReport:
    """The report on how a training read its data.

    If the user can read those data, it includes the lines that can quote them.
    """
    messages = client.reader_messages(document.id) if document.kind == "model" else ""
    return StoredReport(messages) if messages else data_report(document)


def failure_of(client: Client, found: Status) -> str:
    """The reason why a job failed, with the data loader's error messages if the user may read them."""
    reason = found.reason or ""
    if MESSAGES not in reason:
        return reason
    return explained(reason, client.reader_messages(found.id))


def print_data_report(lines: Sequence[Line]) -> None:
    """Print the data loader's report on how it read the data, if the report has any lines."""
    if lines:
        heading("how the data were read")
        fields([(line.topic, style(line.text, fg="yellow") if line.is_warning else line.text) for line in lines])


def print_lineage(family: Lineage) -> None:
    """Print an asset and its ancestors as a tree."""
    known = {relative.address: relative for relative in family.assets}
    seen: set[str] = set()
    ahead = [(family.address, "", "", "")]
    while ahead:
        at, role, first, rest = ahead.pop()
        relative = known.get(at)
        again = at in seen and relative is not None and relative.parents
        seen.add(at)
        named = "" if role in ("", "dataset", "model") else f"{role}: "  # `describe` prints these two as the kind
        text = describe(relative, family) if relative is not None else at
        if again:
            text += "  (see above)"
        echo(first + named + text)
        if relative is not None and not again:
            inputs = list(zip(relative.parents, relative.roles, strict=True))
            branches = [(parent, role, f"{rest}├─ ", f"{rest}│  ") for parent, role in inputs]
            branches[-1:] = [(parent, role, f"{rest}└─ ", f"{rest}   ") for parent, role in inputs[-1:]]
            ahead += reversed(branches)


def describe(relative: Relative, family: Lineage) -> str:
    """One line about an ancestor or descendant."""
    marks = "".join(f"  {_show_mark(mark)}" for mark in family.marks(relative))
    if relative.withheld:
        return f"{relative.kind.replace('_', ' ')} {relative.address}  (you can't read it){marks}"
    name = label(relative.organisation, relative.name, relative.version, relative.id or relative.address)
    state = f"  {relative.state}" if relative.state == "failed" else ""
    return f"{relative.kind.replace('_', ' ')} {style(name, bold=True)}  {relative.address}{state}{marks}"


def _show_mark(mark: str) -> str:
    return mark if mark.startswith("@") else style(mark.upper(), fg="red", bold=True)
