"""The unmodified client of the Hugging Face Hub against a registry."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from harness.machines.machine import Machine

pytestmark = pytest.mark.slow

PROGRAM = """
import json, sys
from pathlib import Path
from huggingface_hub import HfApi, HfFileSystem, hf_hub_download, snapshot_download
from huggingface_hub.errors import EntryNotFoundError, RepositoryNotFoundError, RevisionNotFoundError

def refused(error, *arguments, **more):
    try:
        hf_hub_download(*arguments, **more)
    except error:
        return True

api, files = HfApi(), HfFileSystem()
snapshot = Path(snapshot_download("local/hub-many", repo_type="dataset", allow_patterns="03/*"))
print(json.dumps({
    "who": api.whoami()["name"],
    "models": [one.id for one in api.list_models(search="hub")],
    "commit": api.model_info("local/hub-model", files_metadata=True).sha,
    "large": Path(hf_hub_download("local/hub-model", "sub/weights.bin", revision="1")).stat().st_size,
    "many": len(api.list_repo_files("local/hub-many", repo_type="dataset")),
    "some": sorted(path.name for path in snapshot.rglob("*.txt")),
    "text": files.cat("datasets/local/hub-many/03/3.txt").decode(),
    "range": files.open("datasets/local/hub-many/03/103.txt").read(4).decode(),
    "folder": files.ls("local/hub-model", detail=False),
    "sizes": [one.size for one in api.get_paths_info("local/hub-model", ["config.json", "sub/weights.bin"])],
    "refused": [
        refused(RepositoryNotFoundError, "local/nothing", "x"),
        refused(EntryNotFoundError, "local/hub-model", "nothing"),
        refused(RevisionNotFoundError, "local/hub-model", "config.json", revision="99"),
    ],
}))
"""


def run(stack: Machine, program: str, folder: Path, **environ: str) -> Any:
    """Run a program with the Hub's client, set up as docs/huggingface.md says. It prints a JSON document."""
    profile = json.loads(stack.layout.profile.read_text())
    named = {"HF_ENDPOINT": profile["url"].replace("{function}", "hf"), "HF_TOKEN": profile["token"]}
    named |= {"HF_HOME": str(folder / "hf"), "HF_HUB_DISABLE_XET": "1", **environ}
    command = [sys.executable, "-c", program, str(folder)]
    done = subprocess.run(command, env=stack.environ | named, capture_output=True, text=True, timeout=240, check=False)
    assert done.returncode == 0, done.stderr[-3000:]
    return json.loads(done.stdout.strip().rpartition("\n")[2])


def test_models_and_datasets_are_read_by_its_client(stack: Machine, tmp_path: Path) -> None:
    model, many = tmp_path / "model", tmp_path / "many"
    (model / "sub").mkdir(parents=True)
    (model / "config.json").write_text('{"a": 1}')
    (model / "sub" / "weights.bin").write_bytes(os.urandom(3_000_000))
    for number in range(300):
        (many / f"{number % 100:02}").mkdir(parents=True, exist_ok=True)
        (many / f"{number % 100:02}" / f"{number}.txt").write_text(f"file {number}")
    registered = stack.json("model", "import", str(model), "--name", "hub-model")
    stack.json("dataset", "add", str(many), "--name", "hub-many")
    assert run(stack, PROGRAM, tmp_path) == {
        "who": "me",
        "models": ["local/hub-model"],
        "commit": registered["address"].removeprefix("0x"),
        "large": 3_000_000,
        "many": 300,
        "some": ["103.txt", "203.txt", "3.txt"],
        "text": "file 3",
        "range": "file",
        "folder": ["local/hub-model/config.json", "local/hub-model/sub"],
        "sizes": [8, 3_000_000],
        "refused": [True, True, True],
    }


