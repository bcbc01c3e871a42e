"""Datasets of many small files: what the registry accepts, reuses, gives to jobs, and erases."""

from __future__ import annotations

import gzip
import hashlib
import io
import random
import tarfile
import threading
import zlib
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from typing import Any

import msgspec
import pytest
import sqlalchemy as sa

from harness.worlds.packed import SMALL, Packed
from harness.worlds.world import ALICE, Files, World
from polyshare.client.files.patches import Patcher
from polyshare.core.api import Registered, Uploading
from polyshare.core.disk import packs, tar
from polyshare.core.disk.packs import runs
from polyshare.core.domain.hashing import Digest, digest_bytes, hash_bytes
from polyshare.core.domain.listing import Contents, FileList, ListedFile, member, write
from polyshare.core.domain.manifest import LIST, Entry, Manifest, check_path, is_pack, pack_path
from polyshare.errors import Conflict, Invalid, Mismatch, TooLarge
from polyshare.registry.catalogue.tables import files
from polyshare.registry.operations.reading.status import status
from polyshare.registry.operations.recovery.rebuild import rebuild
from polyshare.registry.operations.registration import register
from polyshare.registry.operations.uploads import checks
from polyshare.registry.ports import Bucket, Signed


def read(world: World, asset: str, *paths: str) -> list[bytes]:
    """Files of the asset, read as a client without knowledge of packs does."""
    found = []
    for path, one in zip(paths, world.post("fetch_asset", f"/{asset}/urls", {"paths": paths}).urls, strict=True):
        code, data = world.store.read(Signed(one.url, one.headers))
        assert code == 200
        found.append(data[one.offset : one.offset + len(SMALL[path])])
    return found


def test_registered_files_can_be_read_trained_on_and_restored(world: World, tmp_path: Path) -> None:
    packed = Packed(tmp_path, SMALL)
    dataset = packed.register(world)
    assert len(list(world.store.list(Bucket.BLOBS))) == len(packed.sources) < 10
    document = world.get("fetch_asset", f"/{dataset.id}")
    alone = Manifest.of(Entry(path, hash_bytes(data).digest) for path, data in SMALL.items())
    assert document.content.root == alone.content_root.hex(), "the content root does not depend on packs"
    assert read(world, dataset.id, *SMALL) == list(SMALL.values())
    with pytest.raises(Invalid, match="has no file 'other'"):
        read(world, dataset.id, "other")

    world.settle(sweeps=2)
    model = world.model(dataset.id, translate=False)
    world.settle(sweeps=3)
    assert status(world.ports, ALICE, model.id).state == "trained"
    trained = world.get("fetch_asset", f"/{model.id}").result.content.root
    loose = world.model(world.dataset(SMALL).id, translate=False)
    world.settle(sweeps=3)
    assert world.get("fetch_asset", f"/{loose.id}").result.content.root == trained, "the job had the same files"

    keys = sa.select(files.c.path, files.c.key).where(files.c.asset == dataset.id).order_by(files.c.path)
    before = world.rows(keys)
    world.lose_database()
    rebuild(world.ports)
    assert world.rows(keys) == before


def test_packs_are_ordinary_tar_files(tmp_path: Path) -> None:
    found: dict[str, bytes] = {}
    for path, data in Packed(tmp_path, SMALL).files.contents.items():
        if is_pack(path):
            with tarfile.open(fileobj=io.BytesIO(data)) as archive:
                found |= {member.name: archive.extractfile(member).read() for member in archive}  # type: ignore[union-attr]
    assert found == {path: data for path, data in SMALL.items() if path != "large.bin"}


@pytest.mark.slow
def test_next_version_uploads_few_bytes(world: World, tmp_path: Path) -> None:
    rng = random.Random(0)
    many = {f"{n:05}.bin": rng.randbytes(rng.randrange(1000, 4000)) for n in range(10_000)}
    total = sum(map(len, many.values()))
    Packed(tmp_path, many).register(world, name="many")
    changed = {f"{n:05}.bin": rng.randbytes(2000) for n in range(5000, 5100)}
    second = Packed(tmp_path, changed)
    answer = world.post("register_dataset", "/", {"files": second.manifest.to_json(), "name": "many"})
    assert sum(len(second.files.contents[path]) for path in answer.missing) < 0.05 * total
    world.upload("register_dataset", answer, second.files)
    assert world.post("register_dataset", f"/{answer.id}/confirm", {}).version == 2


