"""Other times and ids leave a model the same, and one other weight does not."""

import gzip
import hashlib
import io
import itertools
import json
import pickle
import random
import uuid
import zipfile
from datetime import UTC, datetime

import numpy as np
import pytest

from harness.samples.parcels import write
from harness.seed import SEED
from polyshare.runner.local.repetition import causes, files
from polyshare.runner.local.repetition.files import FileDifference
from polyshare.runner.local.repetition.stamps import Stamps
from polyshare.runner.sandbox.limits import Limits

FIRST, NOW = 1_798_000_000, 1_900_000_000
STAMPS = Stamps(NOW - 5, NOW + 5)
TIMES = ("%Y-%m-%d@%H:%M:%S", "%Y-%m-%dT%H:%M:%S.%fZ", "%Y%m%d-%H%M%S", "%Y/%m/%d", "%b%d_%H-%M-%S", "%Y%m%d%H%M%S")


def as_zip(content, moment):
    data = io.BytesIO()
    with zipfile.ZipFile(data, "w") as archive:
        for name, member in {"about.json": content | {"weights": 0}, f"{content['__id__']}.npy": content}.items():
            archive.writestr(zipfile.ZipInfo(name, moment.timetuple()[:6]), json.dumps(member), zipfile.ZIP_DEFLATED)
    return data.getvalue()


FORMATS = {
    "json": lambda content, _: json.dumps(content).encode(),
    "pickle": lambda content, _: pickle.dumps({name: content[name] for name in ("saved", "object", "weights")}),
    "zip": as_zip,
    "gzip": lambda content, moment: gzip.compress(pickle.dumps(content["weights"]), mtime=moment.timestamp()),
}


def saved(path, form, weights, seconds, chance, time_format):
    moment = datetime.fromtimestamp(seconds, UTC)
    address = chance.randrange(0x7F0000000000, 0x7FFFFFFFFFFF)
    ids = {"__id__": address, "object": f"<f at {address + 64:#x}>", "run_id": f"{chance.getrandbits(128):032x}"}
    ids["model_uuid"] = str(uuid.UUID(int=chance.getrandbits(128)))
    content = {"saved": moment.strftime(time_format), "at": seconds + 0.25, **ids, "weights": weights}
    path.write_bytes(FORMATS[form](content, moment))
    return path


def weight(chance):
    """Some look like times."""
    kinds = (chance.gauss(0, 1), chance.randrange(10**9, 18 * 10**8), chance.uniform(1e9, 18e8), 20200101)
    return chance.choice(kinds)


@pytest.mark.parametrize("form", FORMATS)
def test_any_stamps_are_explained_and_any_changed_weight_is_not(tmp_path, form):
    chance = random.Random(SEED)
    for _ in range(200):
        weights = [weight(chance) for _ in range(5)]
        changed = weights.copy()
        changed[chance.randrange(5)] += chance.choice((1, 1e-6))
        time_format = chance.choice(TIMES)
        repeated = saved(tmp_path / "repeated", form, weights, NOW, chance, time_format)
        for own in (weights, changed):
            registered = saved(tmp_path / "registered", form, own, FIRST, chance, time_format)
            assert STAMPS.are_only_difference(registered, repeated) == (own is weights), (own, weights)


def test_ids_that_link_other_parts_are_a_difference(tmp_path):
    write(tmp_path, {"a": "/139000000000001 /139000000000001", "b": "/139000000000002 /139000000000003"})
    assert not STAMPS.are_only_difference(tmp_path / "a", tmp_path / "b")


def test_bytes_before_an_archive_are_a_difference(tmp_path):
    data = as_zip({"__id__": 1}, datetime.now(UTC))
    write(tmp_path, {"a": as_zip({"__id__": 2}, datetime.now(UTC)) + data, "b": data})
    assert not STAMPS.are_only_difference(tmp_path / "a", tmp_path / "b")


def differences(tmp_path, registered, repeated):
    folders = []
    for name, texts in ("registered", registered), ("repeated", repeated):
        digests = {path: hashlib.sha256(text.encode()).hexdigest() for path, text in texts.items()}
        folders.append(files.Folder(write(tmp_path / name, texts), digests))
    return {pair.path: pair.difference for pair in files.compare(*folders, STAMPS)}


