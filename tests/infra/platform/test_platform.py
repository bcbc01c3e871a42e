"""A user's complete workflow on a cluster, its cost, and recovery after killed pods. The tests run in this order."""

from __future__ import annotations

import json
import os
import random
import re
import shutil
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

import httpx
import pytest

from harness.cluster.world import get, gpus, kubectl, wait
from harness.machines.machine import s3
from harness.paths import ROOT
from polyshare.core.api import InboxCredentials
from polyshare.errors import Unavailable
from tests.infra.platform.deployment import HOST, JOBS, NAMESPACE, NODES, RECEIVER, Deployment, kill, pods
from tests.infra.platform.figures import Figures
from tests.infra.platform.node import SMALL_GPU
from tests.infra.platform.user import User

REGISTRATIONS = 50
SECONDS = 20.0  # seconds of measurement for each rate
T = TypeVar("T")


def test_second_terraform_plan_is_empty(deployment: Deployment) -> None:
    assert deployment.is_as_planned()


def test_every_pod_has_a_share_of_a_busy_node(deployment):
    namespaces = {NAMESPACE}
    if deployment.installs_controllers:
        namespaces |= {"argo", "knative-serving", "knative-eventing", "knative-ingress"}
    running = [pod for namespace in namespaces for pod in get("-n", namespace, "pods")["items"]]
    without_requests = [pod["metadata"]["name"] for pod in running if pod["status"]["qosClass"] == "BestEffort"]
    assert without_requests == []


def test_functions_and_servers_have_the_selector_and_the_tolerations(deployment):
    for pod in get("-n", NAMESPACE, "pods")["items"]:
        assert pod["spec"].get("nodeSelector") == NODES["selector"], pod["metadata"]["name"]
        assert NODES["tolerations"][0] in pod["spec"]["tolerations"]


def test_dataset_to_verified_onnx(user: User, figures: Figures) -> None:
    """The workflow of the demo."""
    shutil.copytree(ROOT / "examples/digits", user.home / "digits", dirs_exist_ok=True)
    started = time.monotonic()
    user.polyshare("dataset", "add", "digits", "--name", "digits", "--meta", "licence=CC BY 4.0")
    wait(lambda: user.status("acme/digits").get("anchored"), 120)
    figures.add("dataset registered and on the chain, s", f"{time.monotonic() - started:.1f}")
    assert user.verified("acme/digits")["anchored"]
    started = time.monotonic()
    train = ("model", "add", "--dataset", "acme/digits", "--image", "uv:sklearn", "--name", "forest")
    user.polyshare(*train, "--param", "estimator=random_forest", "--param", "n_estimators=50")
    status = user.until("acme/forest", "trained", "failed")
    assert status["state"] == "trained", status
    figures.add("model registered until trained by Argo, s", f"{time.monotonic() - started:.0f}")
    user.verified("acme/forest")
    translation = wait(lambda: user.status("acme/forest").get("translation"), 120)
    status = user.until(translation, "translated", "failed")
    assert status["state"] == "translated", status
    figures.add("model registered until translated to ONNX, s", f"{time.monotonic() - started:.0f}")
    user.verified(translation)
    flipped = user.home / "fetched-acme-forest/model.skops"
    data = bytearray(flipped.read_bytes())
    data[1000] ^= 1
    flipped.write_bytes(data)
    user.polyshare("verify", str(flipped.parent), expect=1)


def test_inbox_files_become_a_dataset(user: User, figures: Figures) -> None:
    """Uses the organisation's own key; SeaweedFS's notification triggers the function before sweep runs."""
    key = InboxCredentials(**user.json("inbox", "credentials"))
    assert key.session_token
    client = s3(key)
    client.put_object(Bucket=key.bucket, Key="acme/dropped/train/a.csv", Body=b"1,2\n" * 100)
    client.put_object(Bucket=key.bucket, Key="acme/dropped/dataset.json", Body=b'{"metadata": {"licence": "MIT"}}')
    started = time.monotonic()

    def read_status() -> dict[str, Any]:
        try:
            answer = client.get_object(Bucket=key.bucket, Key="acme/dropped/polyshare.status.json")
        except client.exceptions.NoSuchKey:
            return {}
        return dict(json.loads(answer["Body"].read()))

    wait(read_status, 60)
    figures.add("dropped in the inbox until it is taken up, s", f"{time.monotonic() - started:.1f}")
    wait(lambda: read_status().get("state") in ("registered", "failed", "refused"), 300)
    assert read_status()["state"] == "registered", read_status()
    user.verified("acme/dropped")
    assert client.list_objects_v2(Bucket=key.bucket, Prefix="acme/")["KeyCount"]
    with pytest.raises(client.exceptions.ClientError):
        client.put_object(Bucket=key.bucket, Key="other/dropped/a.csv", Body=b"")


