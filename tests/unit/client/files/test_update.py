"""Fetching destroys nothing that the registry can't bring back."""

import os
import random
import shutil
from contextlib import suppress
from itertools import count

import pytest

from harness.samples.folders import Meanwhile, read, write
from harness.worlds.world import ADMIN, BOB
from polyshare.client.files.survey import survey
from polyshare.client.files.update import Update
from polyshare.core.disk import packs
from polyshare.core.domain.hashing import SMALLEST_PART
from polyshare.errors import Conflict, Mismatch, PolyshareError

pytestmark = pytest.mark.slow

OLD = {"changed": "<old>", "dropped": "<dropped>", "same": "<same>"}
NEW = {"changed": "<new>", "same": "<same>", "added": "<added>"}
PACKED = {f"many/{number}": f"<{number}>" for number in range(packs.FEWEST)}


@pytest.fixture
def add(alice, tmp_path):
    numbers = count()

    def add(files, name="data", client=alice):
        return client.add_dataset(write(tmp_path / f"source-{next(numbers)}", files), name=name).id

    return add


@pytest.fixture
def out(tmp_path):
    return tmp_path / "out"


def refused(client, asset, out, message, **options):
    before = read(out), (out / "polyshare.json").read_bytes()
    with pytest.raises(Conflict, match=message):
        client.fetch(asset, out, **options)
    assert (read(out), (out / "polyshare.json").read_bytes()) == before


def erase(server, asset):
    with server.client(ADMIN) as admin:
        admin.erase(asset, confirm=asset)


def times(folder):
    return {place: place.lstat().st_ctime_ns for place in (folder, *folder.rglob("*"))}


@pytest.mark.parametrize("padding", [{}, PACKED], ids=["alone", "packed"])
@pytest.mark.parametrize("loss", ["erased", "missing", "damaged"])
def test_the_last_copy_of_a_file_stays(server, alice, add, out, loss, padding):
    first = add(OLD | padding)
    alice.fetch(first, out)
    second = add(NEW)
    if loss == "erased":
        erase(server, first)
    else:
        for text in (b"<old>", b"<dropped>"):
            server.damage(text, missing=loss == "missing")
    refused(alice, second, out, "different files at changed,")
    fetched = alice.fetch(second, out, force=True, progress=(progress := Meanwhile()))
    assert fetched.replaced == ("changed",)
    assert read(out).items() >= (NEW | {"dropped": "<dropped>"}).items()
    assert "can't bring them back: dropped" in progress.notes


@pytest.mark.parametrize("paths", [(), ("changed", "dropped")], ids=["whole", "partial"])
def test_files_that_the_registry_has_are_replaced_and_removed(alice, add, out, paths):
    alice.fetch(add(OLD | PACKED), out, paths=paths)
    fetched = alice.fetch(add(NEW), out, force=True)
    assert (read(out), fetched.replaced) == (NEW, ())
    assert sorted(os.listdir(out)) == sorted([*NEW, "polyshare.json"])


def test_moved_files_need_no_transfer_and_no_old_version(server, alice, add, out):
    first = add({"a": "<1>", "b": "<2>", "file": "<3>", "folder/x": "<4>"})
    alice.fetch(first, out)
    moved = {"a": "<2>", "b": "<1>", "file/x": "<3>", "folder": "<4>"}
    second = add(moved)
    erase(server, first)
    before = server.downloaded
    alice.fetch(second, out)
    assert (read(out), server.downloaded) == (moved, before)


def test_only_the_parts_that_leave_are_read_back(server, alice, add, out):
    start = bytes(SMALLEST_PART)
    alice.fetch(add({"log": start + b"<old>"}), out)
    second, third = add({"log": start + b"<new>"}), add({"log": start + b"<last>"})
    before = server.downloaded
    alice.fetch(second, out)
    assert server.downloaded - before == len("<old><new>")
    server.damage(b"<new>")
    refused(alice, third, out, "different files at log")


def test_a_version_that_the_registry_lacks_is_not_replaced(alice, add, other, out):
    """As after a restore: the name and the number exist, but belong to another asset."""
    with other.client() as elsewhere:
        elsewhere.fetch(add(OLD, client=elsewhere), out)
    refused(alice, add(NEW), out, "may be the only copy")
    assert alice.fetch("acme/data", out, force=True).replaced == ("polyshare.json", "changed")
    assert read(out) == NEW | {"dropped": "<dropped>"}


def test_a_version_that_became_private_is_not_replaced(server, alice, add, out):
    first, second = add(OLD), add(NEW)
    with server.client(BOB) as bob:
        bob.fetch(first, out)
        alice.set_visibility(first, "private")
        refused(bob, second, out, "may be the only copy")


