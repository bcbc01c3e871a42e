"""A source leaves out the files that its .gitignore files list, and copies of its inputs' files."""

from __future__ import annotations

import gzip
import json
import shutil
from pathlib import Path

import pytest

from harness.worlds.world import IMAGE
from harness.worlds.world_server import serving
from polyshare.core.disk.packs import FEWEST
from polyshare.core.disk.progress import Silent
from polyshare.errors import Conflict, Invalid
from polyshare.registry.catalogue.assets import get_asset

ROWS = "name,dose\nann,4\n"
PROJECT = {
    ".gitignore": "data/\n*.yaml\n",
    "train.py": "import lib",
    "secrets.yaml": "password",
    "data/other.csv": "ignored",
    "lib/.gitignore": "!model.yaml\n/local.py\n",
    "lib/__init__.py": "",
    "lib/model.yaml": "depth: 3",
    "lib/local.py": "key",
    "lib/renamed.txt": ROWS,
}
KEPT = {"train.py", "lib/__init__.py", "lib/model.yaml"}


class Notes(Silent):
    def __init__(self) -> None:
        self.lines: list[str] = []

    def note(self, text: str) -> None:
        self.lines.append(text)


def write(folder: Path, files: dict[str, str]) -> Path:
    for path, text in files.items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_text(text)
    return folder


@pytest.fixture
def server(tmp_path):
    with serving(tmp_path / "server") as server:
        yield server


@pytest.fixture
def client(server, tmp_path):
    with server.client() as client:
        client.add_dataset(write(tmp_path / "patients", {"a.csv": ROWS, "empty": ""}), name="patients")
        yield client


@pytest.fixture
def project(tmp_path):
    (tmp_path / ".gitignore").write_text("*")  # not the source's own
    return write(tmp_path / "project", PROJECT)


def train(client, source, **options):
    return client.add_model(**{"dataset": "acme/patients", "image": IMAGE, "source": source, **options})


def files_of(client, model):
    return {file.path for file in client.document(model.id).source if not file.path.endswith(".polyshare-folder")}


def copies_in(server, model):
    with server.world.catalogue.reading() as connection:
        return get_asset(connection, model.id).source_copies


@pytest.mark.parametrize("charset", ["utf-8-sig", "utf-16"])
def test_gitignore_can_have_a_byte_order_mark(client, project, charset):
    (project / ".gitignore").write_text(PROJECT[".gitignore"], charset)
    assert files_of(client, train(client, project)) == KEPT


def test_gitignore_in_another_character_set_is_refused(client, project):
    (project / ".gitignore").write_text("*.yaml\ndonnées/\n", "cp1252")
    with pytest.raises(Invalid, match="line 2 has an unknown character set: save it as UTF-8"):
        train(client, project)


@pytest.mark.parametrize("is_archive", [False, True])
def test_ignored_files_and_copies_are_left_out_and_listed(server, client, project, is_archive):
    source = shutil.make_archive(str(project), "gztar", project) if is_archive else project
    notes = Notes()
    model = train(client, source, progress=notes)
    assert files_of(client, model) == KEPT
    assert "left out by .gitignore (--include keeps them): data, lib/local.py, secrets.yaml" in notes.lines
    assert "left out as copies of an input's files (--include keeps them): lib/renamed.txt" in notes.lines
    assert copies_in(server, model) == []


@pytest.mark.parametrize(
    ("pattern", "path"),
    [
        ("secrets.yaml", "secrets.yaml"),
        ("data/other.csv", "data/other.csv"),
        ("other.csv", "data/other.csv"),
        ("data", "data/other.csv"),
        ("renamed.txt", "lib/renamed.txt"),
    ],
)
def test_include_adds_one_file(client, project, pattern, path):
    assert files_of(client, train(client, project, include=[pattern])) == {*KEPT, path}


def test_packed_copies_and_those_with_other_line_ends_are_left_out(client, project, tmp_path):
    (project / "rows.csv.gz").write_bytes(gzip.compress(ROWS.encode()))
    (project / "windows.csv").write_bytes(ROWS.replace("\n", "\r\n").encode())
    shutil.make_archive(str(project / "patients"), "zip", tmp_path / "patients")
    shutil.make_archive(str(project / "code"), "zip", write(tmp_path / "code", {"__init__.py": "", "a.py": "1"}))
    write(project, {"broken.zip": "PK", "other.csv": ROWS.upper()})
    assert files_of(client, train(client, project)) == {*KEPT, "code.zip", "broken.zip", "other.csv"}


@pytest.mark.parametrize("include", [[], ["train.ipynb"]])
def test_notebook_loses_its_outputs_unless_it_is_included(client, project, tmp_path, include):
    cell = {"cell_type": "code", "source": ["table.head()"], "outputs": [{"output_type": "stream", "text": [ROWS]}]}
    notebook = json.dumps({"cells": [cell], "metadata": {}, "nbformat": 4})
    model = train(client, write(project, {"train.ipynb": notebook}), include=include)
    client.fetch(model.id, tmp_path / "fetched", part="source")
    (registered,) = json.loads((tmp_path / "fetched/train.ipynb").read_text())["cells"]
    assert registered == (cell if include else cell | {"outputs": []})
    assert (project / "train.ipynb").read_text() == notebook


