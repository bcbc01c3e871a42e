"""Operations with realistic fakes: guarantees for users and jobs."""

from __future__ import annotations

from base64 import b64encode
from hashlib import sha256
from typing import Any

import msgspec
import pytest
import sqlalchemy as sa

from polyshare.api import Registered, Uploading
from polyshare.catalogue.tables import assets, jobs, metadata, multiparts, outbox, parents, stages, uploads, writes
from polyshare.catalogue.tables import files as files_table
from polyshare.domain.manifest import commitment
from polyshare.domain.metadata import Metadata
from polyshare.errors import (
    Conflict,
    Erased,
    Forbidden,
    Invalid,
    Mismatch,
    NotFound,
    PolyshareError,
    TooLarge,
    Unauthenticated,
    Unavailable,
)
from polyshare.ledger.record import Record, result_digest, revocation_digest
from polyshare.operations.jobs.cancel import cancel
from polyshare.operations.jobs.requests import channels_of
from polyshare.operations.reading.lineage import listing
from polyshare.operations.reading.status import status
from polyshare.operations.recovery.rebuild import rebuild
from polyshare.operations.uploads.parts import Wanted, sign_parts
from polyshare.ports import Bucket, Signed
from tests.support.world import ADMIN, ALICE, ANONYMOUS, BOB, CAROL, DAVE, IMAGE, READER, Files, World, file_json


@pytest.fixture
def world() -> World:
    return World(seed="operations")


def stages_of(world: World, asset: str) -> list[str]:
    return [r.stage for r in world.rows(sa.select(stages).where(stages.c.asset == asset).order_by(stages.c.row))]


# --- end to end -------------------------------------------------------------------------------------------------------


def test_dataset_model_and_translation_are_anchored_on_the_ledger(world: World) -> None:
    dataset = world.dataset(name="digits")
    model = world.model(dataset.id, name="reader", parameters={"framework": "sklearn"}, source={"train.py": b"print()"})
    assert not model.anchored
    world.settle(sweeps=2)
    row = world.row(assets, model.id)
    translation = world.rows(sa.select(assets).where(assets.c.kind == 4))[0]
    assert (row.state, translation.state) == ("trained", "translated")
    for asset in (row, translation, world.row(assets, dataset.id)):
        state = world.ledger.asset(bytes.fromhex(asset.address[2:]))
        assert Record.decode(asset.kind, asset.record).commitment == commitment(asset.salt, asset.content_root)
        assert state.code
        assert asset.anchored is not None
    for asset in (row, translation):
        root = Metadata.from_json(asset.result_metadata).root
        expected = result_digest(
            asset.outcome, commitment(asset.result_salt, asset.result_root), root, asset.provenance
        )
        assert world.ledger.asset(bytes.fromhex(asset.address[2:])).result == expected
    assert not world.rows(sa.select(outbox))
    assert {w.state for w in world.rows(sa.select(writes))} == {"done"}
    stages = stages_of(world, model.id)
    assert [s for s in stages if s in ("uploading", "registered", "trained")] == ["uploading", "registered", "trained"]


def test_translation_is_listed_with_its_model(world: World) -> None:
    world.model(world.dataset().id, name="reader", parameters={"framework": "sklearn"})
    world.settle(sweeps=2)
    (listed,) = world.get("catalogue", "/?kind=translation").assets
    assert listed.translation_of == f"{listed.organisation}/reader@1"


def test_training_is_reproducible(world: World) -> None:
    dataset = world.dataset()
    first, second = (world.model(dataset.id, translate=False).id for _ in range(2))
    world.settle(sweeps=1)
    assert world.row(assets, first).result_root == world.row(assets, second).result_root
    assert world.row(assets, first).result_salt != world.row(assets, second).result_salt


def test_failed_training_is_recorded_on_the_ledger(world: World) -> None:
    model = world.model(world.dataset().id, parameters={"fail": "it did not converge"})
    world.settle(sweeps=1)
    row = world.row(assets, model.id)
    assert row.state == "failed"
    assert "it did not converge" in row.reason
    assert any(world.ledger.asset(bytes.fromhex(row.address[2:])).result)


def test_model_of_an_unsupported_framework_is_not_translated(world: World) -> None:
    model = world.model(world.dataset().id)
    world.settle(sweeps=1)
    assert "not translated" in stages_of(world, model.id)
    assert world.row(assets, model.id).state == "trained"