@pytest.mark.parametrize("path", ["changed", "added", "added/mine"])
def test_a_file_that_is_saved_during_the_download_stays(server, alice, add, out, path):
    alice.fetch(add(OLD), out)
    second = add(NEW)
    with pytest.raises(Conflict, match=path):
        alice.fetch(second, out, progress=Meanwhile(lambda: write(out, {path: "<mine"})))
    assert read(out) == OLD | {path: "<mine"}
    (out / path).unlink()
    alice.fetch(second, out)
    assert read(out) == NEW


def test_force_names_a_file_that_is_saved_during_the_download(alice, add, out):
    alice.fetch(add(OLD), out)
    progress = Meanwhile(lambda: write(out, {"changed": "mine", "dropped": "mine"}))
    assert alice.fetch(add(NEW), out, force=True, progress=progress).replaced == ("changed",)
    assert read(out) == NEW | {"dropped": "mine"}


def test_a_version_that_is_erased_during_the_download_stays(server, alice, add, out):
    first, second = add(OLD), add(NEW)
    alice.fetch(first, out)
    refused(alice, second, out, "different files", progress=Meanwhile(lambda: erase(server, first)))


def test_each_file_is_looked_at_right_before_it_is_replaced(alice, add, out, tmp_path):
    wanted = list(alice.files(add({"a": "1", "b": "2"})))
    update = Update.plan(write(out, {"mine": ""}), survey(out, wanted, Meanwhile()), wanted, {}, force=False)

    def staged(file):
        write(out, {"b": "mine"})
        return str(write(tmp_path, {file.path: "new"}) / file.path)

    with pytest.raises(Conflict, match="changed during the fetch"):
        update.apply(staged)
    assert (out / "b").read_text() == "mine"


def test_a_failed_download_changes_nothing_and_resumes(server, alice, add, out):
    def interrupt():
        raise KeyboardInterrupt

    alice.fetch(add(OLD), out)
    second, third = add(NEW | PACKED), add(NEW | {"broken": "<broken>"})
    server.damage(b"<broken>")
    with pytest.raises(Mismatch):
        alice.fetch(third, out)
    with pytest.raises(KeyboardInterrupt):
        alice.fetch(second, out, progress=Meanwhile(interrupt))
    assert read(out) == OLD
    server.damage(b"<17>", missing=True)  # its pack is not needed again
    alice.fetch(second, out)
    assert read(out) == NEW | PACKED


@pytest.mark.parametrize("target", ["../elsewhere", "inner", "nowhere"])
@pytest.mark.parametrize("force", [False, True])
def test_nothing_is_written_through_a_linked_folder(alice, add, out, target, force):
    alice.fetch(add(OLD | {"sub/a": "<1>"}), out)
    shutil.copytree(out / "sub", out.parent / "elsewhere")
    (out / "sub").rename(out / "inner")
    (out / "sub").symlink_to(target)
    refused(alice, add(NEW | {"sub/a": "<2>"}), out, "symbolic link: remove sub", force=force)
    assert read(out.parent / "elsewhere") == {"a": "<1>"}


def test_a_link_that_is_made_during_the_download_is_not_followed(alice, add, out, tmp_path):
    elsewhere = write(tmp_path / "elsewhere", {"mine": ""})
    with pytest.raises(Conflict, match="symbolic link"):
        alice.fetch(add({"sub/a": "1"}), out, progress=Meanwhile(lambda: (out / "sub").symlink_to(elsewhere)))
    assert os.listdir(elsewhere) == ["mine"]


def test_links_stay_while_they_show_the_right_content(alice, add, out):
    alice.fetch(add({"year/a": "<1>"}), out)
    (out / "latest").symlink_to("year")
    (out / "link").symlink_to("year/a")
    alice.add_dataset(out)
    same = {"year/a": "<1>", "latest/a": "<1>", "link": "<1>"}
    assert alice.fetch(add(same | {"b": ""}), out).kept == 3
    refused(alice, add(same | {"year/a": "<2>"}), out, "remove latest")
    (out / "latest").unlink()
    refused(alice, "acme/data", out, "different files at link")
    assert alice.fetch("acme/data", out, force=True).replaced == ("link",)
    assert read(out) == same | {"year/a": "<2>"}


@pytest.mark.parametrize("name", ["changed", "polyshare.json"])
def test_force_replaces_a_link_but_not_its_target(alice, add, out, tmp_path, name):
    alice.fetch(add(OLD), out)
    target = (out / name).rename(tmp_path / "target")
    (out / name).symlink_to(target)
    before = target.read_bytes()
    refused(alice, add(NEW), out, "--force")
    assert alice.fetch("acme/data", out, force=True).replaced == (name,)
    assert (read(out), target.read_bytes()) == (NEW, before)