def test_one_address_serves_page_hub_and_store_but_no_internal_function(user: User, deployment: Deployment) -> None:
    token = deployment.token()
    with httpx.Client(base_url=f"https://{HOST}", timeout=120) as browser:
        front = browser.get("/", follow_redirects=True)
        assert (front.status_code, front.url.path) == (200, "/page/")
        assert browser.get(re.findall(r'href="([^"]+\.css[^"]*)"', front.text)[0]).status_code == 200
        link = browser.post("/page/sign-in", json={}, headers={"authorization": f"Bearer {token}"}).json()
        signed_in = browser.post("/page/session", data=link, headers={"origin": f"https://{HOST}"})
        assert signed_in.headers["location"] == "/page/"
        assert {"Secure", "Path=/page"} <= set(signed_in.headers["set-cookie"].split("; "))
        assert "forest" in browser.get("/page/").text
        browser.headers["authorization"] = f"Bearer {token}"
        assert browser.get("/query_status/acme%2Fforest").json()["state"] == "trained"
        stored = browser.get("/hf/acme/forest/resolve/main/model.skops", follow_redirects=True)
        assert stored.content[:2] == b"PK"
        for function in ("sweep", "anchor", "run_job", "complete_job"):
            assert "mlaas has no" in browser.get(f"/{function}/healthz").text
        assert browser.get("/polyshare-blobs/x").headers["content-disposition"] == "attachment"
    script = "import huggingface_hub as h; print(h.create_repo('acme/pushed', repo_type='dataset'))"
    hub = {**user.environ, "HF_ENDPOINT": f"https://{HOST}/hf", "HF_TOKEN": token}
    made = subprocess.run([sys.executable, "-c", script], env=hub, capture_output=True, text=True, check=True)
    assert made.stdout.strip() == f"https://{HOST}/hf/datasets/acme/pushed"


def test_the_page_shows_a_table(user: User, deployment: Deployment) -> None:
    """Only the image `page` has the reader."""
    (user.home / "towns.csv").write_text("town,weight\nGraz,3.5\n")
    dataset = user.json("dataset", "add", "towns.csv")["id"]
    signed_in = {"authorization": f"Bearer {deployment.token()}"}
    assert "Graz" in httpx.get(f"https://{HOST}/page/assets/{dataset}", headers=signed_in, timeout=120).text


def test_a_webhook_gets_its_event(user: User, deployment: Deployment) -> None:
    run = "run", "receiver", f"--image={deployment.node.image}", "--port=80", "--expose", "--command", "--"
    kubectl("-n", "default", *run, "python3", "-m", "http.server", "80")
    try:
        hook = user.json("webhook", "add", f"http://{RECEIVER}/new", "--on", "dataset")
        user.polyshare("dataset", "add", str(small(user.home / "announced")))
        wait(lambda: "POST /new" in kubectl("-n", "default", "logs", "receiver", check=False), 180)
        user.polyshare("webhook", "remove", hook["id"])
    finally:
        kubectl("-n", "default", "delete", "pod,service", "receiver", "--wait=false")


def test_third_party_image_runs_unless_it_requires_root(user: User, image: str) -> None:
    train = ("model", "add", "--dataset", "acme/dropped", "--image", image, "--no-translate")
    user.polyshare(*train, "--name", "theirs", "--param", "depth=3")
    user.polyshare(*train, "--name", "root", "--param", 'mode="root"')
    status = user.until("acme/theirs", "trained", "failed")
    assert status["state"] == "trained", status
    user.verified("acme/theirs")
    model = json.loads((user.home / "fetched-acme-theirs/model.json").read_bytes())
    assert model == {"rows": 100, "depth": 3, "hps": {"depth": 3}}
    status = user.until("acme/root", "trained", "failed")
    assert status["state"] == "failed"
    assert "this image must run as root" in status["reason"]
    assert "Runs are never root" in status["reason"]


def test_gpus_several_inputs_and_cancelling(user: User, image: str) -> None:
    train = ("model", "add", "--image", image, "--no-translate", *SMALL_GPU, "--input", "train=acme/dropped")
    with gpus(1):
        first = user.json(*train, "--param", "seconds=600")["id"]
        wait(lambda: "epoch at" in user.status(first)["log_tail"], 300)
        second = user.json(*train, "--input", "base=acme/theirs", "--name", "tuned")["id"]
        wait(lambda: "Insufficient nvidia.com/gpu" in user.status(second)["log_tail"], 300)
        user.polyshare("cancel", first)
        status = user.until(second, "trained", "failed")
        assert status["state"] == "trained", status
    assert user.status(first)["reason"].startswith("cancelled by")
    assert "theirs" in json.dumps(user.verified("acme/tuned")["lineage"])