def test_translation_is_compared_on_the_example_of_its_request(world: World) -> None:
    model, example = world.imported(metadata={"framework": "sklearn"}), world.dataset()
    world.settle()
    alone = world.post("translate", "/", {"model": model.id})
    request = {"model": model.id, "example": example.id}
    translation = world.post("translate", "/", request)
    assert world.post("translate", "/", request).id == translation.id
    roles = world.rows(sa.select(parents).where(parents.c.asset == translation.id).order_by(parents.c.position))
    assert [(one.parent, one.role) for one in roles] == [(model.id, "model"), (example.id, "dataset")]
    assert alone.id != translation.id
    with pytest.raises(Invalid, match="is a model, not a dataset"):
        world.post("translate", "/", {"model": model.id, "example": model.id})


def test_model_s_translation_is_the_newest_that_is_finished(world: World) -> None:
    model = world.imported(metadata={"framework": "sklearn"})
    world.settle()
    first = world.post("translate", "/", {"model": model.id})
    world.settle()
    narrow = world.post("translate", "/", {"model": model.id, "dtype": "float32"})
    assert world.row(assets, narrow.id).request["dtype"] == "float32"
    assert status(world.ports, ALICE, model.id).translation == first.id
    world.settle()
    assert status(world.ports, ALICE, model.id).translation == narrow.id
    world.govern("revoke", narrow.id, {"reason": "wrong"})
    assert status(world.ports, ALICE, model.id).translation == first.id


def test_repeated_translation_request_returns_the_same_asset(world: World) -> None:
    model = world.imported(metadata={"framework": "sklearn"}, visibility="organisation")
    world.settle()
    first = world.post("translate", "/", {"model": model.id}, ALICE)
    assert world.post("translate", "/", {"model": model.id}, BOB).id == first.id


def test_translation_that_the_caller_cannot_read_is_not_returned(world: World) -> None:
    model = world.imported(metadata={"framework": "sklearn"}, visibility="private")
    first = world.post("translate", "/", {"model": model.id}, ALICE)
    world.govern("visibility", model.id, {"visibility": "public"})
    world.govern("visibility", first.id, {"visibility": "private"})
    with pytest.raises(Forbidden, match="role publisher in acme"):
        world.post("translate", "/", {"model": model.id}, CAROL)
    second = world.post("translate", "/", {"model": model.id}, BOB)
    assert second.id != first.id
    assert status(world.ports, BOB, second.id).state == "queued"


def test_automatic_translation_is_reused_and_repeated_after_a_failure(world: World) -> None:
    model = world.model(world.dataset().id, parameters={"framework": "sklearn"})
    while not (found := world.rows(sa.select(assets.c.id).where(assets.c.kind == 4))):
        assert world.deliver() or world.runner.run_next()
    assert world.post("translate", "/", {"model": model.id}).id == found[0].id
    world.post("govern", f"/{found[0].id}/cancel", {})
    assert world.post("translate", "/", {"model": model.id}).id != found[0].id


def test_erased_translation_is_repeated(world: World) -> None:
    model = world.imported(metadata={"framework": "sklearn"})
    world.settle()
    first = world.post("translate", "/", {"model": model.id})
    world.settle()
    world.govern("erase", first.id, {"confirm": first.id})
    again = world.post("translate", "/", {"model": model.id})
    assert again.id != first.id
    assert world.post("translate", "/", {"model": model.id}).id == again.id


def test_failed_translation_is_repeated_with_the_gate_of_a_new_release(world: World) -> None:
    model = world.imported(metadata={"framework": "sklearn"})
    world.settle()
    first = world.post("translate", "/", {"model": model.id})
    cancel(world.ports, ALICE, first.id)
    older = {**world.row(assets, first.id).request, "gate": f"uv:gate@sha256:{'0' * 64}"}
    with world.catalogue.transaction() as connection:
        connection.execute(assets.update().where(assets.c.id == first.id).values(request=older))
    assert world.post("translate", "/", {"model": model.id}).id != first.id


def test_unsupported_opset_is_refused(world: World) -> None:
    model = world.imported(metadata={"framework": "sklearn"})
    world.settle()
    with pytest.raises(Invalid, match="use 22 or less"):
        world.post("translate", "/", {"model": model.id, "opset": 26})
    translations = [world.post("translate", "/", {"model": model.id, "opset": opset}).id for opset in (None, 22, 15)]
    assert translations[0] == translations[1] != translations[2]


# --- inline files -----------------------------------------------------------------------------------------------------


def test_inline_files_need_no_upload(world: World) -> None:
    files = Files({"train/a.csv": b"1,2\n", "empty": b""})
    registered = world.post("register_dataset", "/", {"files": files.listed(inline=True)}, key="k")
    assert registered.address
    world.settle()
    held = {row.path: row.key for row in world.rows(sa.select(files_table))}
    assert {path: world.store.get(Bucket.BLOBS, key) for path, key in held.items()} == files.contents
    assert stages_of(world, registered.id) == ["uploading", "registered", "anchored"]
    again = world.post("register_dataset", "/", {"files": files.listed()}, key="k")
    assert again.id == registered.id


