"""The command `polyshare fetch`, which downloads and verifies an asset's files."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import click

from polyshare.cli.document import print_summary
from polyshare.cli.output import Output, echo, following, style, with_json
from polyshare.cli.units import max_age_option
from polyshare.core.advice import shell
from polyshare.errors import Conflict, Forbidden, NotFound

if TYPE_CHECKING:
    from polyshare.client import Client
    from polyshare.core.api import AssetDocument


@click.command()
@click.argument("ref")
@click.argument("paths", nargs=-1, metavar="[PATH]...")
@click.option(
    "-o",
    "--output",
    type=click.Path(file_okay=False, path_type=Path),
    help="Destination folder.  [default: the asset's name]",
)
@click.option(
    "--part",
    type=click.Choice(["main", "source", "report", "work"]),
    default="main",
    show_default=True,
    help="Which files. The report has the log, and what a training saved. The work files are the rest of its"
    " working folder, and need read access to all its inputs.",
)
@click.option("--force", is_flag=True, help="Overwrite local files that differ from the asset's, and list them.")
@click.option("--onnx", is_flag=True, help="Fetch a model's ONNX translation instead of its own files.")
@click.option(
    "--allow-revoked", is_flag=True, help="Accept a revoked asset or source. With --watch, accept only revoked sources."
)
@max_age_option
@with_json
def fetch(
    out: Output,
    ref: str,
    paths: tuple[str, ...],
    output: Path | None,
    part: str,
    force: bool,
    onnx: bool,
    allow_revoked: bool,
    max_age: int | None,
) -> None:
    """Download and verify an asset's files, or only some: files, folders, or patterns such as "*.csv".

    After an interruption, run the same command to resume. A folder with another version of the same name is updated.
    """
    with out.client() as client:
        document = client.document(ref)
        name = document.name or document.id
        if onnx:
            name += "-onnx"
        if part != "main":
            name += f"-{part}"
        folder = output or Path(name)
        download = partial(client.fetch, force=force, progress=out.progress, allow_revoked=allow_revoked)
        try:
            wanted = _translation(client, ref, max_age) if onnx else ref
            fetched = download(wanted, folder, paths=paths, part=part, max_age=max_age)
        except Conflict:
            if onnx and not allow_revoked:  # the translation's refusal names only its UUID
                document.refuse_revoked(ref)
            raise
        if part == "report" and document.kind == "model" and document.state == "failed" and not paths:
            with suppress(Forbidden, NotFound):  # only the readers of the data get the working folder
                if client.work_files(document.id):  # a plain script keeps its checkpoints there
                    download(document, folder / "work", part="work")
                    out.progress.note(
                        f"{folder / 'work'}/ has the training's working folder, which can contain its data"
                    )
    document = fetched.document or document
    answer = {
        "folder": str(fetched.folder),
        "files": fetched.files,
        "bytes": fetched.bytes,
        "kept": fetched.kept,
        "removed": fetched.removed,
        "replaced": fetched.replaced,
        "asset": document,
        "revoked_sources": fetched.revoked_sources,
    }

    def print_text() -> None:
        kept = f", {fetched.kept} of them already present" if fetched.kept else ""
        if fetched.removed:
            kept += f", {fetched.removed} of another version removed"
        count = f"{fetched.files} file{'s' * (fetched.files != 1)}"
        echo(f"{style('fetched', fg='green', bold=True)} {count}, {fetched.bytes:,} bytes{kept}: {folder}/")
        for path in fetched.replaced:
            echo(f"{style('replaced', fg='yellow')} {path}")
        echo()
        print_summary(document, [("contract", document.address)])
        if fetched.revoked_sources:
            echo(style(f"warning: REVOKED sources: {', '.join(fetched.revoked_sources)}", fg="yellow"), err=True)
        if part == "main":  # `polyshare verify` checks only the main files
            option = " --partial" if paths else ""
            following(f"polyshare verify {shell.quote(folder)}{option}")

    out.answer(answer, print_text)


def _translation(client: Client, ref: str, max_age: int | None) -> AssetDocument:
    from polyshare.client import why_untranslated

    document = client.checked_document(ref, max_age=max_age)
    translation = document if document.kind == "translation" else client.translation(document)
    if translation is None:
        raise Conflict(why_untranslated(document, ref))
    return translation
