"""Caddy, which gives a registry for a team one HTTPS address, with a certificate.

It serves the functions and, by the path of their buckets, the objects. URLs of objects are signed for this address, so
SeaweedFS must get the Host header unchanged, as Caddy passes it on.
"""

from __future__ import annotations

import os
import shutil
import socket
import ssl
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from polyshare.errors import Invalid, Misconfigured
from polyshare.stack.folder.layout import Layout, write_json
from polyshare.stack.seaweedfs.weed import BUCKETS
from polyshare.stack.supervision import listening
from polyshare.stack.supervision.processes import Service, Spawn


@dataclass(frozen=True, slots=True)
class SiteAddress:
    """The host name and port of a registry, and where its certificate comes from.

    `certificate` is acme (a public authority such as Let's Encrypt), internal (an authority of its own), or the paths
    of a certificate and its key, separated by a comma.
    """

    host: str
    port: int = 443
    certificate: str = "acme"

    def __post_init__(self) -> None:
        if "/" in self.host or ":" in self.host or not self.host:
            raise Invalid(f"{self.host!r} is not a host name: write it like models.example.org")
        object.__setattr__(self, "host", self.host.lower())  # as in clients' requests, for which URLs are signed
        if self.certificate not in ("acme", "internal"):
            missing = [path for path in self.certificate.split(",") if not Path(path).is_file()]
            if missing or self.certificate.count(",") != 1:
                raise Invalid(f"{self.certificate!r} is not acme, internal, or CERTIFICATE,KEY: two files that exist")

    @property
    def url(self) -> str:
        return f"https://{self.host}" if self.port == 443 else f"https://{self.host}:{self.port}"


def service(layout: Layout, address: SiteAddress, ports: Mapping[str, int], functions_port: int) -> Service:
    """Caddy as a service. Raises Misconfigured if it is not installed."""
    folder = layout.data / "caddy"
    folder.mkdir(mode=0o700, exist_ok=True)
    write_json(folder / "caddy.json", _configuration(address, ports, functions_port))
    own = layout.data / "bin/caddy"  # with the right to open port 443, see stack/embedded/service.py
    command = [str(own) if own.exists() else find(), "run", "--config", "caddy.json"]

    def start(spawn: Spawn) -> object:
        home = {"XDG_DATA_HOME": str(folder), "XDG_CONFIG_HOME": str(folder), "HOME": str(folder)}
        return spawn(command, {"PATH": os.environ.get("PATH", ""), **home})

    return Service("caddy", start, ready=lambda: _answers(address), folder=folder)  # type: ignore[arg-type]


def authority_path(layout: Layout) -> Path:
    """The certificate of the registry's own authority, which Caddy makes at its first start."""
    return layout.data / "caddy" / "caddy" / "pki" / "authorities" / "local" / "root.crt"


def _configuration(address: SiteAddress, ports: Mapping[str, int], functions_port: int) -> dict[str, object]:
    """Returns Caddy's configuration, in the format of caddyserver.com/docs/json."""

    def proxy(port: int) -> list[dict[str, object]]:
        return [{"handler": "reverse_proxy", "upstreams": [{"dial": f"{listening.HOST}:{port}"}]}]

    # Users choose the types of objects, which share their origin with the page: browsers must run none.
    tame = {
        "handler": "headers",
        "response": {
            "deferred": True,
            "set": {
                "Content-Security-Policy": ["sandbox; default-src 'none'"],
                "X-Content-Type-Options": ["nosniff"],
                "Content-Disposition": ["attachment"],
            },
        },
    }
    objects = [tame, *proxy(ports["weed_s3"])]
    public = [f"/{BUCKETS['blobs']}/*", f"/{BUCKETS['inbox']}/*", f"/{BUCKETS['inbox']}"]  # the last for listings
    tls: dict[str, object] = {}
    if address.certificate == "internal":
        tls = {"automation": {"policies": [{"subjects": [address.host], "issuers": [{"module": "internal"}]}]}}
    elif address.certificate != "acme":
        certificate, key = (str(Path(path).resolve()) for path in address.certificate.split(","))
        tls = {"certificates": {"load_files": [{"certificate": certificate, "key": key}]}}
    server = {
        "listen": [f":{address.port}"],
        "routes": [
            {
                "match": [{"host": [address.host], "path": public}],
                "handle": objects,
                "terminal": True,
            },
            {"match": [{"host": [address.host]}], "handle": proxy(functions_port), "terminal": True},
        ],
    }
    if address.port != 443:  # without port 80, nothing is redirected to HTTPS
        server["automatic_https"] = {"disable_redirects": True}
    return {
        "admin": {"disabled": True},
        "apps": {
            "http": {"servers": {"registry": server}, "https_port": address.port},
            "tls": tls,
            "pki": {"certificate_authorities": {"local": {"install_trust": False}}},
        },
    }


def _answers(address: SiteAddress) -> bool:
    """Whether Caddy has a certificate for the address. This doesn't verify the certificate: the clients do that."""
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    try:
        plain = socket.create_connection((listening.HOST, address.port), timeout=3)
        with plain, context.wrap_socket(plain, server_hostname=address.host):
            return True
    except OSError:
        return False


def find() -> str:
    """The installed Caddy. Raises Misconfigured."""
    beside = Path(sys.executable).with_name("caddy")
    found = str(beside) if os.access(beside, os.X_OK) else shutil.which("caddy")
    if found is None:
        raise Misconfigured("a registry with an address needs Caddy: install it from the system's packages")
    return found