def test_training_code_may_be_inline(world: World) -> None:
    body = {"dataset": world.dataset().id, "image": IMAGE, "source": Files({"train.py": b"x"}).listed(inline=True)}
    model = world.post("register_model", "/", body)
    world.settle(sweeps=1)
    assert world.row(assets, model.id).state == "trained"


def test_repeated_request_stores_inline_files_after_a_store_outage(world: World) -> None:
    files = Files({"a": b"1"})
    put, world.store.put = world.store.put, _down
    with pytest.raises(Unavailable):
        world.post("register_dataset", "/", {"files": files.listed(inline=True)}, key="k")
    world.store.put = put
    assert world.post("register_dataset", "/", {"files": files.listed(inline=True)}, key="k").address
    assert len(world.rows(sa.select(assets))) == 1


def test_registration_lost_in_a_power_failure_is_recovered(world: World) -> None:
    frozen: list[bytes] = []
    put = world.store.put

    def put_and_remember(bucket: Bucket, *arguments: Any, **options: Any) -> bool:
        if bucket is Bucket.JOURNAL:  # the last state on disk before the power failure
            with world.catalogue.reading() as connection:
                frozen.append(connection.connection.driver_connection.serialize())
        return put(bucket, *arguments, **options)

    world.store.put = put_and_remember  # type: ignore[method-assign]
    answered = world.dataset({"a": b"1"}, name="digits", inline=True)
    with world.catalogue.reading() as connection:
        connection.connection.driver_connection.deserialize(frozen[0])
    assert world.row(assets, answered.id).state == "registering"
    world.settle(sweeps=1)
    row = world.row(assets, answered.id)
    assert (row.state, row.address, row.anchored is not None) == ("registered", answered.address, True)


def test_files_without_inline_data_must_be_uploaded(world: World) -> None:
    files = Files({"a": b"1", "b": b"2"})
    listed = files.listed(inline=True)
    del listed[0]["data"]
    answer = world.post("register_dataset", "/", {"files": listed})
    assert isinstance(answer, Uploading)
    assert answer.missing == ["a"]


@pytest.mark.parametrize(
    ("data", "error", "message"),
    [
        (b"other", Mismatch, "the data of 'a'"),
        (b"", Mismatch, "the data of 'a'"),
        (bytes(65 * 1024), TooLarge, "upload the files"),
    ],
)
def test_wrong_or_oversized_inline_data_is_refused(
    world: World, data: bytes, error: type[PolyshareError], message: str
) -> None:
    listed = [{**file_json("a", b"1"), "data": b64encode(data).decode()}]
    with pytest.raises(error, match=message):
        world.post("register_dataset", "/", {"files": listed})
    assert world.rows(sa.select(assets)) == []


def test_too_many_inline_files_are_refused(world: World) -> None:
    files = Files({f"{number}": b"1" for number in range(9)})
    with pytest.raises(TooLarge, match="at most 8 files"):
        world.post("register_dataset", "/", {"files": files.listed(inline=True)})


def _down(*_: object, **__: object) -> bool:
    raise Unavailable("the store does not answer")


# --- names, versions, keys --------------------------------------------------------------------------------------------


def test_reused_name_creates_a_version_that_supersedes_the_last(world: World) -> None:
    first, second = world.dataset(name="digits"), world.dataset({"a": b"1"}, name="acme/digits")
    assert (first.version, second.version) == (1, 2)
    supersedes = Record.decode(1, world.row(assets, second.id).record).supersedes
    assert supersedes == bytes.fromhex(first.address[2:])
    assert world.get("fetch_asset", "/acme%2Fdigits").id == second.id
    assert world.get("fetch_asset", "/acme%2Fdigits@1").id == first.id


def test_idempotency_key_always_returns_the_same_asset(world: World) -> None:
    first = world.dataset(key="k")
    assert world.dataset(key="k").id == first.id
    with pytest.raises(Conflict, match="Idempotency-Key"):
        world.dataset({"a": b"other"}, key="k")
    assert world.dataset(caller=BOB, key="k").id != first.id


def test_name_in_another_organisation_is_refused(world: World) -> None:
    with pytest.raises(Invalid, match="other"):
        world.dataset(name="other/digits")


def test_too_many_metadata_fields_are_refused_before_the_upload(world: World) -> None:
    world.dataset(metadata={f"f{n}": n for n in range(240)})
    with pytest.raises(Invalid, match="at most 240 fields"):
        world.dataset(metadata={f"f{n}": n for n in range(241)})
    assert len(world.rows(sa.select(assets))) == 1


