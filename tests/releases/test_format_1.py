"""Release 298dfcf fills a registry, `polyshare upgrade` converts it, and users go on with their old profiles."""

from __future__ import annotations

import json
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from datetime import datetime
from pathlib import Path
from typing import Any

import httpx
import pytest
import sqlalchemy as sa
from msgspec import convert, to_builtins

from harness.machines.format_1 import Cluster, Embedded
from harness.machines.machine import polyshare_command
from harness.proofs.verdicts import in_javascript
from harness.waiting import wait_until
from polyshare import Client
from polyshare.client import Profile
from polyshare.client.earlier.successor import follow
from polyshare.core import api
from polyshare.core.domain.metadata import Metadata
from polyshare.core.earlier.format_1 import FORMER_ADDRESS, FORMER_TIME
from polyshare.errors import Erased, NotFound
from polyshare.registry.ledger.deploy import deploy_contracts
from polyshare.registry.ledger.keys import make_key
from polyshare.registry.ports import Bucket
from polyshare.stack.folder.layout import read_json
from polyshare.verify import LocalFiles, verify, verify_document
from polyshare.verify.ledger.record import trust_root_document
from polyshare.verify.ledger.rpc import Rpc
from tests.releases.pages import check_pages
from tests.releases.registries import check_refused

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]  # the first run installs the environments of both releases

Before = dict[str, Any]  # the answers of the old release


def test_embedded_registry_on_sqlite(tmp_path: Path) -> None:
    with closing(Embedded(tmp_path)) as registry:
        before = fill(registry)
        check_refused(registry.new, "polyshare upgrade")
        upgrade(registry)
        interrupt_exchange(registry)
        check_upgraded(registry, before)
        check_commands(registry, before)
        check_proofs(registry, before)
        assert registry.new.json("check")["damage"] == []


@pytest.mark.exhaustive
def test_cluster_on_postgresql(tmp_path: Path, postgres: Any) -> None:
    with closing(Cluster(tmp_path, postgres)) as registry:
        before = fill(registry)
        check_refusals(registry, before)
        upgrade(registry)
        check_upgraded(registry, before)
        check_foreign_contracts(registry)


def fill(registry: Embedded) -> Before:
    registry.start_old()
    drop(registry, "dropped")
    registry.python(registry.old, str(Path(__file__).with_name("programs") / "fill_format_1.py"))
    before: Before = read_json(registry.home / "before.json")
    with user(registry) as me:
        before["dropped"] = finish(me, "local/dropped").id
        with registry.stopping_old():
            model = before["ids"]["model"]
            training = {"dataset": "local/points", "image": "uv:sklearn", "translate": False}
            before["training"] = post(me, "register_model", training)["id"]
            before["translation"] = post(me, "translate", {"model": model, "opset": 15})["id"]
            reservation = {"organization_id": "local", "samples_dimension": 2}
            before["reserved"] = [post(me, "mlaas/dataset", reservation)["dataset_id"] for _ in range(2)]
            file = {"path": "a", "size": 1, "digest": "sha256:" + "0" * 64}
            before["upload"] = post(me, "register_dataset", {"files": [file]})["id"]
            drop(registry, before["reserved"][0])
            if isinstance(registry, Cluster):  # the embedded stack's timer is suspended
                wait_until(lambda: me.status(before["reserved"][0]).attempt)
    return before


def upgrade(registry: Embedded) -> None:
    """Kill the first attempt, complete the second, and repeat it."""
    old_data = registry.old_data()
    command = [polyshare_command(), "upgrade", *registry.options]
    with subprocess.Popen(command, env=registry.new.environ, stdout=subprocess.PIPE, text=True) as first:
        assert any("building the new catalogue" in line for line in first.stdout or ())
        first.kill()
    counts = registry.new.json("upgrade", *registry.options)
    assert (counts["assets"], counts["queued_jobs"], counts["pending_writes"]) == (17, 2, 0)
    registry.new.polyshare("upgrade", *registry.options)
    assert registry.old_data() == old_data


def interrupt_exchange(registry: Embedded) -> None:
    """Continue from the state after a crash while the new files were moved into the data folder."""
    data, old_data = registry.new.layout.data, registry.old_data()
    (data / ".upgraded").mkdir()
    (data / ".upgraded" / "counts.json").write_text("{}")
    for name in ("secrets", "catalogue.sqlite", "trust_root.json", "settings.json"):
        (data / name).rename(data / ".upgraded" / name)
    registry.new.layout.format.write_text('{"format": 1}')
    assert "polyshare upgrade" in registry.new.polyshare("up", "--detach", expect=None).stderr
    assert registry.new.json("upgrade")["upgraded"]
    assert registry.old_data() == old_data


