"""Prints the outcome of a translation to ONNX, as part of the status of the translation or of its model."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from polyshare.cli.document import result_of, verdict_of
from polyshare.cli.output import echo, style, warn
from polyshare.core.api import Status
from polyshare.errors import Erased, NotFound

if TYPE_CHECKING:
    from polyshare.client import Client

_WARNING = "warning: "  # at the start of a note


def print_translation_of(client: Client, found: Status) -> None:
    """Print how an asset's translation has ended, if it has one or is one."""
    if found.erased:
        return
    if found.translation_failure:
        echo(f"{style('the translation to ONNX failed', fg='yellow', bold=True)}: {found.translation_failure}")
        return
    translation = found.id if found.state == "translated" else found.translation
    if translation is None:
        return
    try:
        document = client.document(translation)
    except (Erased, NotFound):
        echo("the translation to ONNX is not available")
        return
    if document.revoked:
        echo(f"{style('the translation to ONNX is REVOKED', fg='red', bold=True)}: {document.revoked.reason}")
    else:
        print_translated(result_of(document))


def print_translated(result: Mapping[str, object]) -> None:
    """Print the fields of a translation's result that its users must know."""
    notes = str(result.get("notes") or "").splitlines()
    for line in notes:
        if line.startswith(_WARNING):
            warn(line.removeprefix(_WARNING))
    if verdict := verdict_of(result):
        echo(f"verdict: {verdict}")
    for name in ("preprocessing", "answers", "standalone"):
        if result.get(name):
            echo(f"{name}: {result[name]}")
    for line in notes:
        if not line.startswith(_WARNING):
            echo(f"notes: {line}")