def test_reserved_metadata_fields_are_refused(world: World) -> None:
    with pytest.raises(Invalid, match="registrant"):
        world.dataset(metadata={"registrant": "somebody else"})


# --- permissions ------------------------------------------------------------------------------------------------------

READERS = {
    "private": {"alice"},
    "organisation": {"alice", "bob", "rita", "ada"},
    "public": {"alice", "bob", "rita", "ada", "carol", "dave", ""},
}


def readers(world: World, asset: str) -> set[str]:
    found = set()
    for caller in (ALICE, BOB, READER, ADMIN, CAROL, DAVE, ANONYMOUS):
        try:
            world.get("fetch_asset", f"/{asset}", caller)
            found.add(caller.subject)
        except NotFound:
            pass
    return found


@pytest.mark.parametrize("visibility", READERS)
def test_visibility_and_grants_control_read_access(world: World, visibility: str) -> None:
    dataset = world.dataset(visibility=visibility)
    assert readers(world, dataset.id) == READERS[visibility]
    world.govern("share", dataset.id, {"organisation": "other"})
    assert readers(world, dataset.id) == READERS[visibility] | {"carol"}
    world.govern("unshare", dataset.id, {"organisation": "other"})
    assert readers(world, dataset.id) == READERS[visibility]


def test_grant_expires(world: World) -> None:
    dataset = world.dataset(visibility="private")
    world.govern("share", dataset.id, {"organisation": "other", "expires": world.clock.now() + 60})
    assert "carol" in readers(world, dataset.id)
    world.clock.time += 61
    assert "carol" not in readers(world, dataset.id)
    with pytest.raises(Invalid, match="future"):
        world.govern("share", dataset.id, {"organisation": "other", "expires": world.clock.now() - 1})


@pytest.mark.parametrize(
    ("caller", "error"), [(BOB, Forbidden), (READER, Forbidden), (CAROL, NotFound), (ANONYMOUS, Unauthenticated)]
)
def test_only_the_registrant_and_admins_can_govern(world: World, caller: object, error: type[PolyshareError]) -> None:
    dataset = world.dataset()
    for what, body in (
        ("share", {"organisation": "other"}),
        ("visibility", {"visibility": "public"}),
        ("revoke", {"reason": "no"}),
        ("erase", {"confirm": dataset.id}),
    ):
        with pytest.raises(error):
            world.govern(what, dataset.id, body, caller)  # type: ignore[arg-type]
    world.govern("visibility", dataset.id, {"visibility": "public"}, ADMIN)


def test_unreadable_and_missing_assets_raise_the_same_error(world: World) -> None:
    foreign, none = world.dataset(visibility="private").id, "018bcfe5-0000-7000-8000-000000000000"
    for name, path in (("fetch_asset", "/{}"), ("catalogue", "/{}/lineage"), ("prove", "/{}")):
        answers = []
        for asset in (foreign, none):
            with pytest.raises(NotFound) as caught:
                world.get(name, path.format(asset), CAROL)
            answers.append(caught.value.message.replace(asset, "X"))
        assert answers[0] == answers[1]


def test_readers_cannot_register(world: World) -> None:
    with pytest.raises((Forbidden, Invalid)):
        world.dataset(caller=READER)


# --- revocation and erasure -------------------------------------------------------------------------------------------


def test_revocation_is_anchored_and_blocks_use_unless_allowed(world: World) -> None:
    dataset = world.dataset()
    world.govern("revoke", dataset.id, {"reason": "mislabelled"})
    world.settle()
    row = world.row(assets, dataset.id)
    held = world.ledger.asset(bytes.fromhex(row.address[2:])).revocation
    assert held == revocation_digest("mislabelled", int(row.revoked))
    assert world.govern("revoke", dataset.id, {"reason": "mislabelled"}).id == dataset.id
    with pytest.raises(Conflict, match="already"):
        world.govern("revoke", dataset.id, {"reason": "another"})
    with pytest.raises(Conflict, match="revoked"):
        world.model(dataset.id)
    world.model(dataset.id, allow_revoked=True)


