"""The error of a built-in trainer's reader reaches the readers of the log once, and never the stored reason."""

from polyshare.core.domain.log_tail import with_cause
from polyshare.core.domain.reader_messages import ADVICE, explained
from polyshare.runner.jobs import results
from polyshare.runner.jobs.folders import JobFolders
from polyshare.runner.sandbox.run import Finished
from polyshare.toolkit.reports import MESSAGES

REFUSAL = "the data can't be used with these parameters"
ERROR = "a.csv has no column 'late'; it has Zyxwell"
WRITTEN = f"files: train: a.csv\nerror: {ERROR}\n"


def test_the_readers_error_is_the_cause_of_a_failure(tmp_path):
    layout = JobFolders(tmp_path)
    layout.output.mkdir(parents=True)
    (layout.output / "failure").write_text(REFUSAL)
    (layout.output / MESSAGES).write_text(WRITTEN)
    failure = results.failure(layout, Finished("failed", "it ended with an error", 1, 0.0, 0.0, 0), is_trainer=True)
    assert "Zyxwell" not in failure.reason
    shown = with_cause(failure.reason, f"an earlier line\n{failure.cause}\n")
    assert shown == explained(f"{shown}{ADVICE}{MESSAGES}", WRITTEN) == f"{REFUSAL}: {ERROR}"


def test_a_stored_reason_still_gets_the_error_of_its_work_file():
    stored = f"{REFUSAL}{ADVICE}{MESSAGES}"
    assert explained(stored, WRITTEN) == f"{REFUSAL}: {ERROR}"
    assert explained(stored, "") == stored
