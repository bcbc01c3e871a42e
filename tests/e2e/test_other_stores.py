"""A registry on one machine whose files are on Azurite, on fake-gcs-server, or on moto, which checks no digests."""

import json
import os
import signal
import subprocess
from contextlib import ExitStack
from functools import cache

import httpx
import pytest
from azure.storage.blob import CorsRule

from harness.machines.machine import Machine, polyshare_command
from harness.paths import ROOT
from harness.samples.folders import write
from harness.servers.stores import KINDS, emulating, new_name
from harness.waiting import wait_until
from polyshare.registry.operations.inbox.sources import SINCE
from polyshare.registry.ports import Bucket
from polyshare.registry.store.probe import as_store

pytestmark = pytest.mark.slow
MIB = 1024**2
on_each = pytest.mark.parametrize("kind", KINDS)


class Registry(Machine):
    def __init__(self, home, emulator):
        home.mkdir(exist_ok=True)
        self.emulator, self.name = emulator, new_name()
        super().__init__(home, POLYSHARE_SWEEP_SECONDS="2", **emulator.environ(self.name))

    @property
    def store(self):
        return as_store(self.emulator.service(self.name))


@pytest.fixture(scope="module")
def emulator(tmp_path_factory):
    """Starts each kind on first use."""
    with ExitStack() as started:
        yield cache(lambda kind: started.enter_context(emulating(kind, tmp_path_factory.mktemp(kind))))


@pytest.fixture
def registry(kind, emulator, tmp_path):
    with Registry(tmp_path, emulator(kind)).running() as running:
        yield running


def write_mixed(folder):
    """Files for packs, a file of one part, and one of two."""
    write(folder, {f"small/{number}.txt": f"row {folder.name} {number}\n" for number in range(300)})
    (folder / "one.bin").write_bytes(os.urandom(2 * MIB))
    (folder / "two.bin").write_bytes(os.urandom(17 * MIB))


def check_fetched(machine, reference, folder):
    target = machine.home / f"fetched-{new_name()}"
    machine.polyshare("fetch", reference, "-o", str(target))
    subprocess.run(["diff", "-rq", "-x", "polyshare.*", "-x", ".polyshare*", folder, target], check=True)


@pytest.mark.in_ci("azurite")
@on_each
def test_main_job(registry):
    registry.polyshare("dataset", "add", str(ROOT / "examples/digits"), "--name", "digits")
    registry.polyshare("model", "add", "--dataset", "local/digits", "--image", "uv:sklearn", "--name", "m", "--follow")
    translation = registry.json("translate", "local/m", "--wait", timeout=600)
    registry.polyshare("fetch", translation["id"], "-o", "onnx")
    assert registry.json("verify", "onnx")["verdict"] == "verified"
    write_mixed(registry.home / "mixed")
    registry.polyshare("dataset", "add", "mixed", "--name", "mixed")
    check_fetched(registry, "local/mixed", registry.home / "mixed")
    registry.polyshare("check")
    assert "the registry checks uploads" in registry.polyshare("doctor", expect=None).stdout
    assert "store" not in registry.state["pids"]
    if "POLYSHARE_STORE_URL" in registry.environ:
        assert "has no keys of its own" in registry.polyshare("inbox", "credentials", expect=None).stderr


@pytest.mark.exhaustive
@on_each
def test_killed_upload_resumes_and_erasure_and_rebuild_work(registry):
    large, store = registry.home / "large", registry.store
    large.mkdir()
    (large / "weights.bin").write_bytes(os.urandom(400 * MIB))
    command = "dataset", "add", str(large), "--name", "large"
    with subprocess.Popen([polyshare_command(), *command], env=registry.environ, stderr=subprocess.DEVNULL) as upload:
        wait_until(lambda: len(list(store.list(Bucket.BLOBS, ".staging/"))) > 2)
        upload.send_signal(signal.SIGKILL)
    assert not list(store.list(Bucket.BLOBS, "local/"))
    first = registry.json(*command)
    assert first["version"] == 1
    check_fetched(registry, "local/large", large)

    write_mixed(registry.home / "kept")
    kept = registry.json("dataset", "add", "kept", "--name", "kept")
    registry.polyshare("erase", first["id"], "--yes", first["id"])
    assert not [key for key in store.all_keys(Bucket.BLOBS, "") if first["id"] in key]

    registry.polyshare("down")
    for path in registry.layout.data.glob("catalogue.sqlite*"):
        path.unlink()
    registry.polyshare("rebuild")
    registry.up()
    check_fetched(registry, kept["id"], registry.home / "kept")
    assert "erased" in registry.polyshare("fetch", first["id"], "-o", "gone", expect=None).stderr
    registry.polyshare("check")


