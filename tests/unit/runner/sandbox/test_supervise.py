"""The supervision of a job's process."""

import os
import subprocess

from polyshare.runner.sandbox.run import Prepared, Run
from polyshare.runner.sandbox.supervision.supervise import Watched, supervise


def test_last_lines_of_a_short_job_are_reported(tmp_path):
    (output, end), tails = os.pipe(), []
    process = subprocess.Popen(["sh", "-c", "echo first; sleep 0.2; echo last"], stdout=end)
    os.close(end)
    watched = Watched(process, output, lambda: None, process.kill, (tmp_path,))
    supervise(watched, Run(Prepared("uv:"), (), log=tmp_path / "log"), cancelled=lambda: False, on_log=tails.append)
    assert tails[-1].split() == ["first", "last"]
