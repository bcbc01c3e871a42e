"""What the steps keep of a training that ends early, in the real sandbox."""

from __future__ import annotations

from dataclasses import replace

import pytest

from harness.servers.local_runner import daemon
from harness.waiting import wait_until
from polyshare.runner.jobs.local import LocalRunner
from polyshare.runner.jobs.steps import perform
from polyshare.runner.sandbox import environment
from polyshare.runner.sandbox.choose import choose_sandbox

pytestmark = pytest.mark.slow
ON_SIGTERM = b"""
import signal, sys, time
def stop(*_):
    time.sleep(0.3)
    open("/opt/ml/model/last", "w").write("9")
    print("saved")
    sys.exit(0)
signal.signal(signal.SIGTERM, stop)
time.sleep(300)
"""


def train(platform, code, **document):
    channels = {"train": {"d": b"1"}, "code": code}
    return platform.add(
        "train", channels, environment=environment.resolve_environment("uv:sklearn"), contract=2, **document
    )


@pytest.mark.parametrize("fails", [False, True])
def test_output_data_checkpoints_and_links_are_kept(platform, client, place, fails):
    program = f"""
import os
for folder in os.environ["SM_MODEL_DIR"], os.environ["SM_OUTPUT_DATA_DIR"], "/opt/ml/checkpoints":
    open(folder + "/a", "w").write(folder)
os.symlink("/opt/ml/model/a", "/opt/ml/model/last.ckpt")
os.symlink("/etc/passwd", "/opt/ml/model/outside")
os.mkfifo("/opt/ml/checkpoints/pipe")
assert not {fails}
"""
    job = train(platform, {"train.py": program.encode()})
    perform(job, client, place)
    model = {"a": b"/opt/ml/model", "last.ckpt": b"/opt/ml/model"}
    saved = {"saved/checkpoints/a": b"/opt/ml/checkpoints", "saved/output/a": b"/opt/ml/output/data"}
    if fails:
        model, saved = {}, saved | {f"saved/model/{path}": data for path, data in model.items()}
    assert (platform.result(job), platform.saved(job)) == (model, saved)
    completion = platform.completions[job.id]
    public = completion["reason"] or completion["metadata"]["warnings"]
    assert "links left out: 'outside'" in public + platform.reason_and_log(job)
    assert "'pipe' can't be published" in platform.reason_and_log(job)
    assert "pipe" not in public


def test_a_program_behind_a_shell_script_saves_its_work_at_the_time_limit(platform, client, place):
    job = train(platform, {"run.sh": b"python work.py\necho after", "work.py": ON_SIGTERM}, program="run.sh", wall=4)
    perform(job, client, place)
    assert "longer than its limit of 4 s" in platform.completions[job.id]["reason"]
    assert (platform.result(job), platform.saved(job)) == ({}, {"saved/model/last": b"9"})
    assert (place.work / "log/run.log").read_text().endswith("saved\nafter\n")


def test_a_program_that_does_not_end_after_sigterm_is_killed(platform, client, place):
    class Impatient:
        name, gaps = "bubblewrap", ()

        def run(self, run, **options):
            return choose_sandbox("uv:").run(replace(run, grace_seconds=0.5), **options)

    program = b"import signal, time\nsignal.signal(15, lambda *_: print('no'))\nprint('ready')\ntime.sleep(300)"
    job = train(platform, {"train.py": program})
    log = place.work / "log/run.log"

    def is_ready():
        return "ready" in str(platform.reports.get(job.id))

    perform(job, client, replace(place, sandbox=lambda _: Impatient()), cancelled=is_ready)
    assert log.read_text().endswith("ready\nno\n")


def test_a_killed_runner_resumes_from_the_checkpoints(platform, tmp_path):
    program = b"""
import os, shutil, time
if not os.path.exists("/opt/ml/checkpoints/step"):
    open("/opt/ml/checkpoints/step", "w").write("7")
    print("saved")
    time.sleep(300)
shutil.copy("/opt/ml/checkpoints/step", "/opt/ml/model")
"""
    job, spool = train(platform, {"train.py": program}), tmp_path / "spool"
    LocalRunner(spool).submit(job)
    with daemon(spool) as process:
        wait_until(lambda: "saved" in str(platform.reports.get(job.id)), 120)
        process.kill()
    with daemon(spool):
        completion = platform.wait(job)
        wait_until(lambda: not list((spool / "checkpoints").iterdir()))
    assert platform.result(job) == {"step": b"7"}
    recorded = completion["run"]["predicate"]["buildDefinition"]["internalParameters"]
    assert (recorded["resumedFrom"], recorded["class"]["start"]) == (
        "a lost attempt",
        "the checkpoints of a lost attempt",
    )
