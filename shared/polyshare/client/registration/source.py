"""Selects the files of a training's source code to upload.

All readers of the model can read these files. So ignored files, copies of the data and notebook outputs are left out.
"""

from __future__ import annotations

import unicodedata
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from polyshare.client.calls import queries
from polyshare.client.calls.connection import Connection
from polyshare.client.files.download import open_listing
from polyshare.client.registration import source_forms
from polyshare.core.disk import folder
from polyshare.core.disk.folder import LocalSource
from polyshare.core.disk.progress import Progress
from polyshare.core.disk.scan import scan
from polyshare.core.domain.documents import utf8
from polyshare.core.domain.gitignore import GitIgnore
from polyshare.core.domain.program import check_program
from polyshare.core.domain.selection import Selection, few, is_hidden
from polyshare.errors import Invalid

GITIGNORE = ".gitignore"
_MOST_LISTED = 20  # paths in a note


def select_source(
    connection: Connection,
    root: Path,
    program: str,
    inputs: Sequence[str],
    chosen: Selection,
    progress: Progress,
    *,
    links: bool,
) -> list[LocalSource]:
    """The hashed files of a program, without ignored files and copies of the files of its `inputs`. Raises Invalid."""
    selection = _with_gitignore(chosen, root, program)
    found, left_out = scan(root, selection, links=links)
    paths = [path for path, _ in found]
    check_program(program, paths)
    files = folder.hash_found(found, progress)
    copies = _copies(connection, inputs, files)
    unwanted = {path for path in copies if path != program and not selection.includes(path)}
    notebooks = {file.path for file in files if _is_notebook(file)}
    ignored = {path for path in left_out if _is_only_ignored(selection, root, path)}
    for note in selection.notes(paths, [path for path in left_out if path not in ignored], copies | notebooks):
        progress.note(note)
    for cause, listed in ((f"by {GITIGNORE}", ignored), ("as copies of an input's files", unwanted)):
        if listed:
            summary = few(_outermost(listed, kept=set(paths) - unwanted), _MOST_LISTED)
            progress.note(f"left out {cause} (--include keeps them): {summary}")
    kept = [_without_outputs(file, selection, progress) for file in files if file.path not in unwanted]
    return kept + folder.empty_folders(root, selection)


def _without_outputs(file: LocalSource, selection: Selection, progress: Progress) -> LocalSource:
    if not _is_notebook(file) or selection.includes(file.path):
        return file
    cleaned = source_forms.without_outputs(file)
    if cleaned is not file:
        progress.note(f"{file.path} is registered without its outputs (--include keeps them)")
    return cleaned


def _is_notebook(file: LocalSource) -> bool:
    return file.size > 0 and file.path.endswith(".ipynb")


def _with_gitignore(selection: Selection, root: Path, program: str) -> Selection:
    if not root.is_dir():
        return selection
    read = partial(_read_gitignore, root)
    rules = GitIgnore(read(""), nested=read)

    def ignores(path: str) -> bool:
        leads_to_program = path.endswith("/") and program.startswith(path)
        return path != program and not leads_to_program and rules.ignores(path)

    return replace(selection, ignores=ignores)


def _read_gitignore(root: Path, subfolder: str) -> str:
    """The text of a subfolder's .gitignore in Unicode NFC, or "" if there is none. Raises Invalid.

    `subfolder` is in NFC, but its name on the disk can be in NFD.
    """
    for file in (root / subfolder / GITIGNORE, root / unicodedata.normalize("NFD", subfolder) / GITIGNORE):
        try:
            if file.is_file():
                return unicodedata.normalize("NFC", utf8(file.read_bytes()).decode())
        except OSError as error:
            raise Invalid(f"{file} can't be read: {error.strerror}") from error
        except ValueError as error:  # a garbled pattern would let its files through
            raise Invalid(f"{file} can't be read: {error}") from error
    return ""


def _is_only_ignored(selection: Selection, root: Path, path: str) -> bool:
    if is_hidden(path) or selection.excludes(path):
        return False
    return selection.ignores(f"{path}/" if (root / path).is_dir() else path)


def _copies(connection: Connection, inputs: Sequence[str], files: Sequence[LocalSource]) -> set[str]:
    """The paths of the files that are not empty, and contain an input's file."""
    digests = {file.path: source_forms.digests_of(file) for file in files}
    shared = set().union(*digests.values()).intersection(_input_digests(connection, inputs))
    return {path for path, own in digests.items() if own & shared}


def _input_digests(connection: Connection, inputs: Sequence[str]) -> Iterator[str]:
    for reference in dict.fromkeys(inputs):
        document = queries.document(connection, reference)
        for file in open_listing(connection.endpoint, document, cache=connection.cache):
            yield file.sha256


def _outermost(left_out: set[str], kept: set[str]) -> list[str]:
    """The paths to show. If there are many, a folder without a kept file stands for its files."""
    if len(left_out) <= _MOST_LISTED:
        return sorted(left_out)
    used = {above for path in kept for above in _folders_of(path)}
    return sorted({next((above for above in _folders_of(path) if above not in used), path) for path in left_out})


def _folders_of(path: str) -> list[str]:
    """The folders above a path, the outermost first, each with its final slash."""
    return [path[: index + 1] for index, character in enumerate(path) if character == "/"]
