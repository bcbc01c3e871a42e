"""Downloads from a stand-in for npm's registry, and their two users: anvil and the page's runtime."""

import base64
import hashlib
import os
import tarfile
from collections.abc import Iterator
from dataclasses import replace
from http.server import SimpleHTTPRequestHandler
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest

from harness.servers.http_server import listening
from harness.worlds.http_world import HttpWorld
from harness.worlds.world import ALICE
from polyshare.core.transport.npm import Package
from polyshare.errors import Unavailable
from polyshare.stack.ledger import anvil

TOOL = Package("tool", "@maker/tool", "1.0.0", "sha512-other", {"tool": "bin/tool"}, mode=0o755)
FILE = "/@maker/tool/-/tool-1.0.0.tgz"


@pytest.fixture
def served(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Package]:
    """The registry's only package. Nothing is installed."""
    archive = tmp_path / f"served{FILE}"
    archive.parent.mkdir(parents=True)
    with tarfile.open(archive, "w:gz") as members:
        members.add(__file__, "package/bin/tool")
        members.add(__file__, "package/unused")

    class Handler(SimpleHTTPRequestHandler):
        def __init__(self, *arguments: Any) -> None:
            super().__init__(*arguments, directory=str(tmp_path / "served"))

    monkeypatch.setattr("sys.prefix", str(tmp_path / "prefix"))
    monkeypatch.setattr("site.getuserbase", lambda: str(tmp_path / "user"))
    with listening(Handler) as url:
        monkeypatch.setenv("npm_config_registry", url)
        digest = hashlib.sha512(archive.read_bytes()).digest()
        yield replace(TOOL, integrity=f"sha512-{base64.b64encode(digest).decode()}")


def test_url_follows_the_npm_configuration(tmp_path: Path) -> None:
    settings = tmp_path / "npmrc"
    settings.write_text("fund=false\nregistry = https://npm.example.org/mirror/\n")
    configured = {"npm_config_userconfig": str(settings)}
    assert TOOL.url(configured) == f"https://npm.example.org/mirror{FILE}"
    assert TOOL.url({**configured, "npm_config_registry": "https://example.org"}) == f"https://example.org{FILE}"


def test_url_defaults_to_the_public_registry(tmp_path: Path) -> None:
    found = urlsplit(TOOL.url({"npm_config_userconfig": str(tmp_path / "missing")}))
    assert (found.scheme, found.path) == ("https", FILE)


def test_only_the_named_files_are_installed(served: Package) -> None:
    assert served.find() is None
    (file,) = served.install().iterdir()
    assert file.parent == served.find()
    assert file.read_bytes() == Path(__file__).read_bytes()
    assert os.access(file, os.X_OK)


def test_package_with_wrong_checksum_is_refused(served: Package) -> None:
    with pytest.raises(Unavailable, match="SHA-512"):
        TOOL.install()
    assert TOOL.find() is None


def test_unusable_folder_is_reported(served: Package, tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    with pytest.raises(Unavailable, match="can't install tool in"):
        served.install(prefix=str(tmp_path / "file"))


def test_failed_download_of_anvil_names_the_setting(served: Package) -> None:
    with pytest.raises(Unavailable, match=r"(?s)can't download anvil.*npm_config_registry"):
        anvil.ensure_anvil()
    assert anvil.find_anvil() is None


def test_without_the_runtime_try_says_so_and_other_pages_work(served: Package, tmp_path: Path) -> None:
    http = HttpWorld(tmp_path)
    asset = http.world.dataset({"model.onnx": b"?", "certificate.json": b"{}"}).id
    paths = (f"/assets/{asset}/try", f"/assets/{asset}", "/static/page.js", "/verify")
    replies = [http.call("page", "GET", path, caller=ALICE, headers={"accept": "text/html"}) for path in paths]
    assert {reply.status for reply in replies} == {200}
    page = replies[0].body.decode()
    assert "ONNX Runtime Web is missing" in page
    assert "try.js" not in page
    assert os.environ["npm_config_registry"] not in page  # noqa: SIM112