@pytest.mark.exhaustive
@on_each
def test_inbox_forms_and_quota(kind, emulator, tmp_path):
    registry = Registry(tmp_path, emulator(kind))
    registry.environ["POLYSHARE_QUOTA"] = "60M"
    with registry.running():
        write_mixed(tmp_path / "dropped")
        for path in [*(tmp_path / "dropped").rglob("*.*")]:
            key = f"local/dropped/{path.relative_to(tmp_path / 'dropped')}"
            registry.store.put(Bucket.INBOX, key, path.read_bytes())
        registry.store.put(Bucket.INBOX, "local/dropped/dataset.json", b"{}")
        wait_until(lambda: registry.store.head(Bucket.INBOX, "local/dropped/polyshare.status.json"), 180)
        wait_until(lambda: registry.polyshare("fetch", "local/dropped", "-o", "x", expect=None).returncode == 0, 120)
        check_fetched(registry, "local/dropped", tmp_path / "dropped")

        profile = json.loads(registry.layout.profile.read_text())
        data, url = os.urandom(17 * MIB), profile["url"].format(function="register_dataset")
        token = {"Authorization": f"Bearer {profile['token']}"}
        answer = httpx.post(
            url + "/", headers=token, data={"name": "form"}, files={"file": ("f.bin", data)}, timeout=60
        )
        assert answer.status_code == 201, answer.text
        registry.polyshare("fetch", "local/form", "-o", "form")
        assert (tmp_path / "form/f.bin").read_bytes() == data

        (tmp_path / "more.bin").write_bytes(os.urandom(30 * MIB))
        assert "quota" in registry.polyshare("dataset", "add", "more.bin", "--name", "more", expect=None).stderr


@pytest.mark.exhaustive
def test_a_registry_moves_through_every_kind_of_store(emulator, tmp_path):
    homes = [Registry(tmp_path / kind, emulator(kind)) for kind in KINDS]
    embedded = [Machine(tmp_path / name) for name in ("first", "last")]
    machines, backup = [embedded[0], *homes, embedded[1]], str(tmp_path / "backup")
    for number, machine in enumerate(machines):
        machine.home.mkdir(exist_ok=True)
        if number:
            machine.polyshare("restore", backup)
        with machine.running():
            write_mixed(tmp_path / f"files-{number}")
            machine.polyshare("dataset", "add", str(tmp_path / f"files-{number}"), "--name", f"files-{number}")
            for earlier in range(number + 1):
                check_fetched(machine, f"local/files-{earlier}", tmp_path / f"files-{earlier}")
            machine.polyshare("check")
            machine.polyshare("down")
            machine.polyshare("backup", backup, "--retire")

    again = homes[0].polyshare("restore", backup, "--data", str(tmp_path / "again"), expect=None)
    assert "is in use: restore into new buckets" in again.stderr


@pytest.mark.exhaustive
def test_a_killed_restore_continues_in_its_buckets(emulator, tmp_path):
    with Machine(tmp_path).running() as old:
        write_mixed(tmp_path / "files")
        old.polyshare("dataset", "add", "files", "--name", "files")
        old.polyshare("down")
        old.polyshare("backup", "backup", "--retire")
    new = Registry(tmp_path / "new", emulator("azurite"))
    store, command = as_store(new.emulator.with_buckets(new.name)), ("restore", str(tmp_path / "backup"))
    with subprocess.Popen([polyshare_command(), *command], env=new.environ, start_new_session=True) as restore:
        wait_until(lambda: list(store.list(Bucket.JOURNAL)), 120)
        restore.send_signal(signal.SIGKILL)
    assert (new.layout.data / ".restoring").exists()
    new.polyshare(*command)
    with new.running():
        check_fetched(new, "local/files", tmp_path / "files")
        new.polyshare("down")
        refused = new.polyshare(
            "up", "--detach", environ={"POLYSHARE_STORE_URL": f"gs://other?endpoint={new.emulator.origin}"}, expect=None
        )
        assert "has its files in another store" in refused.stderr


@pytest.fixture(scope="module")
def on_azurite(emulator, tmp_path_factory):
    with Registry(tmp_path_factory.mktemp("registry"), emulator("azurite")).running() as running:
        yield running


@pytest.mark.exhaustive
def test_page_uploads_to_azure(on_azurite, browser, tmp_path):
    rule = CorsRule(["*"], ["PUT"], allowed_headers=["x-ms-blob-type", "content-type"])
    on_azurite.emulator.service(on_azurite.name)._service.set_service_properties(cors=[rule])
    (tmp_path / "two.bin").write_bytes(os.urandom(17 * MIB))
    with browser.new_context() as context, on_azurite.client() as client:
        page = context.new_page()
        page.goto(client.web_link())
        page.get_by_role("button", name="Sign in").click()
        page.get_by_role("link", name="Add a dataset").click()
        page.get_by_label("choose a folder").set_input_files(tmp_path)
        page.get_by_label("Name").fill("from-page")
        page.get_by_role("button", name="Register").click()
        page.get_by_role("heading", name="local/from-page@1").wait_for()
    on_azurite.polyshare("fetch", "local/from-page", "-o", "from-page")
    assert (on_azurite.home / "from-page/two.bin").read_bytes() == (tmp_path / "two.bin").read_bytes()


@pytest.mark.exhaustive
def test_a_later_start_names_a_store_that_does_not_answer(tmp_path):
    with emulating("azurite", tmp_path) as azurite, Registry(tmp_path / "home", azurite).running() as registry:
        pass
    try:
        started = registry.polyshare("up", "--detach")
    finally:
        registry.polyshare("down", expect=None)
    assert "waits for its object store" in started.stdout
    assert f"{azurite.origin}" in started.stderr


@pytest.mark.exhaustive
def test_a_file_that_arrives_before_the_first_sweep_counts_as_new(emulator, tmp_path):
    registry = Registry(tmp_path, emulator("azurite"))
    registry.environ["POLYSHARE_SWEEP_SECONDS"] = "3600"
    with registry.running():
        registry.store.put(Bucket.INBOX, "local/sales.csv", b"shop,amount\n1,2\n")
        assert registry.store.head(Bucket.INBOX, SINCE), "the first sweep would take the file for an old one"
