"""Names the files that a training saves besides a model, and selects the files that a resumed training gets back.

Saved files are in the folder `saved` of the training's report, so they never count as a usable model. A *stage* is a
step that a job's status shows. A *lost* attempt ended without a result.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Any, NamedTuple

from polyshare.core.domain.channels import EXAMPLES

SAVED = "saved/"
SAVED_MODEL = SAVED + "model/"  # only of a training that failed
SAVED_OUTPUT = SAVED + "output/"
SAVED_CHECKPOINTS = SAVED + "checkpoints/"

# The role of the model that supplies a training's checkpoints. No user's channel can have this name.
RESUMED = "resumed from"
RESUMED_WORK = "resumed work"  # the input folder (channel) with that model's working folder, the oldest file first
LOST_ATTEMPT = "a lost attempt"  # the other origin of checkpoints

STOPPING = "stopping"  # the stage of a cancelled training that saves its work; its detail is the reason
INTERRUPTED = "interrupted"  # the stage of a lost attempt that uploads its checkpoints

WORK_PRUNED = "work files pruned"  # a stage
OBSERVED = "polyshare-observed"  # in a model, the folder with the descriptions that the observer of the training wrote
SPARE_CHECKPOINTS = "spareCheckpoints"  # in a run record
UNRECOGNISED_FILES = "unrecognisedFiles"  # likewise
SEARCHED_FOR_ROW_VALUES = "searchedForRowValues"  # likewise
SEARCHED_FOR_TABLES = "searchedForTables"  # likewise
_LONGEST_REASON = 3600  # characters; with the advice, it still fits a metadata field


def with_fetch_advice(reason: str, asset: str, report: Iterable[str], *, has_work: bool = False) -> str:
    """The reason of a failure, followed by the commands for the saved files, if there are any."""
    paths = [path for path in report if path.startswith(SAVED)]
    has_work = has_work and "--part work" not in reason  # a built-in trainer's reason names its only work file
    if not paths and not has_work:
        return reason
    advice = f"Get the files that it saved with `polyshare fetch {asset} --part {'report' if paths else 'work'}`"
    if has_work or any(path.startswith(SAVED_CHECKPOINTS) for path in paths):
        advice += f", or continue from its checkpoints with `polyshare model add --resume {asset}`"
    return f"{reason[:_LONGEST_REASON].rstrip('.')}. {advice}"


def spare_checkpoints(run: Mapping[str, Any] | None) -> dict[str, str] | None:
    """By path, the digests of the checkpoints that a training left out of its model, according to its run record.

    None unless the model was taken from the working folder.
    """
    spare: dict[str, str] | None = _own_details(run).get(SPARE_CHECKPOINTS)
    return spare


def unrecognised_files(run: Mapping[str, Any] | None) -> list[str]:
    """The files that polyshare added to a model from the working folder, without recognising them.

    Since revision 6 of the contract, it does so only if no file is a known model.
    """
    return list(_own_details(run).get(UNRECOGNISED_FILES, ()))


def was_searched_for_row_values(run: Mapping[str, Any] | None) -> bool:
    """Whether the run searched its model for values of the training data.

    If it did, a result without the field `row_values` has no findings.
    """
    return bool(_own_details(run).get(SEARCHED_FOR_ROW_VALUES))


def was_searched_for_tables(run: Mapping[str, Any] | None) -> bool:
    """Whether the search for row values also covered tables in files of their own."""
    return bool(_own_details(run).get(SEARCHED_FOR_TABLES))


def _own_details(run: Mapping[str, Any] | None) -> Any:
    return (run or {}).get("predicate", {}).get("runDetails", {}).get("metadata", {}).get("polyshare", {})


class ResumedFile(NamedTuple):
    """A file of an earlier training, and its place in the job that resumes it."""

    part: str  # main, report or work
    path: str
    channel: str
    target: str


def restored_files(run: Mapping[str, Any] | None, paths: Mapping[str, Collection[str]]) -> list[ResumedFile]:
    """Returns the files that a resumed training gets. `paths` has the earlier training's files by part.

    Without the part `work`, the resumed training gets only checkpoints. A program that keeps its state in the working
    folder gets its outputs back too, because its best model may be among them. A program that uses the folder of
    checkpoints expects empty outputs, as in SageMaker.
    """
    has_outputs = "work" in paths and not any(path.startswith(SAVED_CHECKPOINTS) for path in paths["report"])
    prefix = SAVED if has_outputs else SAVED_CHECKPOINTS
    found = [ResumedFile("report", path, RESUMED, path) for path in paths["report"] if path.startswith(prefix)]
    work = dict.fromkeys(path for path in paths.get("work", ()) if not path.startswith(EXAMPLES))
    found += [ResumedFile("work", path, RESUMED_WORK, path) for path in work]
    model = [path for path in paths["main"] if not path.startswith(f"{OBSERVED}/")]
    if "work" in paths and spare_checkpoints(run) is not None:
        found += [ResumedFile("main", path, RESUMED_WORK, path) for path in model if path not in work]
    elif has_outputs:
        found += [ResumedFile("main", path, RESUMED, SAVED_MODEL + path) for path in model]
    return found
