"""Imports that the Hugging Face Hub refuses. The real huggingface_hub gets the Hub's answers from a local server."""

from __future__ import annotations

import json
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler

import pytest
from huggingface_hub import HfFileSystem, constants

from harness.servers.http_server import listening
from polyshare.client.integrations.origins import local
from polyshare.core.disk.progress import Silent
from polyshare.errors import Forbidden, NotFound, PolyshareError, Unauthenticated, Unavailable

COMMIT, TOKEN = "c" * 40, "hf_reader"
GATED = 401, {"X-Error-Code": "GatedRepo", "X-Error-Message": "Access to this model is restricted."}
REFUSALS = {  # by a part of the path, for requests without TOKEN
    "/gated/resolve/": GATED,
    "/large/xet-read-token/": GATED,
    "/large/resolve/": GATED,  # without hf_xet
    "/pending/resolve/": (403, {"X-Error-Code": "GatedRepo", "X-Error-Message": "Your request awaits a review."}),
    "/private": (401, {"X-Error-Code": "RepoNotFound"}),
    "/disabled": (403, {"X-Error-Message": "Access to this resource is disabled."}),
    "/revision/typo": (404, {"X-Error-Code": "RevisionNotFound"}),
    "/expired": (401, {"X-Error-Message": "Invalid credentials in Authorization header"}),
    "/scoped": (403, {"X-Error-Message": "The token lacks a permission."}),
    "/down": (503, {}),
}


class Hub(BaseHTTPRequestHandler):
    """Each repository has one file. That of `large` is in Xet storage."""

    def do_GET(self) -> None:
        path = self.path.partition("?")[0]
        refusals = [refusal for part, refusal in REFUSALS.items() if part in path]
        if refusals and self.headers.get("Authorization") != f"Bearer {TOKEN}":
            self.answer(*refusals[0], b"")
        elif "/resolve/" in path:
            self.answer(200, {}, b"weights")
        elif "/tree/" in path:
            xet = {"xetHash": "e" * 64} if "/large/" in path else {}
            file = {"type": "file", "path": "model.bin", "size": 7, "oid": COMMIT, **xet}
            self.answer(200, {}, json.dumps([file]).encode())
        else:
            self.answer(200, {}, json.dumps({"id": "acme/any", "sha": COMMIT}).encode())

    def answer(self, status: int, headers: dict[str, str], body: bytes) -> None:
        self.send_response(status)
        for name, value in {**headers, "Content-Length": str(len(body))}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)


@pytest.fixture(autouse=True)
def endpoint(monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    with listening(Hub) as url:
        # The library reads HF_ENDPOINT when it is imported.
        monkeypatch.setattr(constants, "ENDPOINT", url)
        monkeypatch.setattr(constants, "HUGGINGFACE_CO_URL_TEMPLATE", url + "/{repo_id}/resolve/{revision}/{filename}")
        monkeypatch.setattr(constants, "HF_HUB_DISABLE_XET", False)
        monkeypatch.setenv("HF_TOKEN", "hf_stranger")
        HfFileSystem.clear_instance_cache()
        yield url
    HfFileSystem.clear_instance_cache()


def download(url: str) -> bytes:
    with local(url, Silent()) as origin:
        return (origin.path / "model.bin").read_bytes()


@pytest.mark.parametrize(
    ("url", "error", "advice"),
    [
        ("hf://acme/gated", Forbidden, r"accept its terms at http://\S+/acme/gated, then set HF_TOKEN"),
        ("hf://datasets/acme/gated@main/model.bin", Forbidden, r"terms at http://\S+/datasets/acme/gated, "),
        ("hf://acme/large", Forbidden, "accept its terms"),
        ("hf://acme/pending", Forbidden, "is gated.*awaits a review"),
        ("hf://acme/private", NotFound, "does not exist or is private.*HF_TOKEN"),
        ("hf://acme/disabled", Forbidden, "is disabled on the Hub"),
        ("hf://acme/open@typo", NotFound, "the revision of .* does not exist"),
        ("hf://acme/expired", Unauthenticated, "needs a valid token.*HF_TOKEN"),
        ("hf://acme/scoped", Forbidden, "permissions of your token"),
        ("hf://buckets/acme/scoped", Forbidden, "permissions of your token"),
        ("hf://acme/down", Unavailable, "503"),
    ],
)
def test_only_a_failure_of_the_hub_is_temporary(url: str, error: type[PolyshareError], advice: str) -> None:
    with pytest.raises(error, match=advice):
        download(url)


@pytest.mark.parametrize("url", ["hf://acme/gated", "hf://acme/private"])
def test_a_token_helps_in_the_same_process(url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises((Forbidden, NotFound)):
        download(url)
    monkeypatch.setenv("HF_TOKEN", TOKEN)
    assert download(url) == b"weights"


@pytest.mark.parametrize(("name", "problem"), [("gated", "is gated"), ("private", "is denied")])
def test_a_download_link_of_the_hub_is_refused_permanently(endpoint: str, name: str, problem: str) -> None:
    with pytest.raises(Forbidden, match=f"{problem}.*hf://ORG/NAME/FILE"):
        download(f"{endpoint}/acme/{name}/resolve/main/model.bin#sha256={'0' * 64}")
