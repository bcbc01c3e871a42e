"""A next version keeps its metadata, and nothing is left out without a note."""

import json
from base64 import b64encode
from dataclasses import replace

import pytest

from harness.samples.folders import Meanwhile, write
from polyshare.client.registration.next_metadata import fields_of
from polyshare.core.disk import packs
from polyshare.core.domain.assets import Caller, Role
from polyshare.core.domain.inheritance import DERIVED, stated
from polyshare.errors import Conflict, Invalid

FIELDS = {"licence": "CC-BY-NC-4.0", "description": "teh rows", "rows": 3}


@pytest.fixture
def source(tmp_path):
    return write(tmp_path / "source", {"a.csv": "1"})


def metadata(client, ref="acme/data"):
    return stated(fields_of(client.document(ref)))


def card(**fields):
    return {"README.md": "---\n" + "".join(f"{name}: {value}\n" for name, value in fields.items()) + "---\n"}


def test_no_field_of_the_registry_is_inherited():
    assert stated(dict.fromkeys(DERIVED)) == {}


def test_only_the_changed_lines_of_a_card_replace_fields(alice, source, tmp_path):
    alice.add_dataset(write(source, card(license="mit", tags="a", language="en")), name="data", metadata=FIELDS)
    out = alice.fetch("acme/data", tmp_path / "out").folder
    alice.add_dataset(write(out, card(license="mit", tags="b", description="new")))
    assert metadata(alice) == FIELDS | {"tags": "b", "description": "new"}
    with pytest.raises(Invalid, match=r"README\.md sets tags"):
        alice.add_dataset(out, unset=["tags"])
    with pytest.raises(Invalid, match=r"README\.md sets licence"):
        alice.edit("acme/data", unset=["license"])


def test_a_folder_keeps_a_correction_made_since_its_fetch(alice, source, tmp_path):
    out = alice.fetch(alice.add_dataset(source, name="data", metadata=FIELDS).id, tmp_path / "out").folder
    alice.edit("acme/data", metadata={"license": "MIT"})
    alice.add_dataset(write(out, {"a.csv": "2"}))
    assert metadata(alice) == {"license": "MIT", "description": "teh rows", "rows": 3}


def test_a_folder_restores_a_version_that_the_registry_lacks(alice, other, source, tmp_path):
    write(source, {f"{number}.txt": str(number) for number in range(packs.FEWEST)} | card(tags="a"))
    with other.client() as before:
        out = before.fetch(before.add_dataset(source, name="data", metadata=FIELDS).id, tmp_path / "out").folder
    alice.add_dataset(write(out, {"1.txt": "new"}))
    assert metadata(alice) == FIELDS | {"tags": "a"}


def test_another_folder_gets_a_note_of_the_fields_that_it_lacks(alice, source):
    alice.add_dataset(source, name="data", metadata=FIELDS)
    alice.add_dataset(source, name="data", metadata={"rows": 4}, progress=(progress := Meanwhile()))
    assert progress.notes == "metadata of acme/data@1 that this version doesn't have: description, licence\n"


def test_a_commit_of_a_hub_client_keeps_the_metadata(server, alice, source):
    alice.add_dataset(write(source, card(tags="a")), name="data", metadata=FIELDS)
    content = b64encode(card(tags="b")["README.md"].encode()).decode()
    line = json.dumps({"key": "file", "value": {"path": "README.md", "content": content, "encoding": "base64"}})
    headers = {"content-type": "application/x-ndjson"}
    assert (
        server.call("hf", "POST", "/api/datasets/acme/data/commit/main", line.encode(), headers=headers).status == 200
    )
    assert metadata(alice, "acme/data@2") == FIELDS | {"tags": "b"}


def test_an_edited_model_keeps_its_datasets(alice, source):
    dataset = alice.add_dataset(source)
    alice.import_model(source, name="model", metadata=FIELDS, trained_on=(dataset.id,))
    edited = alice.edit("acme/model", unset="rows")
    assert metadata(alice, edited.id).keys() == {"licence", "description"}
    assert alice.lineage(edited.id).assets[0].parents == [dataset.address]


def test_a_misleading_edit_is_refused(server, alice, source):
    unnamed = alice.add_dataset(source).id
    for name in ("data", "data", "revoked"):
        alice.add_dataset(source, name=name, metadata=FIELDS)
    alice.revoke("acme/revoked@1", "wrong")
    trained = server.world.model(unnamed, name="trained").id
    server.world.settle()
    for ref, options, message in (
        (unnamed, {}, "has no name"),
        (trained, {}, "made by a job"),
        ("acme/revoked@1", {}, "is revoked"),
        ("acme/data@1", {}, "edit acme/data@2"),
        ("acme/data", {"metadata": FIELDS}, "already has"),
        ("acme/data", {"unset": ["row"]}, "no field 'row'"),
    ):
        with pytest.raises((Conflict, Invalid), match=message):
            alice.edit(ref, **options)


def test_empty_folders_are_named(alice, source):
    for folder in ("train/dog", "empty/deep", "excluded"):
        (source / folder).mkdir(parents=True)
    write(source, {"train/cat/a": "1", "train/emu/.gitkeep": ""})
    alice.add_dataset(source, exclude=["excluded"], progress=(progress := Meanwhile()))
    assert "an asset has only files: empty, train/dog, train/emu\n" in progress.notes


def test_a_client_registers_for_the_organisation_of_its_assigned_profile(server, tmp_path):
    (tmp_path / "rows.csv").write_text("a\n1\n")
    with server.client(Caller("both", {"acme": Role.PUBLISHER, "lab": Role.PUBLISHER})) as client:
        client.profile = replace(client.profile, organisation="lab")
        assert client.add_dataset(tmp_path / "rows.csv", name="rows").organisation == "lab"


@pytest.mark.parametrize("part", ["", "a/fetched", "a/fetched/inner", "a/fetched/inner/b.csv"])
def test_fetched_private_files_stay_private_under_a_new_name(alice, tmp_path, part):
    private = write(tmp_path / "private", {"a.csv": "1", "inner/b.csv": "2"})
    alice.add_dataset(private, name="data", visibility="private")
    alice.fetch("acme/data", tmp_path / "work/a/fetched")
    copied = alice.add_dataset(tmp_path / "work" / part, name="renamed")
    assert alice.status(copied.id).visibility == "private"
    chosen = alice.add_dataset(tmp_path / "work" / part, name="chosen", visibility="organisation")
    assert alice.status(chosen.id).visibility == "organisation"