def test_pack_with_other_content_is_refused_and_can_be_replaced(world: World, tmp_path: Path) -> None:
    packed = Packed(tmp_path, SMALL)
    answer = world.post("register_dataset", "/", {"files": packed.manifest.to_json()})
    pack = next(path for path in packed.files.contents if is_pack(path))
    right = packed.files.contents[pack]
    for wrong in (right.replace(b"file 13", b"file 31"), right[:-512] + b"x" * 512):
        forged = Files({**packed.files.contents, pack: wrong})
        world.upload("register_dataset", answer, forged)
        with pytest.raises(Mismatch, match="a pack"):
            world.post("register_dataset", f"/{answer.id}/confirm", {})
        with pytest.raises(Conflict, match="not uploaded yet"):
            world.post("register_dataset", f"/{answer.id}/confirm", {})
    world.upload("register_dataset", answer, packed.files, only={pack})
    assert isinstance(world.post("register_dataset", f"/{answer.id}/confirm", {}), Registered)


def test_file_that_has_the_digest_of_a_pack_does_not_replace_it(world: World) -> None:
    claimed, target = file("secret", pack=0, offset=512), io.BytesIO()
    write([claimed], target)
    forged = {pack_path(0): member(claimed.leaf, claimed.offset), LIST: target.getvalue()}
    world.dataset({"a.txt": member(claimed.leaf, claimed.offset)})
    manifest = Manifest.of([Entry(path, hash_bytes(data).digest) for path, data in forged.items()])
    with pytest.raises(Mismatch, match="a pack"):
        world.register("register_dataset", "/", {"files": manifest.to_json()}, Files(forged))


def test_uploaded_file_with_the_digest_of_a_pack_is_not_taken_for_it(world: World) -> None:
    claimed, target = file("secret", pack=0, offset=512), io.BytesIO()
    line = member(claimed.leaf, claimed.offset)
    digest = hash_bytes(line).digest
    write([ListedFile.of(Entry("a.txt", digest)), claimed], target)
    manifest = Manifest.of(
        [Entry("a.txt", digest), Entry(pack_path(0), digest), Entry(LIST, digest_bytes(target.getvalue()))]
    )
    answer = world.post("register_dataset", "/", {"files": manifest.to_json()})
    world.upload("register_dataset", answer, Files({"a.txt": line, LIST: target.getvalue()}), only={"a.txt", LIST})
    with pytest.raises(Mismatch, match="a pack"):
        world.post("register_dataset", f"/{answer.id}/confirm", {})


def test_pack_cannot_claim_a_file_that_it_lacks() -> None:
    """The name of its only file looks like two lines of the list."""
    absent, start = file("a", pack=0, offset=512), b'{"path":"'
    name = (member(absent.leaf, 512) + start + b"b").removeprefix(start).decode()
    header = tar.header(name, 1)
    second = ListedFile("b", 1, hashlib.sha256(b"2").hexdigest(), pack=0, offset=len(header))
    digest = hashlib.sha256(member(absent.leaf, 512) + member(second.leaf, second.offset)).digest()
    with pytest.raises(Mismatch, match="control character"):
        packs.check(header + b"2".ljust(512, b"\0") + tar.END, digest)


@pytest.mark.parametrize("size", [b"-0000000001", b"00000000_01", b"99999999999", b"\0" * 11])
def test_pack_with_a_wrong_header_is_refused(size: bytes) -> None:
    header = bytearray(tar.header("a", 1))
    header[124:135] = size
    header[148:154] = b"%06o" % (sum(header[:148]) + 8 * ord(" ") + sum(header[156:]))
    with pytest.raises(Mismatch, match="not a tar file"):
        packs.check(header + b"1".ljust(512, b"\0") + tar.END, b"")


