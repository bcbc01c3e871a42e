"""A registry for a team: one HTTPS address, and colleagues who join by invitation."""

from __future__ import annotations

import socket
from pathlib import Path

import httpx
import pytest

from harness.machines.machine import Machine
from polyshare.client.trust.join import accept_invitation
from polyshare.errors import Invalid, Mismatch
from polyshare.registry.store.keys import StaticCredentials
from polyshare.registry.store.sign import UrlSigner


@pytest.mark.slow
def test_colleagues_join_a_registry_with_an_address(tmp_path: Path) -> None:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port = str(probe.getsockname()[1])
    machine = Machine(tmp_path)
    try:
        address = ("--host", "localhost", "--https-port", port, "--certificate", "internal")
        assert machine.json("up", "--detach", *address)["url"] == f"https://localhost:{port}"
        (tmp_path / "data.csv").write_bytes(b"x,y\n" * 100_000)  # too large for the request, so it goes to the store
        machine.polyshare("dataset", "add", "data.csv", "--name", "shared")
        link = machine.json("invite", "alice")["link"]
        with pytest.raises(Mismatch, match="is not the registry of this invitation"):
            accept_invitation(link[:-1] + ("0" if link[-1] != "0" else "1"))
        machine.environ["POLYSHARE_CONFIG"] = str(tmp_path / "alice.json")
        machine.polyshare("join", typed=link)
        assert "already used" in machine.polyshare("join", typed=link, expect=1).stderr
        machine.polyshare("fetch", "local/shared", "-o", "copy")
        assert "proven" in machine.polyshare("verify", "copy").stdout
        assert "admin" in machine.polyshare("queue", expect=1).stderr, "she is a publisher"
        check_objects_are_tame(machine.json("inbox", "credentials"))
        assert machine.json("model", "import", "data.csv", "--name", "hers")["organisation"] == "local"
    finally:
        machine.clean()


def check_objects_are_tame(key: dict[str, str]) -> None:
    """Objects have the page's origin: a script in one would act as whoever opens it."""
    signer = UrlSigner(key["endpoint"], key["region"], StaticCredentials(key["access_key"], key["secret_key"]))
    name = f"{key['prefix']}x/page.html"
    with httpx.Client(verify=False) as client:
        put = client.put(signer.url("PUT", key["bucket"], name, seconds=60), headers={"content-type": "text/html"})
        assert put.status_code == 200
        listing = client.get(signer.url("GET", key["bucket"], "", seconds=60).replace("/?", "?"))
        assert "xml" in listing.headers["content-type"], "S3 clients list a bucket without a slash"
        headers = client.get(signer.url("GET", key["bucket"], name, seconds=60)).raise_for_status().headers
    assert headers["content-security-policy"] == "sandbox; default-src 'none'"
    assert (headers["content-disposition"], headers["x-content-type-options"]) == ("attachment", "nosniff")


@pytest.mark.parametrize("link", ["", "https://models.example.org/page/", "http://models.example.org/page/#a.b"])
def test_other_links_are_refused(link: str) -> None:
    with pytest.raises(Invalid, match="not a link of polyshare invite"):
        accept_invitation(link)
