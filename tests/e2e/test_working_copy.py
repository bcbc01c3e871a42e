"""Fetching, editing and registering folders, on a real registry."""

import errno
import fcntl
import os
import subprocess
import sys

import httpx
import pytest

from harness.clients.traffic import counting
from polyshare import Client
from polyshare.client.integrations.filesystem import FileSystem
from polyshare.core.disk.progress import Silent
from polyshare.core.domain.hashing import SMALLEST_PART
from polyshare.errors import Conflict, PolyshareError

pytestmark = pytest.mark.slow
MANY = {f"{part}/{n}.txt": f"{part} {n}\n" * 400 for part in ("train", "test") for n in range(200)}
WORKER = """
import multiprocessing, sys
from polyshare import Client
def fetch(folder, part): Client().fetch("local/shared", folder, paths=[part])
with multiprocessing.get_context("fork").Pool(4) as pool:
    pool.starmap(fetch, [(f"shared-{n}", part) for n in range(5) for part in ("train", "test") * 2], 1)
"""


@pytest.fixture
def client(stack):
    with stack.client() as client:
        yield client


def write(folder, files):
    for path, data in files.items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_bytes(data if isinstance(data, bytes) else data.encode())
    return folder


def read(folder):
    found = (path for path in folder.rglob("*") if path.is_file() and not path.name.startswith("polyshare."))
    return {path.relative_to(folder).as_posix(): path.read_text() for path in found}


def versions(client, tmp_path, name, *contents):
    return [client.add_dataset(write(tmp_path / f"v{n}", one), name=name).id for n, one in enumerate(contents)]


def test_processes_fetch_into_one_folder(stack, client, tmp_path):
    versions(client, tmp_path, "shared", MANY)
    subprocess.run([sys.executable, "-c", WORKER], env=stack.environ, cwd=tmp_path, check=True)
    for number in range(5):
        assert read(tmp_path / f"shared-{number}") == MANY
    assert client.verify(tmp_path / "shared-4").verdict == "verified"


def test_a_later_block_is_no_reason_to_write(client, tmp_path):
    (first,) = versions(client, tmp_path, "current", {"a": "1"})
    before = client.fetch(first, tmp_path / "out")
    changed = before.folder.stat().st_ctime_ns
    client.checked_document(versions(client, tmp_path, "unrelated", {"a": "2"})[0])
    assert client.fetch(first, before.folder).document.proof != before.document.proof
    assert before.folder.stat().st_ctime_ns == changed


def test_a_file_system_without_locks_works(client, tmp_path, monkeypatch):
    def refuse(*_):
        raise OSError(errno.ENOLCK, "no locks")

    document = client.checked_document(versions(client, tmp_path, "unlocked", {"a": "1"})[0])
    monkeypatch.setattr(fcntl, "flock", refuse)
    client.fetch(document, tmp_path / "out")
    assert sorted(os.listdir(tmp_path / "out")) == ["a", "polyshare.json"]


def test_an_update_removes_only_the_old_versions_files(client, tmp_path, caplog):
    caplog.set_level("WARNING", "polyshare")
    old = {"a": "1", "old/b": "2", "edited": "3", "file": "4", "folder/x": "5", "same": "6"}
    new = {"a": "7", "file/part": "8", "folder": "9", "same": "6", "moved/b": "2"}
    first, second = versions(client, tmp_path, "update", old, new)
    out = client.fetch(first, tmp_path / "out").folder
    mine = {"notes": "mine", "edited": "mine"}
    for blocking, message in (("folder/mine", "move folder/mine"), ("a", "different files at a")):
        before = read(write(out, mine | {blocking: "mine"}))
        with pytest.raises(Conflict, match=message):
            client.fetch(second, out, force=blocking != "a")
        assert read(out) == before
        (out / blocking).unlink()
    fetched = client.fetch(second, out)
    assert (read(out), fetched.kept, fetched.removed) == (new | mine, 1, 3)
    assert not (out / "old").exists()
    assert "kept because you changed them: edited" in caplog.text


def test_another_assets_files_stay_and_no_link_is_followed(client, tmp_path):
    first, second = versions(client, tmp_path, "linked", {"a/x": "1", "b": "1"}, {"b": "2"})
    out = client.fetch(first, tmp_path / "out").folder
    (out / "a").rename(tmp_path / "elsewhere")
    (out / "a").symlink_to(tmp_path / "elsewhere")
    client.fetch(second, out)
    client.fetch(client.add_dataset(write(tmp_path / "other", {"c": "3"}), name="foreign").id, out, force=True)
    assert (read(tmp_path / "elsewhere"), (out / "b").read_text()) == ({"x": "1"}, "2")


def test_an_interrupted_or_partial_update_mixes_no_versions(client, tmp_path):
    class Interrupting(Silent):
        def begin(self, what, total):
            self.what = what

        def end(self):
            if self.what == "fetching":
                raise KeyboardInterrupt

    contents = {"a": "1", "b": "1"}, {"a": "2", "b": "2", "c": "2"}, {"a": "3", "b": "3", "d": "3"}
    first, second, third = versions(client, tmp_path, "mixed", *contents)
    out = client.fetch(first, tmp_path / "out").folder
    with pytest.raises(KeyboardInterrupt):
        client.fetch(second, out, progress=Interrupting())
    with pytest.raises(Conflict, match="unfinished"):
        client.add_dataset(out)
    client.fetch(third, out, paths=["a"])
    assert read(out) == {"a": "3", "b": "3"}
    with pytest.raises(Conflict, match="only 2 of the 3 files"):
        client.add_dataset(out)