def test_erasure_deletes_files_not_used_by_other_assets(world: World) -> None:
    shared, own = b"in both", b"in one"
    first = world.dataset({"shared": shared, "own": own})
    second = world.dataset({"shared": shared})
    world.settle()
    with pytest.raises(Invalid, match="confirm"):
        world.govern("erase", first.id, {"confirm": "yes"})
    world.govern("erase", first.id, {"confirm": first.id})
    world.settle(sweeps=2)
    held = [world.store.get(Bucket.BLOBS, item.key) for item in world.store.list(Bucket.BLOBS)]
    assert held == [shared]
    url = world.post("fetch_asset", f"/{second.id}/urls", {"paths": ["shared"]}).urls[0]
    assert world.store.read(Signed(url.url, url.headers)) == (200, shared)
    with pytest.raises(Erased):
        world.get("fetch_asset", f"/{first.id}")
    row = world.row(assets, first.id)
    assert (row.salt, row.metadata, row.content_root) == (None, None, None)
    journal = b"".join(world.store.get(Bucket.JOURNAL, i.key) for i in world.store.list(Bucket.JOURNAL, first.id))
    assert b"salt" not in journal
    assert world.ledger.asset(bytes.fromhex(row.address[2:])).code


def test_database_forgets_file_names_and_reasons_of_erased_assets(world: World) -> None:
    dataset = world.dataset({"hush.csv": b"1"})
    model = world.model(dataset.id, parameters={"fail": "hush"}, source={"train.py": b"", "hush.py": b""})
    world.settle(sweeps=2)
    for asset in (model.id, dataset.id):
        world.govern("erase", asset, {"confirm": asset})
    world.settle(sweeps=1)
    for table in metadata.sorted_tables:
        assert "hush" not in repr(world.rows(sa.select(table))), table.name


def test_failed_upload_can_be_erased(world: World) -> None:
    body = {"files": Files({"hush.csv": b"1"}).listed(), "metadata": {"note": "hush"}}
    upload = world.post("register_dataset", "/", body).id
    world.govern("cancel", upload, {})
    world.govern("erase", upload, {"confirm": upload})
    world.settle(sweeps=2)
    assert status(world.ports, ALICE, upload).erased
    assert "hush" not in repr(world.rows(sa.select(assets))) + repr(world.rows(sa.select(uploads)))
    assert list(world.store.list(Bucket.JOURNAL)) == []


def test_late_writes_for_an_erased_asset_are_deleted(world: World) -> None:
    files = Files({"a": b"1"})
    late: list[tuple[Any, ...]] = []
    put = world.store.put

    def put_and_keep(*arguments: Any, **options: Any) -> bool:
        late.append(arguments)
        return put(*arguments, **options)

    world.store.put = put_and_keep
    registered = world.post("register_dataset", "/", {"files": files.listed(inline=True)})
    world.settle()
    world.govern("erase", registered.id, {"confirm": registered.id})
    put(*late[0])  # as if the process had been suspended
    world.settle(sweeps=2)
    assert list(world.store.list(Bucket.BLOBS)) != []
    world.clock.time += 3600
    world.settle(sweeps=1)
    assert list(world.store.list(Bucket.BLOBS)) == []
    assert world.row(assets, registered.id).erase_again is None


def test_interrupted_erasure_of_an_asset_without_files_is_finished(world: World) -> None:
    model = world.model(world.dataset().id, parameters={"fail": "on purpose"})
    world.settle(sweeps=2)
    assert world.row(assets, model.id).state == "failed"
    delete, world.store.delete = world.store.delete, _down
    with pytest.raises(Unavailable):
        world.govern("erase", model.id, {"confirm": model.id})
    world.store.delete = delete
    world.settle(sweeps=1)
    kept = b"".join(world.store.get(Bucket.JOURNAL, i.key) for i in world.store.list(Bucket.JOURNAL, model.id))
    assert b"salt" not in kept


def test_translation_fails_if_its_model_was_erased_and_the_result_lost(world: World) -> None:
    model = world.model(world.dataset().id, parameters={"framework": "sklearn"}, translate=False)
    world.settle(sweeps=2)
    translation = world.post("translate", "/", {"model": model.id})
    world.govern("erase", model.id, {"confirm": model.id})
    with world.catalogue.transaction() as connection:  # the result was not anchored yet and is lost
        connection.execute(assets.update().where(assets.c.id == model.id).values(result_anchored=None))
    world.settle(sweeps=2)
    row = world.row(assets, translation.id)
    assert row.state == "failed"
    assert row.erased is not None


def test_job_fails_if_its_dataset_was_erased(world: World) -> None:
    dataset = world.dataset()
    model = world.model(dataset.id)
    world.govern("erase", dataset.id, {"confirm": dataset.id})
    world.settle(sweeps=3)
    row = world.row(assets, model.id)
    assert row.state == "failed"
    assert "erased" in row.reason


# --- uploads ----------------------------------------------------------------------------------------------------------


def declared(world: World, contents: dict[str, bytes], caller: object = ALICE) -> Uploading:
    body = {"files": Files(contents).listed(), "visibility": "private"}
    answer = world.post("register_dataset", "/", body, caller)  # type: ignore[arg-type]
    assert isinstance(answer, Uploading)
    return answer