def test_files_are_paired_across_folders_of_other_times_and_names(tmp_path):
    registered = {"2026-12-30/10-00-00/a.pt": "a", "run-xq1/b.pt": "b", "metrics.json": "1", "c.pt": "c", "d.pt": "d"}
    repeated = {"2030-03-17/17-46-40/a.pt": "a", "run-9zk/b.pt": "B", "metrics.json": "2", "c.pt": "c", "e.pt": "e"}
    assert differences(tmp_path, registered, repeated) == {
        "2026-12-30/10-00-00/a.pt": FileDifference.MOVED,
        "run-xq1/b.pt": FileDifference.BYTES,
        "metrics.json": FileDifference.BYTES,
        "c.pt": None,
        "d.pt": FileDifference.ONLY_REGISTERED,
        "e.pt": FileDifference.ONLY_REPEATED,
    }


def test_file_with_several_possible_partners_is_paired_only_by_its_bytes(tmp_path):
    registered = {"run-xq1/a.json": "a", "run-xq1/b.json": "b"}
    repeated = {"old/a.json": "A", "run-9zk/a.json": "a", "old/b.json": "B", "run-9zk/b.json": "C"}
    found = differences(tmp_path, registered, repeated)
    assert (found["run-xq1/a.json"], found["run-xq1/b.json"]) == (FileDifference.MOVED, FileDifference.ONLY_REGISTERED)


def test_durations_of_the_training_and_tensorboards_events_are_explained(tmp_path):
    def texts(number):
        return {
            "a": f'{{"train_runtime": {number}}}',
            "b": f"{number:21}\x1a\rbrain.Event:2",
            "c.tfevents": f"{number}",
        }

    found = differences(tmp_path, texts(1.5), texts(2.25))
    assert found == {"a": FileDifference.STAMPS, "b": FileDifference.LOG, "c.tfevents": FileDifference.BYTES}


def as_npy(values):
    np.save(data := io.BytesIO(), list(values.values()))
    return data.getvalue()


WRITERS = {
    ".csv": lambda values: "".join(f"{name},{value}\n" for name, value in values.items()).encode(),
    ".json": lambda values: json.dumps(values).encode(),
    ".yaml": lambda values: "".join(f"{name}: {value}\n" for name, value in values.items()).encode(),
    ".log": lambda values: repr(values).encode(),
    ".npy": as_npy,
    ".pkl": pickle.dumps,
    ".joblib": lambda values: gzip.compress(pickle.dumps(values), mtime=0),
}
STEMS = ("weights", "x_mean", "feature_scaler", "metrics", "config", "results", ".cache/a", "polyshare-observed/a")
VALUES = (
    lambda chance: chance.random(),
    lambda chance: str(uuid.UUID(int=chance.getrandbits(128))),
    lambda chance: f"{chance.getrandbits(128):032x}",
    lambda chance: chance.randrange(10**14, 14 * 10**13),
)


@pytest.mark.parametrize("suffix", WRITERS)
def test_no_name_excuses_a_changed_or_swapped_value(tmp_path, suffix):
    chance = random.Random(SEED)
    for stem, value in itertools.product(STEMS, VALUES):
        values = {name: value(chance) for name in ("time", "seconds", "duration", "id", "class_id")}
        first, second = chance.sample([*values], 2)
        for changes in ({first: value(chance)}, {first: values[second], second: values[first]}):
            folders = []
            for side, own in ("registered", values | changes), ("repeated", values):
                contents = {"model.onnx": b"equal", stem + suffix: WRITERS[suffix](own)}
                folders.append(files.Folder(write(tmp_path / side, contents), contents))
            assert [pair.path for pair in files.compare(*folders, STAMPS) if pair.is_unexplained] == [stem + suffix]


@pytest.mark.parametrize(
    ("line", "fields", "limits", "cause"),
    [
        ("noise = os.urandom(8)", {"seed": 1}, Limits(), "train.py:2 draws random numbers from the system"),
        ("np.random.seed(int(time.time()))", {"seed": 1}, Limits(), "train.py:2 takes its seed from the clock"),
        ("while time.time() < end:", {"seed": 1}, Limits(), "train.py:2 can stop after a time"),
        ("fit()", {}, Limits(), "no recorded seed"),
        ("fit()", {"seed": 1}, Limits(gpus=1), "GPUs add numbers"),
        ("fit()", {"seed": 1}, Limits(cpus=4), "--cpus 1"),
        ("fit()  # without os.urandom", {"seed": 1}, Limits(), "may not come from this training"),
    ],
)
def test_mismatch_has_a_likely_cause(tmp_path, line, fields, limits, cause):
    request = {"environment": "uv:sklearn", "program": "train.py", **fields}
    (found,) = causes.likely(request, write(tmp_path, {"train.py": f"import os\n{line}\n"}), limits)
    assert cause in found