def test_pack_that_ends_within_a_file_is_refused() -> None:
    content = b"1" * 2000
    cut = ListedFile("a", 8**11 - 1, hashlib.sha256(content).hexdigest(), pack=0, offset=512)
    with pytest.raises(Mismatch, match="other files"):
        packs.check(tar.header("a", cut.size) + content, hashlib.sha256(member(cut.leaf, 512)).digest())


def test_packs_are_checked_once_while_others_are_uploaded(
    world: World, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    checked, check = list[bytes](), packs.check
    monkeypatch.setattr(packs, "check", lambda data, digest: checked.append(digest) or check(data, digest))
    packed = Packed(tmp_path, {f"{n:04}": random.Random(n).randbytes(3000) for n in range(300)})
    all_packs = [path for path in packed.files.contents if is_pack(path)]
    assert len(all_packs) > 2
    answer = world.post("register_dataset", "/", {"files": packed.manifest.to_json()})
    world.upload("register_dataset", answer, packed.files)
    while not checked:  # the test's time is limited
        world.upload("register_dataset", answer, packed.files, only={all_packs[0]})
    assert isinstance(world.post("register_dataset", f"/{answer.id}/confirm", {}), Registered)
    assert len(set(checked)) == len(checked) == len(all_packs)


def test_without_background_work_each_request_continues_the_check(tmp_path: Path) -> None:
    several = SMALL | {f"more/{n:03}": f"more {n}".encode() for n in range(600)}  # SMALL fits in one pack
    world, packed, read = World(settings={"background": False}), Packed(tmp_path, several), []
    get_range = world.store.get_range

    def slowly(bucket: Bucket, key: str, start: int, length: int) -> bytes:
        assert threading.current_thread() is threading.main_thread()
        world.clock.time += 21
        read.append(key)
        return get_range(bucket, key, start, length)

    world.store.get_range = slowly
    answer = world.post("register_dataset", "/", {"files": packed.manifest.to_json()})
    world.upload("register_dataset", answer, packed.files)
    count = sum(is_pack(source.path) for source in packed.sources)
    answers = [world.post("register_dataset", f"/{answer.id}/confirm", {}) for _ in range(count)]
    assert [type(one) for one in answers[-2:]] == [Uploading, Registered]
    assert len([key for key in read if checks.is_of_pack(key)]) == count


def checks_wait(monkeypatch: pytest.MonkeyPatch) -> threading.Event:
    """Packs are not checked before this event is set, and requests don't wait for that."""
    go_on, check = threading.Event(), packs.check
    monkeypatch.setattr(register, "_CHECK_SECONDS", 0.01)
    monkeypatch.setattr(packs, "check", lambda *given: go_on.wait(60) and check(*given))
    return go_on


def test_a_long_check_continues_between_requests(world: World, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    go_on = checks_wait(monkeypatch)
    packed = Packed(tmp_path, SMALL)
    answer = world.post("register_dataset", "/", {"files": packed.manifest.to_json()})
    world.upload("register_dataset", answer, packed.files)
    for _ in range(2):
        unfinished = world.post("register_dataset", f"/{answer.id}/confirm", {})
        assert isinstance(unfinished, Uploading)
        assert unfinished.missing == []
    go_on.set()
    while not isinstance(answer, Registered):
        answer = world.post("register_dataset", f"/{answer.id}/confirm", {})


def test_pack_that_is_replaced_while_it_is_checked_is_not_registered(
    world: World, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    go_on = checks_wait(monkeypatch)
    packed = Packed(tmp_path, SMALL)
    answer = world.post("register_dataset", "/", {"files": packed.manifest.to_json()})
    world.upload("register_dataset", answer, packed.files)
    assert isinstance(world.post("register_dataset", f"/{answer.id}/confirm", {}), Uploading)
    pack = next(path for path in packed.files.contents if is_pack(path))
    right = packed.files.contents[pack]
    others = (right[:-8] + number.to_bytes(8) for number in range(1, 1000))
    last = max(others, key=lambda data: hashlib.sha256(data).digest())  # the store lists it after the right one
    world.upload("register_dataset", answer, Files({**packed.files.contents, pack: last}), only={pack})
    go_on.set()
    monkeypatch.setattr(register, "_CHECK_SECONDS", 60)
    with pytest.raises(Mismatch, match="a pack"):
        world.post("register_dataset", f"/{answer.id}/confirm", {})
    assert isinstance(world.post("register_dataset", f"/{answer.id}/confirm", {}), Registered)


def test_checks_never_wait_for_others_behind_them(
    world: World, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    packed, go_on = Packed(tmp_path, SMALL), threading.Event()
    answer = world.post("register_dataset", "/", {"files": packed.manifest.to_json()})
    world.upload("register_dataset", answer, packed.files)
    with ThreadPoolExecutor(1) as only_one:
        monkeypatch.setattr(checks, "_CHECKERS", only_one)
        monkeypatch.setattr(register, "_CHECK_SECONDS", 0.01)
        only_one.submit(go_on.wait, 60)
        assert isinstance(world.post("register_dataset", f"/{answer.id}/confirm", {}), Uploading)
        part = {"path": next(filter(is_pack, packed.files.contents)), "part": 1, "sha256": "11" * 32}
        world.post("register_dataset", f"/{answer.id}/urls", {"parts": [part]})
        go_on.set()
        monkeypatch.setattr(register, "_CHECK_SECONDS", 60)
        assert isinstance(world.post("register_dataset", f"/{answer.id}/confirm", {}), Registered)


def test_erasing_keeps_what_another_asset_uses(world: World, tmp_path: Path) -> None:
    first, second = (Packed(tmp_path, SMALL).register(world, name="many") for _ in range(2))
    world.govern("erase", first.id, {"confirm": first.id, "same_files": "this"})
    assert read(world, second.id, *SMALL) == list(SMALL.values())
    world.govern("erase", second.id, {"confirm": second.id})
    assert not list(world.store.list(Bucket.BLOBS))


def listing(*files: ListedFile) -> FileList:
    target = io.BytesIO()
    write(files, target)
    return FileList.read(target)


def file(path: str, **more: Any) -> ListedFile:
    return ListedFile(path, 1, "00" * 32, **more)


@pytest.mark.parametrize(
    ("files", "problem"),
    [
        ([file("b", pack=0), file("a")], "not sorted, or repeats"),
        ([file("a", pack=0), file("a")], "not sorted, or repeats"),
        ([file("/".join("a" * 600))], "longer than 1024 bytes"),
        ([file("../a")], r"'\.\.' part"),
        ([file("polyshare.json")], "reserved"),
        ([ListedFile("a", 1, "00" * 31)], "not a list"),
        ([ListedFile("a", 2**30, "00" * 32)], "wrong parts_root"),
        ([ListedFile("a", 2**30, "00" * 32, "xx" * 32)], "not a list"),
        ([file("a", pack=1, offset=512)], "out of order"),
        ([file("a", pack=0, offset=512)], "does not fit"),
        ([file("a")], "does not fit"),
    ],
)
def test_wrong_lists_are_refused(files: list[ListedFile], problem: str) -> None:
    manifest = Manifest.of([Entry(LIST, hash_bytes(b"").digest)])
    with pytest.raises((Invalid, Mismatch), match=problem):
        Contents.of(manifest, listing(*files))


@pytest.mark.parametrize(("one", "other"), [("A", "a"), ("A", "a/b")])
def test_files_that_need_a_case_sensitive_folder_are_refused(one: str, other: str) -> None:
    entries = [Entry(path, hash_bytes(b"1").digest) for path in (one, other)]
    manifest = Manifest((Entry(LIST, hash_bytes(b"").digest),))
    object.__setattr__(manifest, "entries", (*manifest.entries, *entries))
    with pytest.raises(Invalid, match=r"ignore case|can't be below"):
        Contents.of(manifest, listing(*map(ListedFile.of, entries)))


def test_lists_are_bounded_and_complete(monkeypatch: pytest.MonkeyPatch) -> None:
    line = b'{"path":"a","size":0,"sha256":"' + b"00" * 32 + b'"}'
    nested = line[:-1] + b',"x":' + b"[" * 10_000 + b"]" * 10_000 + b"}\n"
    wrong = (line, "ends within a line"), (b"x\n", "not a list"), (nested, "not a list"), (b" " * 20_000_000, "a line")
    for text, problem in wrong:
        with pytest.raises((Invalid, TooLarge), match=problem):
            list(FileList.read(io.BytesIO(gzip.compress(text))))
    with pytest.raises(Invalid, match="not a list"):
        list(FileList.read(io.BytesIO(gzip.compress(line + b"\n")[:-9])))
    for more in (bytes(100), gzip.compress(b"")):
        with pytest.raises(Invalid, match="more bytes than the list"):
            list(FileList.read(io.BytesIO(gzip.compress(line + b"\n") + more)))
    with pytest.raises(TooLarge, match="over the limit"):
        Entry(LIST, Digest(2**31 + 1, bytes(32), bytes(32)))
    monkeypatch.setattr("polyshare.core.domain.listing.LARGEST_LIST", 1000)
    with pytest.raises(TooLarge, match="over 1000"):
        list(FileList.read(io.BytesIO(gzip.compress((line + b"\n") * 11))))


@pytest.mark.parametrize("path", [LIST, "polyshare.packs/000000.tar", "Polyshare.Packs/x", "polyshare.packs"])
def test_users_files_cannot_have_the_names_of_packs(path: str) -> None:
    with pytest.raises(Invalid, match="reserved"):
        check_path(path)


def test_files_close_together_are_read_at_once() -> None:
    mib = 2**20
    assert list(runs([(512, 10, 1), (1024, 10, 2), (9 * mib, mib, 3), (10 * mib, mib, 4)])) == [
        (512, 522, [(0, 1), (512, 2)]),
        (9 * mib, 2 * mib, [(0, 3), (mib, 4)]),
    ]
    lengths = [length for _, length, _ in runs((i * mib, mib, i) for i in range(1, 40))]
    assert lengths == [16 * mib, 16 * mib, 7 * mib]


def test_packs_and_their_files_have_a_size_limit() -> None:
    with pytest.raises(TooLarge):
        Entry("polyshare.packs/000000.tar", Digest(2**30, bytes(32), bytes(32)))
    listed = io.BytesIO()
    write([ListedFile("a", 2**30, "0" * 64, "0" * 64, pack=0)], listed)  # a client would read it into memory
    with pytest.raises(TooLarge):
        list(FileList.read(listed))


@pytest.mark.slow
@pytest.mark.parametrize("case", ["right", "private", "shifted", "damaged", "too long"])
def test_a_patch_replaces_an_upload_only_if_it_gives_the_declared_pack(world: World, tmp_path: Path, case: str) -> None:
    old = Packed(tmp_path / "old", SMALL)
    first = old.register(world, visibility="private" if case == "private" else "organisation")
    changed = min(path for path in SMALL if path.startswith("train/"))
    new, colleague = Packed(tmp_path / "new", SMALL | {changed: b"other"}), replace(ALICE, subject="colleague")
    upload = world.post("register_dataset", "/", {"files": new.manifest.to_json()}, colleague)
    pack = next(source for source in new.sources if source.path == pack_path(0))
    patcher = Patcher(lambda: (first.id, iter(FileList.read(io.BytesIO(old.sources[-1].read())))))
    patch = patcher.patch(pack.read(), patcher.ranges(pack))
    patch.ranges[0].start += case == "shifted"
    patch.data = {"damaged": b"?", "too long": zlib.compress(bytes(2**25))}.get(case, patch.data)
    part = {"path": pack.path, "sha256": hashlib.sha256(pack.read()).hexdigest(), "patch": msgspec.to_builtins(patch)}
    (url,) = world.post("register_dataset", f"/{upload.id}/urls", {"parts": [part]}, colleague).urls
    assert (url is None) == (case == "right")