def test_its_models_are_imported_by_url(stack: Machine, tmp_path: Path) -> None:
    (tmp_path / "model").mkdir()
    (tmp_path / "model" / "config.json").write_text("{}")
    there = stack.json("model", "import", str(tmp_path / "model"), "--name", "hub-origin")
    profile = json.loads(stack.layout.profile.read_text())
    environ = {"HF_ENDPOINT": profile["url"].replace("{function}", "hf"), "HF_TOKEN": profile["token"]}
    command = ("model", "import", "hf://local/hub-origin", "--name", "hub-copy", "--json")
    copy = json.loads(stack.polyshare(*command, environ=environ).stdout)
    first, second = (stack.client().document(model["id"]) for model in (there, copy))
    assert first.content is not None
    assert second.content is not None
    assert first.content.files == second.content.files
    assert "hf://local/hub-origin" in [field["value"] for field in second.metadata["fields"]]


def test_an_import_has_the_commit_the_name_and_one_format(stack: Machine, tmp_path: Path) -> None:
    for name in ("model.safetensors", "pytorch_model.bin"):
        (tmp_path / name).write_text(name)
    client = stack.client()
    first, second = (client.import_model(tmp_path, name="twice") for _ in range(2))
    profile = json.loads(stack.layout.profile.read_text())
    environ = {"HF_ENDPOINT": profile["url"].replace("{function}", "hf"), "HF_TOKEN": profile["token"]}
    notes = stack.polyshare("model", "import", "hf://local/twice@1", environ=environ).stderr
    assert "pytorch_model.bin" in notes
    assert "local/twice has another origin" in notes
    stack.polyshare("model", "import", "hf://local/twice", "--all-formats", environ=environ)
    copies = client.list(name="local-twice", show=["origin_commit"]).assets
    assert [(f"0x{one.fields['origin_commit']}", len(list(client.files(one.id)))) for one in copies] == [
        (second.address, 2),
        (first.address, 1),
    ]


UPLOAD = """
import json, os, sys
from pathlib import Path
from huggingface_hub import HfApi, CommitOperationCopy, hf_hub_download, snapshot_download
from huggingface_hub.errors import HfHubHTTPError, RepositoryNotFoundError, RevisionNotFoundError

folder, api, name = Path(sys.argv[1]), HfApi(), "local/hub-pushed"
large, small = os.urandom(20_000_000), os.urandom(2_000_000)
contents = {"README.md": b"# A model", "a/weights.bin": large, "a/head.bin": small, "empty": b"", ".hidden": b"x"}
for path, data in contents.items():
    (folder / "model" / path).parent.mkdir(parents=True, exist_ok=True)
    (folder / "model" / path).write_bytes(data)

def refused(error, call, *arguments, **more):
    try:
        call(*arguments, **more)
    except error as problem:
        return str(problem)

url = api.create_repo(name, private=False)
assert api.create_repo(name, exist_ok=True) == url
assert api.repo_exists(name) and api.list_repo_files(name) == []
first = api.upload_folder(repo_id=name, folder_path=folder / "model")
assert api.upload_folder(repo_id=name, folder_path=folder / "model").oid == first.oid
second = api.upload_file(repo_id=name, path_or_fileobj=b"{}", path_in_repo="config.json")
copy = CommitOperationCopy(src_path_in_repo="a/weights.bin", path_in_repo="b/weights.bin")
third = api.create_commit(name, [copy], commit_message="copy", parent_commit=second.oid)
fourth = api.delete_folder("a", name)
assert Path(hf_hub_download(name, "a/weights.bin", revision=third.oid)).read_bytes() == large
assert Path(hf_hub_download(name, "b/weights.bin")).read_bytes() == large
assert Path(hf_hub_download(name, "a/head.bin", revision="1")).read_bytes() == small
many = folder / "many"
many.mkdir()
for number in range(120):
    (many / f"{number}.txt").write_text(f"row {number}")
api.create_repo("local/hub-rows", repo_type="dataset")
api.upload_folder(repo_id="local/hub-rows", repo_type="dataset", folder_path=many)
(many / "7.txt").write_text("changed")
api.upload_folder(repo_id="local/hub-rows", repo_type="dataset", folder_path=many)
rows = Path(snapshot_download("local/hub-rows", repo_type="dataset", local_dir=folder / "rows"))
print(json.dumps({
    "repository": url.repo_id,
    "commits": [first.oid, second.oid, third.oid, fourth.oid],
    "private": api.model_info(name).private,
    "files": api.list_repo_files(name),
    "rows": [(rows / "6.txt").read_text(), (rows / "7.txt").read_text(), len(list(rows.glob("*.txt")))],
    "refused": [
        refused(RepositoryNotFoundError, api.upload_file, repo_id="local/none", path_or_fileobj=b"", path_in_repo="x"),
        refused(HfHubHTTPError, api.create_repo, "other/thing"),
        refused(HfHubHTTPError, api.create_repo, "local/hub-rows"),
        refused(HfHubHTTPError, api.delete_file, "empty", name, parent_commit=first.oid),
        refused(HfHubHTTPError, api.upload_file, repo_id=name, path_or_fileobj=b"", path_in_repo="a:b"),
    ],
}))
"""