def test_a_volume_is_made_where_the_gpu_is(user: User, deployment: Deployment, image: str) -> None:
    """The job's small pods can run on the first node, but its GPU is on another."""
    train = ("model", "add", "--image", image, "--no-translate", *SMALL_GPU, "--dataset", "acme/dropped")
    before = {claim["metadata"]["name"] for claim in get("-n", JOBS, "pvc")["items"]}
    model = user.json(*train)["id"]
    wait(lambda: "Insufficient nvidia.com/gpu" in user.status(model)["log_tail"], 300)
    assert user.status(model)["state"] == "queued"

    def volumes() -> list[str]:
        claims = [claim for claim in get("-n", JOBS, "pvc")["items"] if claim["metadata"]["name"] not in before]
        return [claim["spec"]["volumeName"] for claim in claims if "volumeName" in claim["spec"]]

    assert not volumes(), "no zone is chosen before one has room"
    with deployment.node.another(gpus=1) as other:
        (volume,) = wait(volumes)
        assert volume.startswith(other)
        user.polyshare("cancel", model)


def test_function_scaled_to_zero_answers_requests(user: User, figures: Figures) -> None:
    wait(lambda: not pods("serving.knative.dev/service=govern"), 300)
    times = []
    started = time.monotonic()
    answer = httpx.get(f"https://{HOST}/govern/healthz", timeout=120)
    figures.add("from zero instances to the first answer, s", f"{time.monotonic() - started:.1f}")
    assert answer.status_code == 200
    with user.client() as client:
        for _ in range(100):
            started = time.monotonic()
            client.list(limit=10)
            times.append(1000 * (time.monotonic() - started))
    times.sort()
    figures.add(
        "a warm catalogue's listing through the address, ms: median, p95",
        f"{statistics.median(times):.0f}, {times[94]:.0f}",
    )


@pytest.mark.parametrize("clients", [1, 2, 4])
def test_concurrent_registrations_are_anchored(user: User, figures: Figures, clients: int) -> None:
    ids: list[str] = []
    ends = time.monotonic() + SECONDS
    started = time.monotonic()

    def register(number: int) -> None:
        with user.client() as client:
            step = 0
            while time.monotonic() < ends:
                file = small(user.home / f"rate-{clients}/{number}-{step}")
                ids.append(again(lambda file=file: client.add_dataset(file)).id)  # type: ignore[misc]
                step += 1

    together(register, clients)
    registered = len(ids) / (time.monotonic() - started)
    anchored(user, ids)
    rate = len(ids) / (time.monotonic() - started)
    what = f"{clients} client{'s' * (clients > 1)}: registrations a minute; records anchored a second"
    figures.add(what, f"{60 * registered:.0f}; {rate:.1f}")


def test_killed_pods_lose_or_duplicate_no_registration(user: User, image: str, figures: Figures) -> None:
    """Kills functions, Argo's controller, a validator and the database, seconds apart, during 50 registrations."""
    chance = random.Random(1)
    over = threading.Event()
    killed: list[str] = []

    def chaos() -> None:
        selectors = ["serving.knative.dev/service=register-dataset", "serving.knative.dev/service=anchor"]
        selectors += ["statefulset.kubernetes.io/pod-name=validator-0", "app=postgres"]
        while not over.wait(4):
            if len(killed) % 5 == 4:
                kill(pods("app=workflow-controller", "argo")[0], "argo")
                killed.append("workflow-controller")
            else:
                found = pods(selectors[len(killed) % 5])
                if found:
                    kill(chance.choice(found))
                killed.append(found[0].partition("-0000")[0] if found else "none")

    before = records(user)
    user.polyshare(
        "model",
        "add",
        "--dataset",
        "acme/dropped",
        "--image",
        image,
        "--no-translate",
        "--name",
        "survivor",
        "--param",
        "seconds=30",
    )
    killer = threading.Thread(target=chaos)
    killer.start()
    ids: dict[str, str] = {}

    def register(number: int) -> None:
        with user.client() as client:
            for name in (f"kept-{i}" for i in range(number, REGISTRATIONS, 4)):
                file = small(user.home / name)
                ids[name] = again(lambda file=file, name=name: client.add_dataset(file, name=name)).id  # type: ignore[misc]
                time.sleep(1)

    try:
        together(register, 4)
        wait(lambda: len(killed) >= 10, 120)
    finally:
        over.set()
        killer.join()
    figures.add("killed under 50 registrations", ", ".join(killed))
    started = time.monotonic()
    anchored(user, list(ids.values()), 600)
    figures.add("after the last kill until all of them are on the chain, s", f"{time.monotonic() - started:.0f}")
    assert len(ids) == len(set(ids.values())) == REGISTRATIONS
    status = user.until("acme/survivor", "trained", "failed", seconds=900)
    assert status["state"] == "trained", status
    with user.client() as client:
        for name, asset in ids.items():
            assert [(found.id, found.version) for found in client.list(name=name).assets] == [(asset, 1)]
        for asset in chance.sample(sorted(ids.values()), 5):
            user.verified(asset)
    wait(lambda: records(user) == before + REGISTRATIONS + 1, 120, lambda: f"{records(user)} records, {before} before")


