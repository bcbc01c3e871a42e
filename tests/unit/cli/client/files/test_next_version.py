"""The tests of client/files/test_next_version.py on the command line."""

import pytest

from harness.samples.folders import read, write
from polyshare.cli import main
from polyshare.client.registration.next_metadata import fields_of
from polyshare.core.disk import packs
from polyshare.core.domain.hashing import SMALLEST_PART
from polyshare.core.domain.inheritance import stated

FIELDS = {"licence": "CC-BY-NC-4.0", "description": "teh rows", "rows": 3}


@pytest.fixture
def source(tmp_path):
    return write(tmp_path / "source", {"a.csv": "1"})


def metadata(client, ref="acme/data"):
    return stated(fields_of(client.document(ref)))


@pytest.mark.parametrize("command", [("dataset", "add"), ("model", "import")])
def test_a_fetched_folder_keeps_its_metadata(alice, source, tmp_path, command, capsys):
    first = [f"--meta={name}={value}" for name, value in FIELDS.items()]
    assert main([*command, str(source), "--name", "acme/data", *first, "--meta=origin=s3://old"]) == 0
    out = write(alice.fetch("acme/data", tmp_path / "out").folder, {"a.csv": "2"})
    assert main([*command, str(out), "--name", "acme/data", "--meta", "description=the rows", "--unset", "rows"]) == 0
    assert metadata(alice) == {"licence": "CC-BY-NC-4.0", "description": "the rows"}
    notes = capsys.readouterr().err
    assert "(--unset removes one): licence\n" in notes
    assert "doesn't have: origin\n" in notes


def test_an_edit_transfers_no_file(server, alice, source, tmp_path):
    write(
        source, {f"{number}.txt": str(number) for number in range(packs.FEWEST)} | {"large": "x" * (SMALLEST_PART + 1)}
    )
    alice.add_dataset(source, name="data", metadata=FIELDS, visibility="public")
    before = server.downloaded, server.blobs().keys()
    assert main(["edit", "acme/data", "--meta", "description=the rows"]) == 0
    assert (server.downloaded, server.blobs().keys()) == before
    assert metadata(alice, "acme/data@2") == FIELDS | {"description": "the rows"}
    assert alice.status("acme/data@2").visibility == "public"
    assert read(alice.fetch("acme/data@2", tmp_path / "out").folder) == read(source)