GUIDE = """
import json, logging, sys
from pathlib import Path
from huggingface_hub import HfApi, ModelCard, hf_hub_download
from huggingface_hub.errors import HfHubHTTPError

folder, api, name, warnings = Path(sys.argv[1]) / "store", HfApi(), "local/guide-tagged", []
logging.getLogger("huggingface_hub.utils._http").addFilter(lambda record: warnings.append(record.getMessage()))
files = {"a/.zarray": "{}", "a/0": "1", ".env": "secret", ".gitignore": "*.log", "run.log": "", "polyshare.json": "{}"}
for path, text in files.items():
    (folder / path).parent.mkdir(parents=True, exist_ok=True)
    (folder / path).write_text(text)

def refused(call, *arguments, **more):
    try:
        list(call(*arguments, **more) or ())
    except HfHubHTTPError as error:
        return f"{type(error).__name__}: {error}"

api.create_repo(name)
first = api.upload_folder(repo_id=name, folder_path=folder, commit_message="Add a store", commit_description="Why")
ModelCard("---\\nlicense: mit\\ntags: [guide]\\n---\\n").push_to_hub(name, commit_message="Add a card")
for tag in ("v1.0", "1.0.0", "RC/1"):
    api.create_tag(name, tag=tag, revision=first.oid)
api.create_tag(name, tag="v1.0", exist_ok=True)
api.delete_tag(name, tag="RC/1")
api.auth_check(name, write=True)
print(json.dumps({
    "files": api.list_repo_files(name, revision="1.0.0"),
    "warnings": [text for text in warnings if text.startswith("polyshare")],
    "commits": [[one.title, one.message, one.authors] for one in api.list_repo_commits(name, formatted=True)],
    "tags": {one.name: one.target_commit == first.oid for one in api.list_repo_refs(name).tags},
    "found": [[one.id for one in api.list_models(filter=["guide", f"license:{licence}"])] for licence in ("mit", "x")],
    "licence": api.model_info(name, expand=["tags", "sha"]).tags,
    "refused": {
        "delete_tag first": refused(api.create_tag, name, tag="v1.0"),
        "RevisionNotFoundError": refused(api.delete_tag, name, tag="RC/1"),
        "create_tag": refused(api.create_branch, name, branch="dev", exist_ok=True),
        "no branches": refused(api.delete_branch, name, branch="dev"),
        "polyshare revoke": refused(api.delete_repo, name, missing_ok=True),
        "can't be renamed": refused(api.move_repo, name, "local/other"),
        "upload_folder": refused(api.duplicate_repo, name, "local/other"),
        "polyshare visibility": refused(api.update_repo_settings, name, private=False),
        "history never changes": refused(api.super_squash_history, name),
        "no discussions": refused(api.get_repo_discussions, name),
        "list_repo_tree": refused(api.list_lfs_files, name),
        "only models and datasets": refused(api.list_spaces),
        "ORG/NAME": refused(hf_hub_download, "gpt2", "config.json"),
        "unknown query parameter 'apps'": refused(api.list_models, apps="vllm"),
    },
}))
"""


