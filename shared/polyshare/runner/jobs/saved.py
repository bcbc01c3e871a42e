"""Finds what a training left in its folders: the model, and the files to keep beside it (domain.saved)."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from pathlib import Path

from polyshare.core.domain import decoding
from polyshare.core.domain.channels import EXAMPLES
from polyshare.core.domain.manifest import Entry, Manifest
from polyshare.core.domain.saved import SAVED_CHECKPOINTS, SAVED_MODEL, SAVED_OUTPUT
from polyshare.core.domain.selection import few
from polyshare.runner.jobs import contract, outputs, working_state
from polyshare.runner.jobs.folders import JobFolders
from polyshare.runner.jobs.launcher.plan import WORK_LIST
from polyshare.runner.jobs.outputs import Survey

CHECKPOINTS = (SAVED_CHECKPOINTS,)
BESIDE_A_MODEL = (SAVED_CHECKPOINTS, SAVED_OUTPUT)
EVERYTHING = (SAVED_CHECKPOINTS, SAVED_MODEL, SAVED_OUTPUT)  # the most valuable first
NO_MODEL = f"the training wrote no file to {contract.MODEL}"
NOT_KEPT = "polyshare-not-kept.txt"  # a work file with the names of those that are beyond the limits
_MAX_LIST = 32 * 1024**2  # bytes


def find(layout: JobFolders, prefixes: Iterable[str], most_bytes: int) -> Iterator[tuple[Path, Survey]]:
    """Yields the folder for each of `prefixes`, with as many of its files as the limits allow.

    A prefix is the folder's path in the training's report, which has the files that are kept beside the model.
    """
    folders = {
        SAVED_CHECKPOINTS: (layout.checkpoints, contract.CHECKPOINTS),
        SAVED_MODEL: (layout.model, contract.MODEL),
        SAVED_OUTPUT: (layout.output / "data", contract.OUTPUT_DATA),
    }
    most_files = outputs.MOST_FILES
    for prefix in prefixes:
        folder, inside = folders[prefix]
        only = _NoExamples() if prefix == SAVED_OUTPUT else None
        found = outputs.survey(folder, inside, prefix, most_files=most_files, most_bytes=most_bytes, only=only)
        most_files -= len(found.files)
        most_bytes -= sum(output.size for output in found.files)
        yield folder, found


def work(layout: JobFolders, most_bytes: int) -> Iterator[tuple[Path, Survey]]:
    """Yields the folders with work files, which only the readers of the data get, each with its files.

    An `oci:` image has no working folder, and leaves its examples of expected answers in the output folder.
    """
    left = _left_in_working_folder(layout, most_bytes)
    yield layout.working, left
    if any(layout.output.glob(f"{EXAMPLES}*")) and not any(file.path in _Examples() for file in left.files):
        yield layout.output, outputs.survey(layout.output, most_bytes=most_bytes, only=_Examples())
    if any((data := layout.output / "data").glob(f"{EXAMPLES}*")):  # the rest of that folder is for the model's readers
        yield data, outputs.survey(data, prefix=f"{EXAMPLES}-of-output/", most_bytes=most_bytes, only=_Examples())


class _Examples:
    def __contains__(self, path: object) -> bool:
        return str(path).startswith(EXAMPLES)


class _NoExamples:
    def __contains__(self, path: object) -> bool:
        return path not in _Examples()


def _left_in_working_folder(layout: JobFolders, most_bytes: int) -> Survey:
    """Returns the files that the program has written to its working folder.

    If the program has succeeded, the launcher has listed the files that are no copies of its inputs.
    """
    paths = launchers_list(layout, WORK_LIST)
    if layout.has_state:
        return working_state.survey(layout, most_bytes, paths)
    return outputs.survey(layout.code, most_bytes=most_bytes, only=paths) if paths else Survey()


def not_kept(layout: JobFolders, kept: Iterable[outputs.OutputFile]) -> list[str]:
    """The paths of the work files that are beyond the limits."""
    if not layout.has_state:
        return []
    paths = working_state.changed_paths(layout)
    if (listed := launchers_list(layout, WORK_LIST)) is not None:
        paths &= listed
    return sorted(paths - {file.original for file in kept})


def launchers_list(layout: JobFolders, name: str) -> set[str] | None:
    """Returns the paths in a list that the launcher wrote to the output folder; None if it is missing or malformed."""
    try:
        return decoding.decode(outputs.read_small(layout.output, name, _MAX_LIST) or b"", set[str])
    except ValueError:
        return None


def warnings(found: Survey) -> list[str]:
    """How the published files differ from those of the folder."""
    renamed = [f"{output.original[:100]!r} to {output.path[:100]!r}" for output in found.renamed]
    topics = {"renamed for other systems": renamed, "links left out": found.lost_links, "not kept": found.problems}
    return [f"{topic}: {few(items, 3)}" for topic, items in topics.items() if items]


def checkpoints_root(report: Iterable[Entry]) -> str:
    """The content root of the checkpoints in a report, in hexadecimal. Empty if it has none."""
    checkpoints = Manifest.of(entry for entry in report if entry.path.startswith(SAVED_CHECKPOINTS))
    return checkpoints.content_root.hex() if checkpoints.entries else ""