def test_replacing_every_stateful_pod_loses_nothing(user: User, figures: Figures) -> None:
    """The kubelet applies fsGroup again at each mount. The last write comes just before the store is killed."""
    stateful = pods("statefulset.kubernetes.io/pod-name")
    assert len(stateful) == 6, stateful
    (user.home / "last.bin").write_bytes(data := os.urandom(20 * 2**20))
    last = user.json("dataset", "add", "last.bin", "--name", "last")["id"]
    for pod in stateful:
        kill(pod)
    started = time.monotonic()
    wait(lambda: len(pods("statefulset.kubernetes.io/pod-name")) == 6)
    kubectl("-n", NAMESPACE, "wait", "--for=condition=Ready", "--timeout=110s", *(f"pod/{pod}" for pod in stateful))
    with user.client() as client:
        new = again(lambda: client.add_dataset(small(user.home / "after"))).id
    anchored(user, [last, new])
    figures.add(
        "all stateful pods replaced, until a new record is on the chain, s", f"{time.monotonic() - started:.0f}"
    )
    shutil.rmtree(user.home / "fetched-acme-forest")
    for asset in ("acme/forest", "acme/digits", "acme/last"):
        user.verified(asset)
    assert (user.home / "fetched-acme-last/last.bin").read_bytes() == data


def test_check_finds_no_damage_from_outside_and_inside(user: User) -> None:
    with user.client() as client:
        asset = client.add_dataset(small(user.home / "checked" / "a.bin"), name="checked").id
        wait(lambda: client.status(asset).anchored, 120)
    outside = user.on_cluster("check")
    assert outside["objects"] > 0
    kubectl("-n", NAMESPACE, "create", "job", "--from=cronjob/check", "check-1")
    try:
        wait(lambda: get("-n", NAMESPACE, "job", "check-1")["status"].get("conditions"), 600)
        inside = kubectl("-n", NAMESPACE, "logs", "job/check-1")
    finally:
        kubectl("-n", NAMESPACE, "delete", "job", "check-1")
    assert f" {outside['objects']:,} objects" in inside
    assert "nothing is damaged" in inside


def test_the_address_takes_a_renewed_certificate(user: User, deployment: Deployment) -> None:
    deployment.renew_certificate()

    def reload(pod):
        """Each pod gets the new Secret at its own time."""
        in_pod = "-n", NAMESPACE, "exec", pod["metadata"]["name"], "--"
        wait(lambda: deployment.certificate.read_text().strip() in kubectl(*in_pod, "cat", "/tls/tls.crt"), 180)
        hourly = pod["spec"]["containers"][0]["livenessProbe"]["exec"]["command"]
        for _ in range(2):
            kubectl(*in_pod, *hourly)
        assert kubectl("-n", NAMESPACE, "logs", pod["metadata"]["name"]).count("load complete") == 1

    for pod in get("-n", NAMESPACE, "pods", "-l", "app=gateway")["items"]:
        reload(pod)
    user.polyshare("list")


def small(file: Path) -> Path:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(os.urandom(64))
    return file


def again(act: Callable[[], T], seconds: float = 600) -> T:
    """A client that retries on "unavailable" and on no other error."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            return act()
        except Unavailable:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.5)


def together(act: Callable[[int], None], count: int) -> None:
    problems: list[BaseException] = []

    def guarded(number: int) -> None:
        try:
            act(number)
        except BaseException as error:
            problems.append(error)

    threads = [threading.Thread(target=guarded, args=(number,)) for number in range(count)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if problems:
        raise AssertionError(f"{len(problems)} of {count} clients failed: {problems[0]!r}") from problems[0]


def anchored(user: User, ids: list[str], seconds: float = 300) -> None:
    left = list(ids)
    deadline = time.monotonic() + seconds
    with user.client() as client:
        while left:
            if again(lambda: client.status(left[-1])).anchored:
                left.pop()
            else:
                assert time.monotonic() < deadline, f"{len(left)} of {len(ids)} are not on the chain"
                time.sleep(0.2)


def records(user: User) -> int:
    """The number of records in the registry on the chain."""
    return int(user.json("ledger", "show")["records"])