def test_knowing_a_hash_gives_no_access_to_the_data(world: World) -> None:
    world.dataset({"secret": b"the formula"}, visibility="private")
    answer = declared(world, {"mine": b"the formula"}, BOB)
    assert answer.missing == ["mine"]
    with pytest.raises(Conflict, match="not uploaded"):
        world.post("register_dataset", f"/{answer.id}/confirm", {}, BOB)


def test_readable_files_are_not_uploaded_again(world: World) -> None:
    world.dataset({"a": b"same"}, visibility="organisation")
    assert world.post("register_dataset", "/", {"files": [file_json("b", b"same")]}, BOB).version is None


def test_uploads_must_match_the_declared_digest(world: World) -> None:
    answer = declared(world, {"a": b"right"})
    digest = file_json("a", b"right")["digest"].removeprefix("sha256:")
    url = world.post("register_dataset", f"/{answer.id}/urls", {"parts": [{"path": "a", "sha256": digest}]}).urls[0]
    assert world.store.request("PUT", Signed(url.url, url.headers), b"wrong") == 400
    with pytest.raises(Invalid, match="declared"):
        world.post("register_dataset", f"/{answer.id}/urls", {"parts": [{"path": "a", "sha256": "00" * 32}]})
    with pytest.raises(NotFound):
        world.post("register_dataset", f"/{answer.id}/confirm", {}, BOB)


def test_large_file_is_uploaded_in_its_declared_parts(world: World) -> None:
    data = bytes(17 * 1024 * 1024)
    dataset = world.dataset({"big": data})
    url = world.post("fetch_asset", f"/{dataset.id}/urls", {"paths": ["big"]}).urls[0]
    assert url.parts == file_json("big", data)["parts"]
    claimed = {**file_json("big", data), "parts": ["00" * 32, "11" * 32]}
    answer = world.post("register_dataset", "/", {"files": [claimed]})
    assert answer.missing == ["big"], "a claimed digest gives nobody else's bytes"


def test_assets_are_found_by_the_sha256_of_a_file(world: World) -> None:
    first, second = (world.dataset({"a": b"1", name: b"same"}) for name in ("x", "y"))
    world.dataset({"a": b"2"})
    found = listing(world.ports, ALICE, sha256=sha256(b"same").hexdigest()).assets
    assert {asset.id for asset in found} == {first.id, second.id}
    assert not listing(world.ports, CAROL, sha256=sha256(b"same").hexdigest()).assets
    with pytest.raises(Invalid, match="64 hexadecimal digits"):
        listing(world.ports, ALICE, sha256="12")


def test_unfinished_upload_expires_and_is_deleted(world: World) -> None:
    answer = declared(world, {"a": b"1", "b": b"2"})
    world.upload("register_dataset", answer, Files({"a": b"1", "b": b"2"}), only={"a"})
    world.clock.time += world.ports.settings.upload_seconds + 1
    world.sweep()
    assert world.row(assets, answer.id).state == "failed"
    assert not list(world.store.list(Bucket.BLOBS))


def test_upload_does_not_expire_while_its_client_continues(world: World) -> None:
    answer = declared(world, {"a": b"1", "b": b"2"})
    part = {"path": "b", "part": 1, "sha256": sha256(b"2").hexdigest()}
    for _ in range(5):
        world.clock.time += world.ports.settings.upload_seconds * 0.7
        world.post("register_dataset", f"/{answer.id}/urls", {"parts": [part]})
        world.sweep()
    world.upload("register_dataset", answer, Files({"a": b"1", "b": b"2"}))
    assert world.post("register_dataset", f"/{answer.id}/confirm", {}).id == answer.id


def test_large_file_is_not_uploaded_again_if_the_database_missed_its_completion(world: World) -> None:
    files = Files({"big": bytes(17 * 1024 * 1024)})
    body = {"files": files.listed()}
    answer = world.post("register_dataset", "/", body, key="k")
    world.upload("register_dataset", answer, files)
    (begun,) = world.rows(sa.select(multiparts))
    parts = [sha256(part).digest() for part in files.parts("big")]
    world.store.complete_multipart(Bucket.BLOBS, begun.key, begun.multipart, parts)
    assert isinstance(world.post("register_dataset", "/", body, key="k"), Registered)


def test_parts_of_a_complete_file_need_no_urls(world: World) -> None:
    """A job that is repeated after an outage asks for them again."""
    files = Files({"big": bytes(17 * 1024 * 1024)})
    dataset = world.register("register_dataset", "/", {"files": files.listed()}, files)
    (stored,) = world.rows(sa.select(multiparts))
    digest = sha256(files.parts("big")[0]).digest()
    assert sign_parts(world.ports, dataset.id, [Wanted(stored.key, 17 * 1024 * 1024, 1, digest)]) == [None]


