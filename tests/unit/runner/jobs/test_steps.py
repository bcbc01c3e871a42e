"""Job steps in the real sandbox, with a small platform over real HTTP."""

from __future__ import annotations

import gzip
import io
import json
import time
from pathlib import Path

import httpx
import pytest

from harness.servers.job_platform import Platform
from polyshare.core.disk import packs
from polyshare.core.domain.job import Job
from polyshare.core.domain.listing import Contents, FileList
from polyshare.core.domain.manifest import LIST, Manifest, is_pack
from polyshare.errors import Unavailable
from polyshare.runner.jobs.record import comparable
from polyshare.runner.jobs.steps import Workspace, perform
from polyshare.runner.sandbox import environment
from polyshare.runner.sandbox.run import Sandbox

CSV = b"a,b,kind\n" + b"".join(b"%d,%d,%d\n" % (i, i * i % 7, i % 2) for i in range(60))


def sklearn() -> str:
    return environment.resolve_environment("uv:sklearn")


def another(place: Workspace, name: str) -> Workspace:
    work = place.work.parent / name
    work.mkdir()
    return Workspace(work, place.cache)


def test_ingest_copies_large_files_in_parts(platform: Platform, client: httpx.Client, place: Workspace) -> None:
    big = bytes(range(256)) * 70_000  # two parts
    job = platform.add("ingest", {"inbox": {"big.bin": big, "small/x": b"", "y": b"1"}})
    perform(job, client, place)
    assert platform.completions[job.id]["outcome"] == "ingested"
    assert platform.result(job) == {"big.bin": big, "small/x": b"", "y": b"1"}


def test_many_small_files_are_packed_by_the_ingest_and_unpacked_for_a_training(
    platform: Platform, client: httpx.Client, place: Workspace
) -> None:
    many = {f"{('train', 'test')[n % 2]}/{n}.txt": bytes([n % 256]) * 9000 * (n % 3) for n in range(300)}
    many |= {"large.bin": bytes(2**20 + 1), "train/notes": b""}
    ingest = platform.add("ingest", {"inbox": many})
    perform(ingest, client, another(place, "ingest"))
    completion = platform.completions[ingest.id]
    assert completion["outcome"] == "ingested", completion["reason"]
    manifest = Manifest.from_json(completion["files"])
    assert manifest.is_packed
    assert len(manifest.entries) < 30
    packed = {entry.path: platform.objects[f"out/{ingest.id}/{entry.path}/1"] for entry in manifest.entries}
    Contents.of(manifest, FileList.read(io.BytesIO(packed[LIST])))
    for entry in manifest.entries:
        if is_pack(entry.path):
            packs.check(packed[entry.path], entry.digest.sha256)

    program = b"""
import os
found = {os.path.relpath(os.path.join(top, name), "/opt/ml/input/data"): os.path.getsize(os.path.join(top, name))
         for top, _, names in os.walk("/opt/ml/input/data") for name in names}
open("/opt/ml/model/found", "w").write(repr(sorted(found.items())))
"""
    job = platform.add("train", {"code": {"train.py": program}}, environment=sklearn())
    platform.jobs[job.id]["channels"]["dataset"] = manifest.to_json()
    platform.objects |= {f"in/{job.id}/dataset/{path}": data for path, data in packed.items()}
    perform(job, client, another(place, "training"))
    expected = {(path if "/" in path else f"train/{path}"): len(data) for path, data in many.items()}
    assert platform.result(job)["found"].decode() == repr(sorted(expected.items()))


def test_objects_with_content_encoding_are_copied_unchanged(
    platform: Platform, client: httpx.Client, place: Workspace
) -> None:
    packed = gzip.compress(bytes(100_000))
    job = platform.add("ingest", {"inbox": {"a.csv.gz": packed}})
    platform.encodings[f"in/{job.id}/inbox/a.csv.gz"] = "gzip"
    perform(job, client, place)
    assert platform.completions[job.id]["outcome"] == "ingested", platform.completions[job.id]["reason"]
    assert platform.result(job) == {"a.csv.gz": packed}


def test_a_table_that_is_stored_packed_is_refused(platform: Platform, client: httpx.Client, place: Workspace) -> None:
    job = platform.add("ingest", {"inbox": {"a.csv": gzip.compress(CSV)}})
    platform.encodings[f"in/{job.id}/inbox/a.csv"] = "gzip"
    perform(job, client, place)
    assert "a.csv has Content-Encoding: gzip" in platform.completions[job.id]["reason"]


def test_object_changed_during_ingest_fails_the_job(platform: Platform, client: httpx.Client, place: Workspace) -> None:
    job = platform.add("ingest", {"inbox": {"a.csv": b"old"}})
    platform.etags[f"in/{job.id}/inbox/a.csv"] = "another"
    perform(job, client, place)
    completion = platform.completions[job.id]
    assert (completion["outcome"], completion["reason"]) == ("failed", "object changed while it was read: a.csv")


