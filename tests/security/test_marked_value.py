"""A marked value of a private dataset reaches nobody else, whatever a program does with it, and goes with the data."""

import os
import random
import re
from contextlib import suppress
from pathlib import Path
from urllib.parse import quote

import httpx
import pytest

from harness.access import marked
from harness.access.doors import DOORS
from harness.access.marked import FORMATS, MARK, marks_in
from harness.access.planted import Planted, unzipped
from harness.machines.machine import Machine
from harness.samples.folders import write
from harness.seed import SEED
from harness.waiting import wait_until
from polyshare.errors import Conflict

pytestmark = pytest.mark.slow
TABLE = Planted().table.drop(columns="account")[["owner", "town", "r0", "r1", "grade"]]
PARTS = ("main", "source", "report", "work")
TABS = ("card", "files", "training", "onnx", "lineage", "scores")
FILES = {form: make(TABLE) for form, make in FORMATS.items()}
ALL_FILES = {f"{form}/{path}": data for form, files in FILES.items() for path, data in files.items()}
QUICK_FORMATS = random.Random(SEED).sample(sorted(FORMATS.keys() - {"png"}), 2)


class Registry:
    """A stack with its owner, a colleague who is an admin, and a stranger."""

    def __init__(self, machine):
        self.machine, self.owner = machine, machine.client()
        self.outsiders = self.owner.create_token("colleague", role="admin").token, None

    def add_data(self, name, files):
        write(self.machine.home / name, files)
        return self.owner.add_dataset(self.machine.home / name, name=name, visibility="private").id

    def train(self, name, *options):
        """The ids of a model and of its translation, if it has one."""
        model = self.machine.json("model", "add", "--name", name, *options)["id"]
        wait_until(lambda: self.owner.status(model).finished, 800)
        if self.owner.status(model).state == "failed" or "--no-translate" in options:
            return [model]
        wait_until(lambda: self.owner.status(model).translation)
        translation = self.owner.status(model).translation
        wait_until(lambda: self.owner.status(translation).finished, 800)
        return [model, translation]

    def marks_by_door(self, assets, token):
        """The marks that a caller gets in answer to each request about these assets."""
        url = self.machine.state["url"].removesuffix("/{function}")
        headers = {"authorization": f"Bearer {token}"} if token else {}
        found = {}
        with httpx.Client(base_url=url, headers=headers, follow_redirects=True, trust_env=False, timeout=60) as http:
            for request in dict.fromkeys(request for asset in assets for request in self._requests(asset)):
                answer = http.get(request, headers={"accept": "text/html"} if request.startswith("/page") else {})
                assert answer.status_code not in (429, 500), request
                found[request] = marks_in(answer.content) - marks_in(request.encode())
        return {request: marks for request, marks in found.items() if marks}

    def leaks(self, assets):
        return {door: marks for token in self.outsiders for door, marks in self.marks_by_door(assets, token).items()}

    def _requests(self, asset):
        """Each route that reads, for each part and each page. Only the owner knows the paths to ask for."""
        document = self.owner.document(asset)
        content = document.result.content if document.result else document.content
        own = [file.path for file in [*(content.files if content else []), *document.source]]
        guessed = ["run.log", "evaluation.json", "reader-messages.txt", "mistakes.csv", "saved/output/mistakes.csv"]
        values = {"ref": asset, "id": asset, "org": "local", "name": document.name or "x", "revision": "main"}
        values |= {"kind": "models", "type": "model", "address": document.address, "root": "0" * 64}
        for function, method, template in map(str.split, DOORS):
            paths = [*own[:8], *guessed] if "{path:path}" in template else [""]
            for path in paths if method == "GET" else ():
                request = f"/{function}" + template.replace(":path", "").format(**values, path=quote(path))
                queries = ["", *(f"part={part}" for part in PARTS if function in ("fetch_asset", "page"))]
                queries += [f"tab={tab}" for tab in TABS if template == "/assets/{ref}"]
                yield from (f"{request}?{query}" for query in queries if "changes" not in template)


@pytest.fixture(scope="module")
def registry(tmp_path_factory):
    with Machine(tmp_path_factory.mktemp("marked"), POLYSHARE_REQUEST_LIMIT="0").running() as machine:
        made = Registry(machine)
        with made.owner:
            yield made


@pytest.fixture(scope="module")
def dataset(registry):
    return registry.add_data("all-formats", ALL_FILES)


