"""The main job with the clients of Java, Go and Node, on one machine (`make test-clients`)."""

import pytest

from harness.machines.machine import Machine
from harness.servers.http_server import free_port
from harness.standard_clients.runner import CLIENTS, run
from harness.standard_clients.tunnel import tunnel
from polyshare.stack.embedded.caddy import authority_path

HOST = "models.polyshare.test"


@pytest.fixture(scope="module")
def registry(tmp_path_factory):
    with Machine(tmp_path_factory.mktemp("plain")).running() as machine:
        yield machine.state["url"].removesuffix("/{function}"), machine.polyshare("token", "print").stdout.strip()


@pytest.mark.parametrize("client", CLIENTS)
def test_main_job(registry, client):
    run(client, *registry)


def test_main_job_over_https(tmp_path):
    """The clients reach the registry as tests/infra/platform/test_clients.py reaches a cluster."""
    machine = Machine(tmp_path)
    port = free_port()
    try:
        machine.polyshare("up", "--detach", "--host", HOST, "--https-port", str(port), "--certificate", "internal")
        token = machine.polyshare("token", "print").stdout.strip()
        with tunnel(("127.0.0.1", port)):
            for client in CLIENTS:
                run(client, f"https://{HOST}:{port}", token, authority_path(machine.layout))
    finally:
        machine.discard()