@pytest.mark.exhaustive
def test_training_is_reproducible_and_recorded(platform: Platform, client: httpx.Client, place: Workspace) -> None:
    data = {"train": {"d.csv": CSV}, "test": {"t.csv": CSV}}
    jobs = [platform.add("train", data, environment=sklearn(), parameters={"C": 0.5}) for _ in range(2)]
    for index, job in enumerate(jobs):
        perform(job, client, another(place, str(index)))
    first, second = (platform.completions[job.id] for job in jobs)
    assert first["outcome"] == "trained", first["reason"]
    assert platform.result(jobs[0]) == platform.result(jobs[1])
    assert comparable(first["run"]) == comparable(second["run"])
    assert first["metadata"]["framework"] == "sklearn"
    assert 0 <= first["metadata"]["metric_accuracy"] <= 1
    names = [item["name"] for item in first["run"]["predicate"]["buildDefinition"]["resolvedDependencies"]]
    assert names == ["dataset", "uv:sklearn"]
    stages = [stage for stage, _ in platform.reports[jobs[0].id]]
    assert list(dict.fromkeys(stages)) == ["preparing", "fetching", "running", "publishing"], "every stage is reported"
    assert stages == sorted(stages, key=["preparing", "fetching", "running", "publishing"].index)


def test_training_does_not_run_on_inputs_with_wrong_digests(
    platform: Platform, client: httpx.Client, place: Workspace
) -> None:
    job = platform.add("train", {"train": {"d.csv": CSV}}, environment=sklearn())
    platform.objects[f"in/{job.id}/train/d.csv"] = CSV[:-1] + b"9"
    perform(job, client, place)
    completion = platform.completions[job.id]
    assert completion["outcome"] == "failed"
    assert "train/d.csv does not match its registered digest" in completion["reason"]


def test_trainer_error_becomes_the_failure_reason(platform: Platform, client: httpx.Client, place: Workspace) -> None:
    job = platform.add("train", {"train": {"d.csv": CSV}}, environment=sklearn(), parameters={"depth": 3})
    perform(job, client, place)
    assert "logistic_regression has no parameter 'depth'" in platform.completions[job.id]["reason"]


@pytest.mark.parametrize(
    ("program", "reason"),
    [
        ("pass", "wrote no file to /opt/ml/model"),
        ("import os; os.symlink('/etc/passwd', '/opt/ml/model/m')", "links left out: 'm' (it leads to no file"),
        ("import os; os.mkfifo('/opt/ml/model/m')", "'m' can't be published: it is a FIFO"),
        ("import os; os.mkfifo('/opt/ml/output/failure'); 1/0", "ZeroDivisionError"),
        ("open('/opt/ml/output/failure','w').write('no good data'); raise SystemExit(3)", "no good data"),
        ("import time; time.sleep(60)", "longer than its limit of 2 s"),
    ],
)
def test_failed_training_reports_the_reason(
    platform: Platform, client: httpx.Client, place: Workspace, program: str, reason: str
) -> None:
    job = platform.add(
        "train", {"train": {"d": b"1"}, "code": {"train.py": program.encode()}}, environment=sklearn(), wall=2
    )
    perform(job, client, place)
    completion = platform.completions[job.id]
    assert completion["outcome"] == "failed"
    assert reason in platform.reason_and_log(job)
    assert [item["path"] for item in completion["report"]] == ["run.log"]


def test_source_bundle_runs_under_the_container_contract(
    platform: Platform, client: httpx.Client, place: Workspace
) -> None:
    program = b"""
import json, os, sys
seen = {"argv": sys.argv[1:], "hps": json.load(open("/opt/ml/input/config/hyperparameters.json")),
        "train": sorted(os.listdir(os.environ["SM_CHANNEL_TRAIN"])), "cwd": os.getcwd(), "names": sorted(os.environ)}
json.dump(seen, open(os.path.join(os.environ["SM_MODEL_DIR"], "seen.json"), "w"))
"""
    code = {"main.py": program, "lib.py": b""}
    job = platform.add(
        "train", {"train": {"d": b"1"}, "code": code}, environment=sklearn(), program="main.py", parameters={"n": 2}
    )
    perform(job, client, place)
    seen = json.loads(platform.result(job)["seen.json"])
    assert seen["argv"] == ["train"]
    assert seen["hps"] == {"n": "2"}
    assert seen["train"] == ["d"]
    assert "secret" not in json.dumps(seen)


def test_cancelled_job_is_killed_without_a_report(platform: Platform, client: httpx.Client, place: Workspace) -> None:
    code = {"train.py": b"import time\nwhile True: time.sleep(1)"}
    job = platform.add("train", {"train": {"d": b"1"}, "code": code}, environment=sklearn())
    started = time.monotonic()
    perform(job, client, place, cancelled=lambda: time.monotonic() - started > 1)
    assert time.monotonic() - started < 10
    assert job.id not in platform.completions


def test_job_cancelled_by_the_platform_is_killed(platform: Platform, client: httpx.Client, place: Workspace) -> None:
    code = {"train.py": b"import time\nwhile True: print('on', flush=True); time.sleep(.2)"}
    job = platform.add("train", {"train": {"d": b"1"}, "code": code}, environment=sklearn())
    started = time.monotonic()

    def look() -> bool:
        if time.monotonic() - started > 1:
            platform.cancelled.add(job.id)
        return False

    perform(job, client, place, cancelled=look)
    assert time.monotonic() - started < 15
    assert job.id not in platform.completions