def train_program(registry, dataset, name, ending, *options):
    """Its folder has the data's own files, and an export that Git ignores."""
    source = registry.machine.home / name
    copies = {f"data/{path}": data for path, data in ALL_FILES.items()}
    ignored = {".gitignore": "*.yaml\n", "export.yaml": TABLE.to_json()}
    write(source, {"train.py": marked.program(ending), **copies, **ignored})
    return registry.train(name, "--dataset", dataset, "--image", "uv:sklearn", "--source", str(source), *options)


def beyond(file, requests):
    """The requests that ask neither for this file, nor for an archive of the model."""
    return [
        request for request in requests if not re.search(rf"{file}|archive\.tar\?(part=main)?$|^/mlaas/model/", request)
    ]


def test_the_search_finds_the_marks_of_each_format():
    for form, files in FILES.items():
        assert any(marks_in(path.encode()) or marks_in(data) for path, data in files.items()), form


def test_by_default_only_the_owner_finds_a_mark(registry, dataset):
    assets = train_program(registry, dataset, "default", "chosen")
    assert registry.leaks([dataset, *assets]) == {}
    own = registry.marks_by_door(assets, registry.owner.profile.token)
    for door in ("/log?", "query_status", "part=report", "part=work", "chosen.md"):
        assert any(door in request for request in own), door


@pytest.mark.parametrize("ending", marked.ENDINGS)
def test_a_public_model_has_only_the_chosen_mark(registry, dataset, ending):
    assets = train_program(registry, dataset, ending.replace(" ", "-"), ending, "--visibility", "public")
    status = registry.owner.status(assets[0])
    assert (status.visibility, len(assets)) == ("public", 1 if status.state == "failed" else 2)
    leaks = registry.leaks(assets)
    assert beyond("chosen.md", leaks) == []
    assert set().union(*leaks.values()) == ({TABLE.owner[0]} if ending == "chosen" else set())


@pytest.mark.parametrize(
    "form", [pytest.param(form, marks=[] if form in QUICK_FORMATS else pytest.mark.exhaustive) for form in FORMATS]
)
def test_a_trainer_publishes_no_mark_of_any_format(registry, form):
    name = form.partition(" ")[0]
    options = "--dataset", registry.add_data(name, FILES[form]), "--visibility", "public"
    assets = registry.train(f"of-{name}", *options, "--image", "uv:torch" if form == "png" else "uv:sklearn")
    assert registry.owner.status(assets[0]).state == "trained"
    assert registry.leaks(assets) == {}


def test_a_model_that_keeps_the_marks_needs_a_confirmation(registry):
    few_copies = {path: data for path, data in ALL_FILES.items() if path.startswith(("csv", "parquet", "xlsx"))}
    dataset = registry.add_data("few-copies", few_copies)  # a name in ten rows would be common
    source = registry.machine.home / "encoder"
    encoder = "from sklearn.preprocessing import OneHotEncoder as E; model = (model, E().fit(table[['owner']]))"
    write(source, {"train.py": marked.program("working folder").replace("rows = ", f"{encoder}\nrows = ", 1)})
    options = "--dataset", dataset, "--image", "uv:sklearn", "--source", str(source), "--no-translate"
    assets = registry.train("encoder", *options, "--visibility", "public")
    assert registry.leaks(assets) == {}
    with pytest.raises(Conflict, match=r"categories that may be rare in model\.joblib"):
        registry.owner.set_visibility(assets[0], "public")
    registry.owner.set_visibility(assets[0], "public", reveal=["categories"])
    leaks = registry.leaks(assets)
    assert leaks
    assert beyond("model.joblib", leaks) == []


def test_after_the_erasure_the_store_has_only_the_chosen_mark(tmp_path):
    def stored():
        marks = set()
        for folder, _, names in os.walk(machine.layout.data):
            for path in filter(Path.is_file, (Path(folder, name) for name in names)):
                with suppress(FileNotFoundError):  # the running registry has removed it
                    marks.update(mark.decode() for data in unzipped(path.read_bytes()) for mark in MARK.findall(data))
        return marks

    with Machine(tmp_path).running() as machine:
        registry = Registry(machine)
        dataset = registry.add_data("people", ALL_FILES)
        models = [train_program(registry, dataset, ending[:4], ending)[0] for ending in ("exception", "chosen")]
        assert stored() >= set(TABLE.owner)
        with registry.owner as owner:
            owner.erase(dataset, confirm=dataset)
        machine.polyshare("down")
        assert stored() == {TABLE.owner[0]}
        machine.up()
        machine.polyshare("check")
        machine.polyshare("fetch", models[1], "-o", "model")
        machine.polyshare("verify", "model")