def test_a_bug_that_one_asset_meets_does_not_stop_the_sweep(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    answer = declared(world, {"a": b"1"})
    world.clock.time += world.ports.settings.upload_seconds + 1
    monkeypatch.setattr("polyshare.operations.recovery.sweep.outbox.deliver", lambda ports: {}["a bug"])
    with pytest.raises(ExceptionGroup, match="some duties failed"):
        world.sweep()
    assert world.row(assets, answer.id).state == "failed", "it has expired"


def test_files_of_a_cancelled_upload_are_deleted_despite_an_outage_and_late_writes(world: World) -> None:
    files = Files({"a": b"1", "b": b"2"})
    answer = world.post("register_dataset", "/", {"files": files.listed()})
    world.upload("register_dataset", answer, files, only={"a"})
    delete, world.store.delete = world.store.delete, _down
    with pytest.raises(Unavailable):
        cancel(world.ports, ALICE, answer.id)
    world.store.delete = delete
    late = answer.urls["b"]
    assert world.store.request("PUT", Signed(late.url, late.headers), b"2") == 200
    world.clock.time += 3600
    world.sweep()
    assert list(world.store.list(Bucket.BLOBS)) == []
    assert world.rows(sa.select(uploads)) == []


def test_reason_is_reported_when_a_cancelled_upload_continues(world: World) -> None:
    body = {"files": Files({"a": b"1"}).listed()}
    answer = world.post("register_dataset", "/", body, key="k")
    cancel(world.ports, ALICE, answer.id)
    part = {"path": "a", "part": 1, "sha256": "00" * 32}
    for path, sent in (("/", body), (f"/{answer.id}/urls", {"parts": [part]}), (f"/{answer.id}/confirm", {})):
        with pytest.raises(Conflict, match="cancelled by alice"):
            world.post("register_dataset", path, sent, key="k")


def test_model_with_an_expired_upload_is_not_trained(world: World) -> None:
    dataset = world.dataset()
    body = {"dataset": dataset.id, "image": IMAGE, "source": Files({"train.py": b"print()"}).listed()}
    answer = world.post("register_model", "/", body)
    world.clock.time += world.ports.settings.upload_seconds + 1
    world.settle(sweeps=3)
    assert world.row(assets, answer.id).state == "failed"
    assert status(world.ports, ALICE, answer.id).stages[-1].stage == "failed"
    assert [r.state for r in world.rows(sa.select(jobs))] == ["failed"]


def test_status_of_a_queued_job_includes_its_position(world: World) -> None:
    dataset = world.dataset()
    models = [world.model(dataset.id, translate=False).id for _ in range(2)]
    assert status(world.ports, ALICE, models[0]).position is None
    while world.deliver():
        pass
    assert {status(world.ports, ALICE, model).position for model in models} == {1, 2}


# --- job tokens -------------------------------------------------------------------------------------------------------


def test_job_requires_its_token_and_completes_once(world: World) -> None:
    world.model(world.dataset().id, translate=False)
    while world.deliver():
        pass
    (job,) = world.runner.queue.values()
    with pytest.raises(Unauthenticated):
        world.post("complete_job", f"/{job.id}/start", {"attempt": 1}, ANONYMOUS, token="forged")
    failed = {"attempt": 1, "outcome": "failed", "reason": "by hand", "run": {}}
    for _ in range(2):
        world.post("complete_job", f"/{job.id}/complete", failed, ANONYMOUS, token=job.token)
    with pytest.raises(Forbidden, match="different result"):
        world.post("complete_job", f"/{job.id}/complete", {**failed, "reason": "x"}, ANONYMOUS, token=job.token)
    with pytest.raises(Conflict):
        world.post("complete_job", f"/{job.id}/start", {"attempt": 1}, ANONYMOUS, token=job.token)


def test_new_attempt_fences_the_previous_one_and_tokens_expire(world: World) -> None:
    world.model(world.dataset().id, translate=False)
    while world.deliver():
        pass
    (first,) = world.runner.queue.values()
    world.runner.queue.clear()
    world.clock.time += 120
    world.sweep()
    (second,) = world.runner.queue.values()
    assert second.attempt == 2
    with pytest.raises((Unauthenticated, Conflict)):
        world.post("complete_job", f"/{first.id}/start", {"attempt": 1}, ANONYMOUS, token=first.token)
    world.clock.time = second.deadline + 1
    with pytest.raises(Unauthenticated, match="expired"):
        world.post("complete_job", f"/{second.id}/start", {"attempt": 2}, ANONYMOUS, token=second.token)


def test_outputs_of_lost_and_failed_attempts_are_deleted(world: World) -> None:
    world.model(world.dataset().id, translate=False)
    inputs = list(world.store.list(Bucket.BLOBS))
    parts = [{"path": "model.bin", "size": size, "sha256": sha256(b"x").hexdigest()} for size in (1, 20_000_000)]
    for _ in range(2):
        world.clock.time += 120  # the first attempt was lost
        world.sweep()
        world.deliver()
        (job,) = world.runner.queue.values()
        world.runner.queue.clear()
        answer = world.post("complete_job", f"/{job.id}/outputs", {"parts": parts}, ANONYMOUS, token=job.token)
        for url in answer.urls:
            assert world.store.request("PUT", Signed(url.url, url.headers), b"x") == 200
    failed = {"attempt": job.attempt, "outcome": "failed", "reason": "by hand", "run": {}}
    world.post("complete_job", f"/{job.id}/complete", failed, ANONYMOUS, token=job.token)
    assert job.attempt == 2
    assert list(world.store.list(Bucket.BLOBS)) == inputs
    assert world.rows(sa.select(multiparts)) == []


def test_job_waits_while_the_runner_accepts_none(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    dataset = world.dataset()
    world.settle()
    model = world.model(dataset.id, translate=False)
    with monkeypatch.context() as patch:
        patch.setattr(world.runner, "submit", _down)
        for _ in range(5):
            world.clock.time += 120
            world.sweep()
    assert status(world.ports, ALICE, model.id).state == "queued"
    world.settle(sweeps=1)
    found = status(world.ports, ALICE, model.id)
    assert (found.state, found.attempt) == ("trained", 1)
    assert [stage.stage for stage in found.stages].count("queued") == 1


def test_result_without_verified_inputs_is_refused(world: World) -> None:
    world.model(world.dataset().id, translate=False)
    while world.deliver():
        pass
    (job,) = world.runner.queue.values()
    world.post("complete_job", f"/{job.id}/start", {"attempt": 1}, ANONYMOUS, token=job.token)
    done = {"attempt": 1, "outcome": "trained", "files": [file_json("model.bin", b"x")], "run": {}}
    with pytest.raises(Invalid, match="inputs"):
        world.post("complete_job", f"/{job.id}/complete", done, ANONYMOUS, token=job.token)


# --- rebuild and sweep ------------------------------------------------------------------------------------------------


def test_rebuild_restores_assets_and_permissions(world: World) -> None:

    dataset = world.dataset(name="digits", visibility="private")
    model = world.model(dataset.id, parameters={"framework": "sklearn"})
    world.settle(sweeps=2)
    world.govern("share", dataset.id, {"organisation": "other"})
    world.govern("visibility", dataset.id, {"visibility": "organisation"})
    world.govern("visibility", dataset.id, {"visibility": "private"})
    world.govern("revoke", model.id, {"reason": "withdrawn"})
    world.settle(sweeps=1)
    before = [msgspec.to_builtins(world.get("fetch_asset", f"/{a}")) for a in (dataset.id, model.id)]
    who, count = readers(world, dataset.id), world.ledger.count
    world.lose_database()
    rebuild(world.ports)
    with pytest.raises(Conflict, match="not empty"):
        rebuild(world.ports)
    assert [msgspec.to_builtins(world.get("fetch_asset", f"/{a}")) for a in (dataset.id, model.id)] == before
    assert readers(world, dataset.id) == who
    world.settle(sweeps=3)
    assert world.ledger.count == count


def test_sweep_recovers_lost_events(world: World) -> None:
    model = world.model(world.dataset().id, translate=False)
    with world.catalogue.transaction() as connection:
        connection.execute(outbox.delete())
    world.settle(sweeps=4)
    assert world.row(assets, model.id).result_anchored is not None


def test_files_outside_the_channels_are_added_to_the_training_data(world: World) -> None:
    contents = {"README.md": b"all", "train/README.md": b"train", "labels.txt": b"a", "test/a.csv": b"1"}
    model = world.model(world.dataset(contents).id, translate=False)
    world.settle()
    (job,) = world.rows(sa.select(jobs).where(jobs.c.asset == model.id))
    with world.catalogue.reading() as connection:
        asset = connection.execute(sa.select(assets).where(assets.c.id == model.id)).one()
        channels = channels_of(connection, world.ports, job, asset)
    sizes = {f"{name}/{item['path']}": item["size"] for name, items in channels.items() for item in items}
    assert sizes == {"train/README.md": 5, "train/labels.txt": 1, "test/a.csv": 1}