def test_notebook_without_outputs_loses_the_state_of_its_widgets(client, project, tmp_path):
    cell = {"cell_type": "code", "source": ["grid"], "outputs": []}
    notebook = {"cells": [cell], "metadata": {"widgets": {"state": {"grid": ROWS}}}, "nbformat": 4}
    model = train(client, write(project, {"train.ipynb": json.dumps(notebook)}))
    client.fetch(model.id, tmp_path / "fetched", part="source")
    assert json.loads((tmp_path / "fetched/train.ipynb").read_text()) == notebook | {"metadata": {}}


def test_broken_notebook_is_refused_unless_it_is_included(client, project):
    write(project, {"train.ipynb": "<<<<<<< HEAD"})
    with pytest.raises(Invalid, match=r"train\.ipynb is not a valid notebook"):
        train(client, project)
    assert "train.ipynb" in files_of(client, train(client, project, include=["train.ipynb"]))


def test_registration_says_that_an_included_copy_limits_the_readers(client, project):
    options = {"include": ["renamed.txt"], "visibility": "public"}
    assert "unless you add --reveal rows" in train(client, project, **options).visibility_note
    assert train(client, project, reveal=["rows"], **options).visibility_note is None


@pytest.mark.parametrize(("chosen", "expected"), [(None, "private"), ("organisation", "organisation")])
def test_edited_import_follows_its_data_as_before(client, project, chosen, expected):
    if chosen:
        client.set_visibility("acme/patients", "private")
    client.import_model(project / "train.py", name="m", trained_on=["acme/patients"], visibility=chosen)
    edited = client.edit("acme/m", metadata={"description": "new"})
    assert client.status(edited.id).visibility == "organisation"
    client.set_visibility("acme/patients", "private")
    assert client.status(edited.id).visibility == expected


def test_include_of_an_ordinary_file_is_still_a_mistake(client, project):
    with pytest.raises(Invalid, match="adds nothing"):
        train(client, project, include=["train.py"])


def test_include_does_not_lead_into_an_ignored_link(client, project, tmp_path):
    shutil.rmtree(project / "data")
    (project / "data").symlink_to(tmp_path / "patients")
    assert files_of(client, train(client, project, include=["secrets.yaml"])) == {*KEPT, "secrets.yaml"}


def test_the_program_stays_even_if_it_is_ignored_and_a_copy(client, tmp_path):
    source = write(tmp_path / "code", {".gitignore": "*", "build/fit.py": ROWS, "build/secret": "1"})
    assert files_of(client, train(client, source, program="build/fit.py")) == {"build/fit.py"}


def test_the_program_can_write_to_an_ignored_folder(client, project):
    write(project, {"data/ann/a.png": "1"})
    paths = {file.path for file in client.document(train(client, project).id).source}
    assert paths - KEPT == {"data/.polyshare-folder"}


def test_like_keeps_a_registered_source_whole_and_checks_a_new_one(server, client, project):
    first = train(client, project, include=["renamed.txt", "secrets.yaml"])
    again = client.add_model(like=first.id)
    assert files_of(client, again) == {*KEPT, "lib/renamed.txt", "secrets.yaml"}
    assert copies_in(server, again) == ["lib/renamed.txt"]
    assert files_of(client, client.add_model(like=first.id, source=project)) == KEPT


def test_an_input_without_files_gets_the_registrys_answer(client, project):
    failed = train(client, project, parameters={"fail": True})
    assert client.status(failed.id).state == "failed"
    with pytest.raises(Conflict, match="failed, so it can't be used"):
        train(client, project, inputs={"base": failed.id})


def test_copies_are_found_in_packs_and_in_every_input_but_the_packages(server, client, project, tmp_path):
    many = {f"images/{number}": f"image {number}" for number in range(FEWEST)}
    inputs = {
        "extra": client.add_dataset(write(tmp_path / "extra", many)).id,
        "base": client.import_model(write(tmp_path / "base", {"weights.bin": "weights"})).id,
        "python-packages": client.add_dataset(write(tmp_path / "packages", {"LICENSE": "MIT"})).id,
    }
    write(project, {**many, "w.bin": "weights", "LICENSE": "MIT"})
    notes = Notes()
    assert files_of(client, train(client, project, inputs=inputs, progress=notes)) == {*KEPT, "LICENSE"}
    assert (
        "left out as copies of an input's files (--include keeps them): images/, lib/renamed.txt, w.bin" in notes.lines
    )
    packed = train(client, project, inputs=inputs, include=["images", "w.bin"])
    assert "images/0" not in files_of(client, packed)
    assert copies_in(server, packed) == sorted([*many, "w.bin"])
