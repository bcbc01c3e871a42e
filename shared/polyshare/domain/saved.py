"""What a training saved besides a model. It is in the folder `saved` of its report, so it is never a usable model."""

from __future__ import annotations

from collections.abc import Iterable

SAVED = "saved/"
SAVED_MODEL = SAVED + "model/"  # only of a training that failed
SAVED_OUTPUT = SAVED + "output/"
SAVED_CHECKPOINTS = SAVED + "checkpoints/"

# The role of the model that supplies a training's checkpoints. No user's channel can have this name.
RESUMED = "resumed from"
LOST_ATTEMPT = "a lost attempt"  # the other origin of checkpoints

STOPPING = "stopping"  # the stage of a cancelled training that saves its work; its detail is the reason
INTERRUPTED = "interrupted"  # the stage of a lost attempt that uploads its checkpoints

_LONGEST_REASON = 3700  # characters; with the advice, it still fits a metadata field


def with_fetch_advice(reason: str, asset: str, report: Iterable[str]) -> str:
    """The reason of a failure, followed by the commands for the saved files among these paths, if there are any."""
    paths = [path for path in report if path.startswith(SAVED)]
    if not paths:
        return reason
    advice = f"Get the files that it saved with `polyshare fetch {asset} --part report`"
    if any(path.startswith(SAVED_CHECKPOINTS) for path in paths):
        advice += f", or continue from its checkpoints with `polyshare model add --resume {asset}`"
    return f"{reason[:_LONGEST_REASON].rstrip('.')}. {advice}"