def test_hard_links_keep_their_content(alice, add, out, tmp_path):
    alice.fetch(add({"a": "<1>", "b": "<1>"}), out)
    (out / "b").unlink()
    for place in (out / "b", tmp_path / "snapshot"):
        place.hardlink_to(out / "a")
    alice.fetch(add({"a": "<2>", "b": "<3>"}), out)
    assert (read(out), (tmp_path / "snapshot").read_text()) == ({"a": "<2>", "b": "<3>"}, "<1>")


@pytest.mark.parametrize("name", ["polyshare.json", "polyshare.files.gz"])
def test_a_users_file_with_a_reserved_name_stays(alice, add, out, name):
    with pytest.raises(Conflict, match=name):
        alice.fetch(add(PACKED), write(out, {name: "mine"}))
    with suppress(Conflict):
        alice.fetch(add(OLD), out)
    assert (out / name).read_text() == "mine"


@pytest.mark.parametrize("paths", [(), ("same",)], ids=["whole", "partial"])
def test_only_news_are_written(alice, add, out, paths):
    first = add(OLD | PACKED)
    alice.fetch(first, out, paths=paths)
    for event, expected in (
        (lambda: add(NEW, name="unrelated"), set()),
        (lambda: add(NEW), {"out", "polyshare.json"}),
        (lambda: alice.revoke(first, "wrong"), {"out", "polyshare.json"}),
    ):
        event()
        before = times(out)
        alice.fetch(first, out, paths=paths, allow_revoked=True)
        assert {place.name for place, time in times(out).items() if before[place] != time} == expected


@pytest.mark.in_ci("0")
@pytest.mark.parametrize("seed", range(3))
def test_no_byte_is_lost_that_no_registry_can_supply(server, other, add, out, tmp_path, seed):
    chance, numbers = random.Random(seed), count()
    paths, outside = ["a", "b", "c", "c/x", "d/x", "d/y", "d"], write(tmp_path / "outside", {"x": "<outside>"})
    versions, texts = [], ["<first>"]

    def text():
        texts.append(f"<{next(numbers)}>")
        return texts[-1]

    def register():
        chosen = chance.sample(paths, 4)
        files = [path for path in chosen if not any(one.startswith(f"{path}/") for one in chosen)]
        contents = {path: chance.choice([text(), chance.choice(texts)]) for path in files}
        registry, name = chance.choice([(server, "data")] * 6 + [(server, "another"), (other, "data")])
        with registry.client() as client, suppress(PolyshareError):
            versions.append((registry, add(contents, name, client), contents))

    def work():
        place, action = out / chance.choice(paths), chance.choice(["edit", "link", "hard link", "tidy", "tidy"])
        with suppress(OSError):
            if action == "edit":
                place.write_text(text())
            elif action == "link":
                place.symlink_to(chance.choice([outside, outside / "x", out / "a", out / "d", out / "nothing"]))
            elif action == "hard link":
                place.hardlink_to(out / "b")
            else:
                for link in [one for one in out.rglob("*") if one.is_symlink()]:
                    link.unlink()
                shutil.rmtree(place) if place.is_dir() else place.unlink()

    def lose():
        registry, asset, contents = chance.choice(versions[-3:])
        if chance.random() < 0.5:
            erase(registry, asset)
        else:
            registry.damage(chance.choice(list(contents.values())).encode(), missing=chance.random() < 0.5)

    def supplied(registry):
        found = set()
        with registry.client() as client:
            for _, asset, contents in (one for one in versions if one[0] is registry):
                if not client.status(asset).erased:
                    found |= set(contents.values())
        return found & {data.decode() for data in registry.blobs().values()}

    def fetch():
        registry, asset, contents = chance.choice(versions[-3:])
        options = {"force": chance.random() < 0.4, "paths": chance.choice([(), (), [chance.choice(list(contents))]])}
        before, beside = read(out), read(outside)

        def meanwhile():
            nonlocal before, beside
            assert read(out) == before
            chance.choice([work, work, lambda: None])()
            before, beside = read(out), read(outside)
            if chance.random() < 0.1:
                raise KeyboardInterrupt

        try:
            with registry.client() as client:
                fetched = client.fetch(asset, out, progress=Meanwhile(meanwhile), **options)
        except (PolyshareError, KeyboardInterrupt):
            assert (read(out), read(outside)) == (before, beside)
            return
        after = read(out)
        gone = {data for path, data in before.items() if after.get(path) != data and path not in fetched.replaced}
        assert gone <= set(after.values()) | supplied(registry)
        assert read(outside) == beside
        assert options["force"] or not fetched.replaced
        updates.append(gone)

    updates: list[set[str]] = []
    out.mkdir()
    register()
    for _ in range(80):
        chance.choice([register, register, work, lose, fetch, fetch, fetch, fetch])()
    assert any(updates), "no fetch replaced a file, so nothing was tested"
