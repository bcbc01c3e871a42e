"""Print an asset's document and its lineage."""

from __future__ import annotations

from collections.abc import Sequence

from polyshare.api import AssetDocument, Relative
from polyshare.cli.output import echo, fields, heading, label, style
from polyshare.domain.metadata import DATA_REPORT, Metadata


def print_document(document: AssetDocument, aliases: Sequence[str] = ()) -> None:
    """Print an asset's contract, metadata and lineage."""
    from polyshare.verify.document import data_report

    if document.revoked is not None:
        echo(style(f"REVOKED: {document.revoked.reason}", fg="red", bold=True))
    heading("contract")
    fields(
        [
            ("asset", label(document.organisation, document.name, document.version, "") or None),
            ("id", document.id),
            ("aliases", ", ".join(aliases) or None),
            ("kind", document.kind.replace("_", " ")),
            ("address", document.address + ("" if document.anchored else "  (not on the ledger yet)")),
            ("ledger", f"chain {document.chain.chain_id}, registry {document.chain.registry}"),
            ("content root", document.content and document.content.root),
            ("environment", document.request and document.request.request.get("environment")),
            ("result root", document.result and document.result.content.root),
        ]
    )
    for title, sealed in (("metadata", document.metadata), ("result", document.result and document.result.metadata)):
        if sealed:
            heading(title)
            values = sorted(Metadata.from_json(sealed).values().items())
            fields([(name, value) for name, value in values if (title, name) != ("result", DATA_REPORT)])
    print_data_report(data_report(document))
    if len(document.lineage) > 1:
        heading("lineage")
        print_lineage(document.lineage, document.address)


def print_data_report(lines: Sequence[str]) -> None:
    """Print the reader's lines `topic: text`, if there are any."""
    if lines:
        heading("how the data were read")
        parts = (line.partition(": ") for line in lines)
        fields([(topic, style(text, fg="yellow") if topic == "warning" else text) for topic, _, text in parts])


def print_lineage(relatives: Sequence[Relative], address: str) -> None:
    """Print an asset and its ancestors as a tree."""
    known = {relative.address: relative for relative in relatives}
    seen: set[str] = set()
    ahead = [(address, "", "", "")]
    while ahead:
        at, role, first, rest = ahead.pop()
        relative = known.get(at)
        again = at in seen and relative is not None and relative.parents
        seen.add(at)
        named = "" if role in ("", "dataset", "model") else f"{role}: "  # those two are the kind, which follows
        text = describe(relative) if relative is not None else at
        if again:
            text += "  (see above)"
        echo(first + named + text)
        if relative is not None and not again:
            inputs = list(zip(relative.parents, relative.roles, strict=True))
            branches = [(parent, role, f"{rest}├─ ", f"{rest}│  ") for parent, role in inputs]
            branches[-1:] = [(parent, role, f"{rest}└─ ", f"{rest}   ") for parent, role in inputs[-1:]]
            ahead += reversed(branches)


def describe(relative: Relative) -> str:
    """One line about an ancestor or descendant."""
    revoked = style("  REVOKED", fg="red", bold=True) if relative.revoked else ""
    if relative.withheld:
        return f"{relative.kind.replace('_', ' ')} {relative.address}  (you can't read it){revoked}"
    name = label(relative.organisation, relative.name, relative.version, relative.id or relative.address)
    state = f"  {relative.state}" if relative.state == "failed" else ""
    return f"{relative.kind.replace('_', ' ')} {style(name, bold=True)}  {relative.address}{state}{revoked}"