@pytest.mark.parametrize("outage", [(503, b'{"detail": "down"}'), (404, b""), (403, b"RBAC: access denied")])
def test_job_survives_a_short_outage_of_the_platform_or_its_proxy(
    outage: tuple[int, bytes], platform: Platform, client: httpx.Client, place: Workspace
) -> None:
    job = platform.add("ingest", {"inbox": {"a": b"1"}})
    platform.down, platform.outage = 2, outage
    perform(job, client, place)
    assert platform.completions[job.id]["outcome"] == "ingested"


def test_fenced_attempt_stops_without_a_report(platform: Platform, client: httpx.Client, place: Workspace) -> None:
    job = platform.add("ingest", {"inbox": {"a": b"1"}}, attempt=2)
    perform(Job(job.id, 1, "ingest", job.endpoint, job.token, job.deadline), client, place)
    assert platform.completions == {}


def test_missing_sandbox_fails_the_training_with_advice(
    platform: Platform, client: httpx.Client, place: Workspace
) -> None:
    def none(reference: str) -> Sandbox:
        raise Unavailable("no sandbox works: install bubblewrap")

    job = platform.add("train", {"train": {"d.csv": CSV}}, environment=sklearn())
    perform(job, client, Workspace(place.work, place.cache, sandbox=none))
    assert "install bubblewrap" in platform.completions[job.id]["reason"]


def test_log_folder_contains_only_the_run_log(platform: Platform, client: httpx.Client, place: Workspace) -> None:
    job = platform.add("train", {"train": {"d": b"1"}, "code": {"train.py": b"pass"}}, environment=sklearn())
    perform(job, client, place)
    assert sorted(p.name for p in Path(place.work, "log").iterdir()) == ["run.log"]


@pytest.mark.exhaustive
def test_trained_model_is_translated_with_a_certificate(
    platform: Platform, client: httpx.Client, place: Workspace
) -> None:
    training = platform.add("train", {"train": {"d.csv": CSV}}, environment=sklearn())
    perform(training, client, another(place, "training"))
    more = {"translate": {"opset": None}, "gate": environment.resolve_environment("uv:gate")}
    channels = {"model": platform.result(training), "test": {"t.csv": CSV}}
    job = platform.add(
        "translate", channels, environment=environment.resolve_environment("uv:translator-sklearn"), wall=300, **more
    )
    perform(job, client, another(place, "translation"))
    completion = platform.completions[job.id]
    assert completion["outcome"] == "translated", completion["reason"]
    assert platform.result(job).keys() == {"model.onnx", "certificate.json", "standalone.onnx", "standalone.json"}
    wheels = {
        wheel["name"] for wheel in completion["run"]["predicate"]["buildDefinition"]["internalParameters"]["wheels"]
    }
    assert {"skl2onnx", "onnxruntime"} <= wheels


def test_framework_of_a_trained_model_is_detected_from_its_files(
    platform: Platform, client: httpx.Client, place: Workspace
) -> None:
    program = b"open('/opt/ml/model/trees.txt', 'w').write('tree\\nversion=v4\\n')"
    job = platform.add("train", {"train": {"d": b"1"}, "code": {"train.py": program}}, environment=sklearn())
    perform(job, client, place)
    assert platform.completions[job.id]["metadata"]["framework"] == "lightgbm"


def test_translation_refuses_a_model_of_another_framework(
    platform: Platform, client: httpx.Client, place: Workspace
) -> None:
    job = platform.add(
        "translate",
        {"model": {"model.txt": b"tree\nversion=v4\n"}},
        environment=environment.resolve_environment("uv:translator-sklearn"),
        gate=environment.resolve_environment("uv:gate"),
    )
    perform(job, client, place)
    assert "register the model with framework=lightgbm" in platform.completions[job.id]["reason"]


def test_translation_of_an_unrecognised_model_fails_with_a_reason(
    platform: Platform, client: httpx.Client, place: Workspace
) -> None:
    job = platform.add(
        "translate",
        {"model": {"notes.txt": b"hello"}},
        environment=environment.resolve_environment("uv:translator-sklearn"),
    )
    perform(job, client, place)
    completion = platform.completions[job.id]
    assert completion["outcome"] == "failed"
    assert "notes.txt" in completion["reason"]


@pytest.mark.exhaustive
def test_failed_translation_publishes_its_logs(platform: Platform, client: httpx.Client, place: Workspace) -> None:
    pins = {
        "environment": environment.resolve_environment("uv:translator-sklearn"),
        "gate": environment.resolve_environment("uv:gate"),
    }
    model = {"model.pkl": b"\x80\x04csklearn.nothing\nEstimator\n."}
    job = platform.add("translate", {"model": model}, translate={"opset": None}, **pins)
    perform(job, client, place)
    completion = platform.completions[job.id]
    assert completion["outcome"] == "failed"
    assert "sklearn.nothing" in completion["reason"]
    assert "convert-1-out.log" in [item["path"] for item in completion["report"]]
