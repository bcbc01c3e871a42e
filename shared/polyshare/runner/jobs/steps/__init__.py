"""The steps of a job: fetch and verify inputs, run without network, publish outputs.

`lifecycle` has the functions that runners call. `train`, `translate` and `evaluate` have the steps of one action each,
and `attempt` has the steps that they share.
"""

from polyshare.runner.jobs.steps.attempt import Stopped
from polyshare.runner.jobs.steps.lifecycle import fetch, give_up, keep_checkpoints, perform, publish, wait
from polyshare.runner.jobs.steps.place import TRANSLATION_RUNS, Workspace, log_path

__all__ = [
    "TRANSLATION_RUNS",
    "Workspace",
    "Stopped",
    "fetch",
    "give_up",
    "keep_checkpoints",
    "log_path",
    "perform",
    "publish",
    "wait",
]