def check_refusals(registry: Cluster, before: Before) -> None:
    def refusal(**environ: str) -> str:
        return registry.new.polyshare("upgrade", *registry.options, expect=1, environ=environ).stderr

    assert "cluster-journal is in use" in refusal(POLYSHARE_BUCKET_JOURNAL="cluster-journal")
    store = registry.store()
    (blob,) = store.list(Bucket.BLOBS, f"local/{before['ids']['public']}/")
    store.put(Bucket.BLOBS, blob.key, b"PUBLIC")
    assert "local/public@1 can't be converted: its file a.txt has changed" in refusal()
    store.put(Bucket.BLOBS, blob.key, b"public")
    with renamed_file(registry, "w.bin"):
        assert "differ in its content" in refusal()
    with renamed_file(registry, "model.onnx"):
        assert "differ in its result" in refusal()


def check_upgraded(registry: Embedded, before: Before) -> None:
    registry.start_new()
    with user(registry) as me:
        audit = to_builtins(me.audit().entries)
        assert audit[-len(before["audit"]) :] == before["audit"]
        check_assets(registry, before)
        check_pages(me)
        check_new_work(registry, me, before)
    registry.rebuild()
    check_assets(registry, before)


def check_assets(registry: Embedded, before: Before) -> None:
    ids = before["ids"]
    with user(registry) as me, user(registry, "partner") as partner:
        for name, old in before["documents"].items():
            check_document(to_builtins(me.checked_document(old["address"])), old)
            if name != "failed":
                me.fetch(ids[name], registry.home / "again" / name, force=True, allow_revoked=name == "revoked")
                for folder in ("fetched", "again"):
                    report = me.verify(registry.home / folder / name)
                    assert report.verdict == ("revoked" if name == "revoked" else "verified"), report.checks
                    assert old["address"] in next(one.detail for one in report.claims if one.name == "migrated")
        for name in ("erased", "erased-model"):
            assert me.status(ids[name]).finished
            with pytest.raises(Erased):
                me.document(ids[name])
        for name, id in ids.items():
            grants = to_builtins(me.grants(id))
            assert not any(grant.pop("aliases") for grant in grants["grants"])
            assert grants.items() >= before["grants"][name].items()
        assert {asset.id for asset in partner.list().assets} == {ids["public"], ids["shared"]}
        with pytest.raises(NotFound):
            partner.document(before["documents"]["private"]["address"])
        assert to_builtins(me.conformance(ids["model"])) == before["conformance"]
        assert [one.outcome for one in me.document(ids["translation"]).attestations] == ["MATCH"]
        assert [asset.id for asset in me.list(name="dropped").assets] == [before["dropped"]]


def check_document(new: dict[str, Any], old: dict[str, Any]) -> None:
    for field in ("id", "kind", "organisation", "name", "version", "state", "created", "registrant", "reason"):
        assert new[field] == old[field]
    assert new["revoked"] == (old["revoked"] and old["revoked"] | {"anchored": True})
    fields = Metadata.from_json(new["metadata"]).values()
    assert fields.pop(FORMER_ADDRESS) == old["address"] != new["address"]
    assert datetime.fromisoformat(str(fields.pop(FORMER_TIME))).timestamp() == int(old["created"])
    assert fields == Metadata.from_json(old["metadata"]).values()
    assert {one["id"]: one["roles"] for one in new["lineage"]} == {one["id"]: one["roles"] for one in old["lineage"]}
    for part in ("source", "report"):
        assert [file["digest"] for file in new[part]] == [file["digest"] for file in old[part]]
    if old["result"]:
        assert new["result"]["metadata"] == old["result"]["metadata"]
        assert not any(root in json.dumps(new) for root in old["request"]["request"]["inputs"].values())


