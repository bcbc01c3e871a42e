"""The local runner: `LocalRunner` writes jobs to a spool folder, and a daemon runs them.

Start the daemon with `python -m polyshare.runner.jobs.local --spool DIR --cache DIR`. Jobs can be submitted while it is
down. If it is killed, its sandboxes are killed too, and the next daemon runs unfinished jobs again, from their
checkpoints.
"""

from polyshare.runner.jobs.local.daemon import MOST_FAILURES, Daemon, main
from polyshare.runner.jobs.local.spool import LocalRunner

__all__ = ["MOST_FAILURES", "Daemon", "LocalRunner", "main"]
