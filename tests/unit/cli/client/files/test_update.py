"""The tests of client/files/test_update.py on the command line."""

import json
from itertools import count

import pytest

from harness.samples.folders import write
from polyshare.cli import main

pytestmark = pytest.mark.slow

OLD = {"changed": "<old>", "dropped": "<dropped>", "same": "<same>"}
NEW = {"changed": "<new>", "same": "<same>", "added": "<added>"}


@pytest.fixture
def add(alice, tmp_path):
    numbers = count()

    def add(files, name="data", client=alice):
        return client.add_dataset(write(tmp_path / f"source-{next(numbers)}", files), name=name).id

    return add


@pytest.fixture
def out(tmp_path):
    return tmp_path / "out"


def test_force_names_what_it_replaced(alice, add, out, capsys):
    add(NEW)
    for options in ((), ("--json",)):
        alice.fetch(add(OLD, name="another"), out, force=True)
        main(["fetch", "acme/data", "-o", str(out), "--force", *options])
    text, brace, document = capsys.readouterr().out.partition("{")
    assert "replaced polyshare.json\nreplaced changed\n" in text
    assert json.loads(brace + document)["replaced"] == ["polyshare.json", "changed"]