def check_new_work(registry: Embedded, me: Client, before: Before) -> None:
    assert "upload it again" in str(me.status(before["upload"]).reason)
    drop(registry, before["reserved"][1])
    version = me.add_dataset(registry.home / "sources" / "points", name="points")
    assert version.version == 3
    model = me.add_model(dataset="local/points@2", image="uv:sklearn", name="model", translate=False)
    for id in (before["training"], before["translation"], *before["reserved"], version.id, model.id):
        assert finish(me, id).reason is None
        me.fetch(id, registry.home / id)
        assert me.verify(registry.home / id).verdict == "verified"
    assert verify(registry.home / model.id, me.profile, client=me).verdict == "verified"
    assert verify(registry.home / model.id, profile=me.trusted()).verdict == "verified"
    root = bytes.fromhex((document := me.document(model.id)).result.content.root)
    verdicts = [verify_document(LocalFiles(document, [], one), me.trusted()).verdict for one in (root, bytes(32))]
    assert verdicts == ["verified", "mismatch"]
    assert "the node" in str(me.verify(registry.home / model.id, rpc=me.chain().rpc).vouched)
    assert me.verify(registry.home / model.id, rpc=me.profile.url.format(function="none")).verdict == "undecided"


def check_commands(registry: Embedded, before: Before) -> None:
    machine, ids = registry.new, before["ids"]
    rows = "--input", "fetched/points/test/rows.csv", "--param", "by_position=true"  # its model knows no names
    assert machine.json("run", ids["translation"], *rows)["ran"]["outputs"]
    statement = convert(machine.json("conform", ids["translation"])["statement"], api.Conform)
    with user(registry) as me:
        assert me.conform(ids["translation"], statement).statement.result == "MATCH"
        assert str(me.certificate(ids["translation"]).schema) == "polyshare/agreement/2"
    assert machine.json("reproduce", ids["model"])["found"]["outcome"] == "MATCH"
    elsewhere = {"POLYSHARE_ENVIRONMENTS": str(registry.home / "none")}
    assert "release 0.1.0" in machine.polyshare("reproduce", ids["model"], expect=2, environ=elsewhere).stderr
    assert "migrated" in machine.polyshare("verify", "fetched/model", environ={"POLYSHARE_CONFIG": "me.json"}).stdout


def check_proofs(registry: Embedded, before: Before) -> None:
    machine, folder = registry.new, registry.home / "fetched" / "public"
    assert "--proof" in machine.polyshare("verify", str(folder), "--offline", expect=2).stdout
    machine.polyshare("prove", before["ids"]["public"])
    claims = machine.json("verify", str(folder), "--offline", "--proof", "public.proof")["claims"]
    case = {"trust": machine.json("trust", "show"), "files": {"a.txt": "public"}}
    documents = read_json(registry.home / "public.proof"), read_json(folder / "polyshare.json")
    new, old = in_javascript([case | {"document": document} for document in documents])
    assert new["exitCode"] == 0
    assert ["migrated", "proven", next(one["detail"] for one in claims if one["name"] == "migrated")] in new["claims"]
    assert "polyshare prove" in old["error"]
    for file, text in (("a.txt", "PUBLIC"), ("polyshare.json", json.dumps(documents[1] | {"name": "other"}))):
        changed = shutil.copytree(folder, registry.home / f"changed-{file}")
        (changed / file).write_text(text)
        assert machine.json("verify", str(changed), expect=1)["verdict"] == "mismatch"


def check_foreign_contracts(registry: Cluster) -> None:
    """An old profile does not follow the registry to contracts of another owner."""
    with user(registry) as me, Rpc(str(me.profile.rpc)) as node:
        foreign = convert(
            trust_root_document(deploy_contracts(node, make_key(registry.home / "other.key"), [])), api.Chain
        )
        assert follow(me.profile, lambda: foreign) is me.profile


def user(registry: Embedded, name: str = "me") -> Client:
    return Client(Profile.read({"POLYSHARE_CONFIG": str(registry.home / f"{name}.json")}))


def finish(client: Client, ref: str) -> api.Status:
    return list(client.follow(ref, seconds=300))[-1]


def post(client: Client, path: str, body: object) -> Any:
    headers = {"authorization": f"Bearer {client.profile.token}"}
    answer = httpx.post(client.profile.url.format(function=path), json=body, headers=headers, trust_env=False)
    return answer.raise_for_status().json()


def drop(registry: Embedded, name: str) -> None:
    for file in ("a.json", "dataset.json"):
        registry.store().put(Bucket.INBOX, f"local/{name}/{file}", b"{}")


@contextmanager
def renamed_file(registry: Cluster, path: str) -> Iterator[None]:
    rename = sa.text("UPDATE files SET path = :new WHERE path = :old")
    with sa.create_engine(registry.old_database, isolation_level="AUTOCOMMIT", poolclass=sa.NullPool).connect() as old:
        old.execute(rename, {"old": path, "new": "renamed"})
        yield
        old.execute(rename, {"old": "renamed", "new": path})