def test_fetch_edit_and_register_the_next_version(stack, client, tmp_path):
    source = write(tmp_path / "source", MANY | {".labels": "x", ".env": "KEY", "x.tmp": ""})
    options = "--name", "cycle", "--include", ".labels", "--exclude", "*.tmp"
    notes = stack.polyshare("dataset", "add", str(source), *options).stderr
    assert "--exclude: x.tmp" in notes
    assert "(--include keeps them): .env" in notes
    mine, theirs = (client.fetch("local/cycle", tmp_path / name).folder for name in ("mine", "theirs"))
    (write(mine, {"train/1.txt": "new", "café.txt": "new"}) / "test/2.txt").unlink()
    expected = {"added": ["café.txt"], "removed": ["test/2.txt"], "changed": ["train/1.txt"], "unchanged": 399}
    assert stack.json("diff", "local/cycle", str(mine)) == expected
    with counting() as moved:
        assert client.add_dataset(mine).version == 2
    assert sum(moved.sent) < 60_000, "of 1.5 MB, and less than one pack"
    assert "changed  train/1.txt" in stack.polyshare("diff", "local/cycle@1", "local/cycle@2").stdout
    stack.polyshare("verify", str(mine))
    with counting() as moved:
        client.fetch("local/cycle", theirs)
    assert read(theirs) == read(mine)
    assert 0 < sum(moved.received) < 150_000, "of 1.5 MB"


def test_a_grown_file_transfers_only_its_new_parts(client, tmp_path):
    data = os.urandom(SMALLEST_PART + 1000)
    client.fetch(client.add_dataset(write(tmp_path / "in", {"log": data[:-500]}), name="grown").id, tmp_path / "out")
    with counting() as moved:
        client.add_dataset(write(tmp_path / "in", {"log": data}), name="grown")
        client.fetch("local/grown", tmp_path / "out")
    assert sum(moved.sent) + sum(moved.received) < 200_000
    for folder in ("out", "fresh"):
        assert (client.fetch("local/grown", tmp_path / folder).folder / "log").read_bytes() == data


def test_the_cache_is_checked_limited_and_hides_no_revocation(client, tmp_path, monkeypatch):
    first, second = versions(client, tmp_path, "cached", MANY, {"model": "x" * 1_000_000})
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setenv("POLYSHARE_CACHE_BYTES", "2000000")
    kept = tmp_path / "polyshare/files"
    with Client(client.profile, cache=True) as caching:
        caching.fetch(first, tmp_path / "1")
        reads = len(client.audit().entries)
        assert read(caching.fetch(first, tmp_path / "2").folder) == MANY
        assert len(client.audit().entries) == reads, "it asked for no file"
        for path in kept.iterdir():
            path.write_bytes(b"x" * path.stat().st_size)
        assert read(caching.fetch(first, tmp_path / "3").folder) == MANY
        caching.fetch(second, tmp_path / "4")
        assert 1_000_000 < sum(path.stat().st_size for path in kept.iterdir()) <= 2_000_000
        client.revoke(second, "wrong")
        with pytest.raises(PolyshareError, match="is revoked"):
            caching.fetch(second, tmp_path / "5")
        assert caching.fetch(second, tmp_path / "5", allow_revoked=True).document.revoked


def test_the_newest_version_is_never_stale(client, tmp_path):
    files = FileSystem(client, skip_instance_cache=True)
    for text in ("1", "2"):
        newest = client.add_dataset(write(tmp_path / "in", {"a": text}), name="newest").id
        assert files.cat("local/newest/a") == files.cat(f"{newest}/a") == text.encode()
    client.revoke(newest, "wrong")
    with pytest.raises(PolyshareError, match="revoked"):
        files.cat(f"{newest}/a")


def test_links_stay_below_a_proxys_prefix(stack, client):
    url = stack.state["url"].removesuffix("/{function}")
    with httpx.Client(headers={"x-forwarded-prefix": "/tools", "accept": "text/html"}, trust_env=False) as proxy:
        assert proxy.get(url).headers["location"] == "page/"
        page = proxy.get(f"{url}/page/").text
        proxy.headers["authorization"] = f"Bearer {client.profile.token}"
        made = proxy.post(f"{url}/hf/api/repos/create", json={"name": "proxied", "organization": "local"}).json()
    assert made["url"] == f"{url}/tools/hf/local/proxied"
    assert 'href="/tools/page/static/' in page
    assert '="/page/' not in page


def test_a_fetched_folder_is_registered_without_downloading_its_list_again(client, tmp_path):
    files = {f"{number}.txt": str(number) for number in range(3000)} | {"README.md": "---\nlicense: mit\n---\n"}
    folder = client.fetch(client.add_dataset(write(tmp_path / "in", files), name="listed").id, tmp_path / "out").folder
    with counting() as moved:
        client.add_dataset(write(folder, {"README.md": "---\nlicense: isc\n---\n"}))
    assert 0 < sum(moved.received) < (folder / "polyshare.files.gz").stat().st_size