def test_calls_of_its_guides_work_or_name_an_alternative(stack: Machine, tmp_path: Path) -> None:
    found = run(stack, GUIDE, tmp_path)
    assert {advice: text for advice, text in found.pop("refused").items() if advice not in str(text)} == {}
    assert found == {
        "files": ["a/.zarray", "a/0"],
        "warnings": ["polyshare: left out hidden or ignored files: .env, .gitignore, polyshare.json, run.log"],
        "commits": [["Add a card", "", ["me"]], ["Add a store", "Why", ["me"]]],
        "tags": {"v1.0": True, "1.0.0": True},
        "found": [["local/guide-tagged"], []],
        "licence": ["guide", "license:mit"],
    }


def test_uploads_of_its_client_register_versions(stack: Machine, tmp_path: Path) -> None:
    found = run(stack, UPLOAD, tmp_path)
    client = stack.client()
    versions = [client.document(f"local/hub-pushed@{number}") for number in (1, 2, 3, 4)]
    assert found["commits"] == [version.address.removeprefix("0x") for version in versions]
    assert {version.kind for version in versions} == {"imported_model"}
    assert (found["repository"], found["private"]) == ("local/hub-pushed", False)
    assert found["files"] == ["README.md", "b/weights.bin", "config.json", "empty"]
    assert found["rows"] == ["row 6", "changed", 120]
    expected = [
        "Repository Not Found",
        "this needs the role publisher in other",
        "is the name of a dataset",
        "no longer at",
    ]
    for message, text in zip(found["refused"], [*expected, "path 'a:b' can't be registered"], strict=True):
        assert text in message
    assert client.verify(tmp_path / "rows").verdict == "verified"
    identified = client.verify(tmp_path / "model").document
    assert identified is not None
    assert (identified.name, identified.version) == ("hub-pushed", 1)


def test_revoked_versions_and_missing_tokens_give_its_usual_errors(stack: Machine, tmp_path: Path) -> None:
    (tmp_path / "config.json").write_text("{}")
    for name, visibility in (("hub-public", "public"), ("hub-private", "private")):
        stack.json("model", "import", str(tmp_path), "--name", name, "--visibility", visibility)
    (tmp_path / "config.json").write_text("[]")
    stack.json("model", "import", str(tmp_path), "--name", "hub-public", "--visibility", "public")
    stack.polyshare("revoke", "local/hub-public@2", "--reason", "wrong labels")
    program = """
import json
from pathlib import Path
from huggingface_hub import hf_hub_download
def get(name, **more):
    try:
        return Path(hf_hub_download(name, "config.json", **more)).read_text()
    except Exception as error:
        return f"{type(error).__name__}: {error}"
print(json.dumps([get("local/hub-public"), get("local/hub-public", revision="2"), get("local/hub-private")]))
"""
    public, revoked, private = run(stack, program, tmp_path / "in")
    assert (public, private) == ("{}", "{}")
    assert revoked.startswith("RevisionNotFoundError")
    assert "wrong labels" in revoked
    public, _, private = run(stack, program, tmp_path / "out", HF_TOKEN="")
    assert public == "{}"
    assert private.startswith("RepositoryNotFoundError")


def test_a_private_push_to_a_public_name_is_not_public(stack: Machine, tmp_path: Path) -> None:
    program = """
import json
from huggingface_hub import HfApi
api, name, found = HfApi(), "local/hub-confidential", []
for kind in ("model", "dataset"):
    for private in (False, True):
        api.create_repo(f"{name}-{kind}", repo_type=kind, private=private, exist_ok=True)
        api.upload_file(path_or_fileobj=b"1", path_in_repo=str(private), repo_id=f"{name}-{kind}", repo_type=kind)
    found += [api.list_repo_files(f"{name}-{kind}", repo_type=kind, token=token) for token in (None, False)]
print(json.dumps(found))
"""
    assert run(stack, program, tmp_path) == [["False", "True"], ["False"]] * 2
