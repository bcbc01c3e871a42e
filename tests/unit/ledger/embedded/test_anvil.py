import http.server
import threading
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from polyshare.errors import Unavailable
from polyshare.ledger.embedded import anvil

FILE = f"/@foundry-rs/anvil-linux-amd64/-/anvil-linux-amd64-{anvil.VERSION}.tgz"


def url(environ: dict[str, str]) -> str:
    return anvil.package_url("anvil-linux-amd64", environ)


def test_anvil_package_url_follows_the_npm_configuration(tmp_path: Path) -> None:
    settings = tmp_path / "npmrc"
    settings.write_text("fund=false\nregistry = https://npm.example.org/mirror/\n")
    configured = {"npm_config_userconfig": str(settings)}
    assert url(configured) == f"https://npm.example.org/mirror{FILE}"
    assert url({**configured, "npm_config_registry": "https://other.example.org"}) == f"https://other.example.org{FILE}"


def test_anvil_package_url_defaults_to_the_public_registry(tmp_path: Path) -> None:
    found = urlsplit(url({"npm_config_userconfig": str(tmp_path / "missing")}))
    assert (found.scheme, found.path) == ("https", FILE)


def test_package_with_wrong_checksum_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "served/@foundry-rs/anvil-linux-amd64/-").mkdir(parents=True)
    (tmp_path / f"served{FILE}").write_bytes(b"another program")

    class Handler(http.server.SimpleHTTPRequestHandler):
        def __init__(self, *arguments: object) -> None:
            super().__init__(*arguments, directory=str(tmp_path / "served"))  # type: ignore[arg-type]

        def log_message(self, *_: object) -> None:
            pass

    monkeypatch.setattr("sys.prefix", str(tmp_path / "prefix"))
    monkeypatch.setattr("site.getuserbase", lambda: str(tmp_path / "user"))
    monkeypatch.setattr("platform.machine", lambda: "x86_64")
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        monkeypatch.setenv("npm_config_registry", f"http://127.0.0.1:{server.server_port}")
        with pytest.raises(Unavailable, match="SHA-512"):
            anvil.ensure_anvil()
        server.shutdown()
    assert anvil.find_anvil() is None
