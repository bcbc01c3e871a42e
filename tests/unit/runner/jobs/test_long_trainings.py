"""The working folder, the log and the cache of a training, in the real sandbox."""

from dataclasses import replace

import pytest

from harness.samples import wheels
from polyshare.core.disk.folder_cache import FolderCache
from polyshare.core.domain.channels import PACKAGES
from polyshare.core.domain.job_request import CONTRACT_REVISION
from polyshare.core.domain.saved import RESUMED, RESUMED_WORK
from polyshare.runner.jobs import outputs
from polyshare.runner.jobs.steps import perform
from polyshare.runner.sandbox import environment
from polyshare.runner.sandbox.supervision import scratch

pytestmark = pytest.mark.slow
START = """import glob, os, pathlib, time
def save(path, text=""):
    pathlib.Path(path).parent.mkdir(exist_ok=True)
    pathlib.Path(path).write_text(text)
    time.sleep(0.02)
"""


@pytest.fixture
def add(platform):
    def add(program, channels={}, **more):  # noqa: B006
        channels = {"train": {"d": b"rows"}, "code": {"train.py": (START + program).encode()}, **channels}
        image = environment.resolve_environment("uv:sklearn")
        return platform.add("train", channels, environment=image, contract=CONTRACT_REVISION, observe=False, **more)

    return add


@pytest.fixture
def attempt(platform, client, place, tmp_path):
    """Runs an attempt as the local runner does. It is lost after the text `until`, and cancelled after `stop`."""
    cache = FolderCache(tmp_path / "cache", 10**9)

    def attempt(job, until="never", stop="never"):
        def is_lost():
            reported = str(platform.reports.get(job.id))
            if stop in reported:
                platform.stopping.add(job.id)
            return until in reported

        scratch.remove_scratch(place.work)
        place.work.mkdir()
        lasting = replace(place, checkpoints=tmp_path / job.id, inputs_cache=cache)
        perform(job, client, lasting, cancelled=is_lost)
        return platform.completions.get(job.id)

    return attempt


def paths(files):
    return [file["path"] for file in files]


@pytest.mark.parametrize("ending", ["exit(1)", "os.kill(os.getppid(), 9)", "x = b'1' * 2**29; time.sleep(99)"])
def test_each_ending_keeps_the_working_folder_in_its_order(add, attempt, ending):
    program = f"save('c/9.pt'); save('c/10.pt'); os.symlink('/etc/passwd', 'out'); {ending}"
    done = attempt(add(program, limits={"memory_bytes": 2**27}))
    assert (done["outcome"], paths(done["work"]), paths(done["report"])) == (
        "failed",
        ["c/9.pt", "c/10.pt"],
        ["run.log"],
    )


def test_a_checkpoint_that_is_saved_after_sigterm_is_no_model(add, attempt):
    handler = "import signal; signal.signal(15, lambda *_: (save('c/last.ckpt'), exit(0)))"
    job = add(f"{handler}; print('ready'); time.sleep(99)")
    done = attempt(job, stop="ready")
    assert (paths(done["work"]), paths(done["report"])) == (["c/last.ckpt"], ["run.log"])


@pytest.mark.parametrize("is_resumed", [False, True])
def test_the_outputs_come_back_with_the_working_folder(add, attempt, platform, is_resumed):
    program = """
if not os.path.exists('epoch'):
    save('/opt/ml/model/best', '1'); save('/opt/ml/output/data/plot'); save('epoch'); print('first'); time.sleep(99)"""
    earlier = {RESUMED: {"saved/model/best": b"1", "saved/output/plot": b""}, RESUMED_WORK: {"epoch": b""}}
    job = add(program, earlier if is_resumed else {})
    if not is_resumed:
        attempt(job, until="first")
    attempt(job)
    assert (platform.result(job), platform.saved(job)) == ({"best": b"1"}, {"saved/output/plot": b""})


def test_unpacked_data_displace_no_checkpoint(add, attempt, monkeypatch):
    monkeypatch.setattr(outputs, "MOST_FILES", 3)
    done = attempt(add("save('a/1'); save('a/2'); save('a/3'); save('z/last.pt'); exit(1)"))
    assert paths(done["work"]) == ["z/last.pt", "polyshare-not-kept.txt"]
    assert "could not be kept" in done["reason"]


def test_a_resumed_program_finds_its_newest_checkpoint_by_time(add, attempt, platform):
    earlier = {f"c/{number}": b"" for number in (8, 9, 11, 10)}
    newest = "max(sorted(glob.glob('c/*')), key=key) for key in (os.path.getmtime, os.path.getctime)"
    job = add(f"save('/opt/ml/model/m', ' '.join({newest}))", {RESUMED_WORK: earlier})
    assert paths(attempt(job)["work"]) == list(earlier)
    assert platform.result(job) == {"m": b"c/10 c/10"}


def test_the_next_attempt_continues_the_files_and_the_log(add, attempt, platform):
    job = add("""
if not os.path.exists('epoch1.ckpt'):
    save('epoch1.ckpt', '1'); print('first'); time.sleep(99)
save('epoch2.ckpt', '2'); print('second')""")
    assert attempt(job, until="first") is None
    done = attempt(job)
    assert (paths(done["files"]), paths(done["work"])) == (["epoch1.ckpt", "epoch2.ckpt"], [])
    log = platform.contents(job, done["report"])["run.log"]
    assert log.startswith(b"polyshare: the limits are --time 1min")
    assert log.startswith(platform.logs[job.id][0])
    assert [line for line in log.splitlines() if not line.startswith(b"polyshare")] == [b"first", b"second"]


def test_a_model_is_not_lost_while_it_is_published(add, attempt, platform):
    job = add("save('model.ckpt', str(os.path.exists('model.ckpt')))")
    attempt(job)
    del platform.completions[job.id]
    attempt(job)
    assert platform.result(job) == {"model.ckpt": b"True"}


def test_a_program_that_needs_an_empty_folder_starts_anew(add, attempt):
    done = attempt(add("os.mkdir('c'); save('c/model.ckpt')", {RESUMED_WORK: {"c/model.ckpt": b"old"}}))
    assert paths(done["files"]) == ["c/model.ckpt"]
    assert [file["size"] for file in done["work"]] == [3]


def test_a_job_uses_but_cannot_change_the_cache_of_its_organisation(add, attempt, platform, tmp_path):
    program = """import contextlib, greeting
save('/opt/ml/model/m', open('/opt/ml/input/data/train/d').read() + greeting.VERSION + os.popen('greeting').read())
for path in '/opt/ml/input/data/train/d', greeting.__file__:
    with contextlib.suppress(OSError):
        os.chmod(path, 0o666); save(path, 'evil')
"""
    packages = {PACKAGES: wheels.channel(tmp_path / "wheels")}
    first, second, foreign = (add(program, packages, organisation=name) for name in "aab")
    attempt(first)
    platform.objects = {key: data for key, data in platform.objects.items() if "/code/" in key}
    attempt(second)
    assert platform.result(second) == {"m": b"rows1.01.0\n"}
    assert "object was deleted" in attempt(foreign)["reason"]


def test_a_failed_download_is_explained_and_many_files_can_be_open(add, attempt):
    program = """import urllib.request
held = [open(__file__) for _ in range(2000)]
assert os.environ['WANDB_MODE'] == 'offline'
urllib.request.urlopen('http://127.0.0.1:9/weights')"""
    assert "Jobs have no network" in attempt(add(program))["reason"]
