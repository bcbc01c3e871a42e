"""Resolving image tags to digests, with a small local registry."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from contextlib import suppress

import pytest

from harness.servers.http_server import QuietHandler, listening
from polyshare.errors import Misconfigured, NotFound, Unavailable
from polyshare.runner.sandbox import environment, image_tags

DIGEST = "sha256:" + "ab" * 32
BASIC = "Basic bWU6czNjcmV0"  # me:s3cret


class Handler(QuietHandler):
    def do_HEAD(self) -> None:
        host = f"http://127.0.0.1:{self.server.server_address[1]}"  # type: ignore[misc]
        if self.path.startswith("/v2/slow/"):
            with suppress(OSError):  # until the client disconnects
                self.wfile.write(b"HTTP/1.1 200 OK\r\nX: ")
                while True:
                    self.wfile.write(b"x")
                    time.sleep(0.05)
        open_to_all = self.path.startswith("/v2/open/")
        wanted = {"basic": BASIC, "private": "Bearer mine"}.get(self.path.split("/")[2], "Bearer anonymous")
        if wanted == BASIC and self.headers.get("Authorization") != wanted:
            self.send_response(401)
            self.send_header("WWW-Authenticate", 'Basic realm="registry"')
        elif self.path.startswith("/v2/hostile/"):
            self.send_response(401)
            self.send_header("WWW-Authenticate", "Bearer " + "a" * 60_000)
        elif not open_to_all and self.headers.get("Authorization") != wanted:
            self.send_response(401)
            scope = f'service="s",scope="repository:{self.path.split("/")[2]}:pull"'
            self.send_header("WWW-Authenticate", f'Bearer realm="{host}/token",{scope}')
        elif self.path.endswith("/broken"):
            self.send_response(500)
        elif self.path.endswith("/1.0") and "oci.image.index" in self.headers["Accept"]:
            self.send_response(200)
            self.send_header("Docker-Content-Digest", DIGEST)
        else:
            self.send_response(404)
        self.end_headers()

    def do_GET(self) -> None:
        assert self.path in [f"/token?service=s&scope=repository%3A{name}%3Apull" for name in ("guarded", "private")]
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b'{"token": "%s"}' % (b"mine" if self.headers.get("Authorization") == BASIC else b"anonymous"))


@pytest.fixture
def host() -> Iterator[str]:
    with listening(Handler) as url:
        yield url.removeprefix("http://")


def test_tag_is_pinned_by_manifest_digest(host: str) -> None:
    pinned = environment.resolve_environment(f"oci:{host}/open/trainer:1.0", f"http://{host}, other.example.org")
    assert pinned == f"oci:{host}/open/trainer@{DIGEST}"
    assert environment.resolve_environment(pinned, "") == pinned, "a pinned reference needs no request"


def test_anonymous_token_is_requested_if_the_registry_needs_one(host: str) -> None:
    assert image_tags.resolve(f"{host}/guarded/trainer:1.0", [f"http://{host}"]) == DIGEST


@pytest.mark.parametrize("repository", ["basic", "private"])
def test_a_private_image_needs_its_registrys_credentials(host, repository, tmp_path, monkeypatch):
    def resolve(auths):
        (tmp_path / "config.json").write_text(json.dumps({"auths": auths}))
        return image_tags.resolve(f"{host}/{repository}/trainer:1.0", [f"http://{host}"])

    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
    assert resolve({host: {"auth": BASIC.split()[1]}}) == DIGEST
    assert resolve({f"https://{host}/v1/": {"username": "me", "password": "s3cret"}}) == DIGEST
    with pytest.raises(NotFound, match="an operator can add credentials"):
        resolve({"other.example.org": {"auth": BASIC.split()[1]}})
    with pytest.raises(NotFound, match="can't read it"):
        resolve({host: {"username": "me", "password": "old"}})
    with pytest.raises(Misconfigured, match="image pull secret"):
        resolve([])


def test_malicious_auth_challenge_is_parsed_quickly(host: str) -> None:
    started = time.process_time()
    with pytest.raises(NotFound):
        image_tags.resolve(f"{host}/hostile/trainer:1.0", [f"http://{host}"])
    assert time.process_time() - started < 2, "parsing the challenge is slow"


def test_slow_registry_does_not_block_a_thread(host: str) -> None:
    with pytest.raises(Unavailable, match="does not answer"):
        image_tags.resolve(f"{host}/slow/trainer:1.0", [f"http://{host}"], seconds=0.5)


def test_missing_tags_and_broken_registries_raise_different_errors(host: str) -> None:
    with pytest.raises(NotFound, match="push it, or name it by digest"):
        image_tags.resolve(f"{host}/open/trainer:2.0", [f"http://{host}"])
    with pytest.raises(Unavailable, match="answered 500"):
        image_tags.resolve(f"{host}/open/trainer:broken", [f"http://{host}"])


def test_image_names_get_the_usual_defaults() -> None:
    assert image_tags._split("python") == ("registry-1.docker.io", "library/python", "latest")
    for hub in ("docker.io", "index.docker.io", "registry-1.docker.io"):
        assert image_tags._split(f"{hub}/python:3") == ("registry-1.docker.io", "library/python", "3")
    assert image_tags._split("org/x:2") == ("registry-1.docker.io", "org/x", "2")
    assert image_tags._split("quay.io/org/x") == ("quay.io", "org/x", "latest")
    assert image_tags._split("localhost:5000/x:2") == ("localhost:5000", "x", "2")
