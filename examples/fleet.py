"""A small fleet on one machine: python fleet.py

Sensor rows arrive in the inbox, and a model is trained on them. Three servers follow `@production`. One of them loses
its network for a while, and a recall still reaches all. The rows are invented.
"""

import json
import os
import select
import socket
import socketserver
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path
from random import SystemRandom
from urllib.parse import urlsplit

import boto3
import httpx

from polyshare import Client

client = Client()
registry = urlsplit(client.profile.url)
cable = threading.Event()  # whether the third server has a network


def wait_for(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 300
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError
        time.sleep(0.2)


def upload_rows(count: int) -> str:
    """Put sensor rows into the inbox, as any S3 client can; returns the dataset that they become."""
    random = SystemRandom()
    readings = [(round(random.uniform(20, 90), 1), round(random.uniform(0, 5), 2)) for _ in range(count)]
    lines = [f"{heat},{shake},{'worn' if heat + 10 * shake > 85 else 'fine'}\n" for heat, shake in readings]
    before = {asset.id for asset in client.list(name="sensors").assets}
    key = client.inbox_credentials()
    s3 = boto3.client(
        "s3",
        key.region,
        endpoint_url=key.endpoint,
        aws_access_key_id=key.access_key,
        aws_secret_access_key=key.secret_key,
    )
    s3.put_object(Bucket=key.bucket, Key="local/sensors.csv", Body="temperature,vibration,state\n" + "".join(lines))
    wait_for(lambda: {one.id for one in client.list(name="sensors").assets if one.state == "registered"} - before)
    return "local/sensors"


def train(dataset: str) -> str:
    """Train the next version, and wait for its ONNX translation."""
    model = client.add_model(dataset=dataset, image="uv:sklearn", name="pump", translate=False)
    list(client.follow(model.id))
    list(client.follow(client.translate(model.id).id))
    return f"local/pump@{model.version}"


class Cable(socketserver.BaseRequestHandler):
    """Passes a connection on to the registry, while the cable is plugged in."""

    def handle(self) -> None:
        with suppress(ConnectionError), socket.create_connection((registry.hostname, registry.port or 80)) as far:
            other = {self.request: far, far: self.request}
            while True:
                for end in select.select(list(other), [], [])[0]:
                    if not (data := end.recv(65536)) or not cable.is_set():
                        return
                    other[end].sendall(data)


def start_server(running: ExitStack, url: str, *options: str) -> str:
    """Start `polyshare serve` as on a device of its own; returns its URL."""
    home = Path(running.enter_context(tempfile.TemporaryDirectory()))
    (home / "trust.json").write_text(json.dumps(dict(client.profile.ledger)))
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    command = ["polyshare", "serve", "local/pump@production", "--port", str(port), "--interval", "1s", *options]
    device = {"POLYSHARE_URL": url, "POLYSHARE_TOKEN": client.profile.token, "XDG_STATE_HOME": str(home)}
    process = subprocess.Popen(
        [*command, "--trust", home / "trust.json"], env=os.environ | device, stdout=subprocess.DEVNULL
    )
    running.enter_context(process)
    running.callback(process.terminate)
    return f"http://127.0.0.1:{port}"


def version_of(server: str) -> str:
    try:
        answer = httpx.post(f"{server}/predict", json=[{"temperature": 80, "vibration": 3.5}], trust_env=False)
    except httpx.TransportError:
        return "down"
    return answer.json()["model"] if answer.is_success else "stopped"


def expect(event: str, servers: list[str], versions: list[str]) -> None:
    wait_for(lambda: [version_of(server) for server in servers] == versions)
    print(f"{event:<32}", *(f"{version:<14}" for version in versions), flush=True)


first, second = train(upload_rows(200)), train(upload_rows(400))
client.set_alias(first, "production")
with ExitStack() as running:
    relay = running.enter_context(socketserver.ThreadingTCPServer(("127.0.0.1", 0), Cable))
    threading.Thread(target=relay.serve_forever, daemon=True).start()
    running.callback(relay.shutdown)
    cable.set()
    fleet = [
        start_server(running, client.profile.url),
        start_server(running, client.profile.url, "--fall-back"),
        start_server(running, f"http://127.0.0.1:{relay.server_address[1]}"),
    ]
    expect("the servers start", fleet, [first, first, first])
    client.set_alias(second, "production")
    expect("the alias moves", fleet, [second, second, second])
    cable.clear()
    client.revoke(second, "trained on faulty sensors")
    expect("a recall; the third is offline", fleet, ["stopped", first, second])
    cable.set()
    expect("it is online again", fleet, ["stopped", first, "stopped"])
    client.set_alias(first, "production")
    expect("the alias is rolled back", fleet, [first, first, first])
