"""The name of an image doesn't reach the operator's network.

Every name and address here leads to the test's own server on 127.0.0.1, so a broken check reaches nothing else.
"""

import ssl
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from harness.servers.http_server import running
from harness.worlds.world import World
from polyshare.core.transport.destinations import Destinations
from polyshare.errors import Invalid, Unavailable
from polyshare.runner.sandbox import image_tags
from polyshare.runner.sandbox.isolation import container

DIGEST = "sha256:" + "ab" * 32


class Handler(BaseHTTPRequestHandler):
    def do_HEAD(self):
        self.server.requests.append(self.headers["host"] + self.path)
        status, headers = self.server.answer
        if "authorization" in self.headers:
            status, headers = 200, {"Docker-Content-Digest": DIGEST}
        self.send_response_only(status)
        for header in headers.items():
            self.send_header(*header)
        self.end_headers()

    def do_GET(self):
        self.server.requests.append(self.headers["host"] + self.path)
        self.send_response_only(200)
        self.end_headers()
        self.wfile.write(b'{"token": "anonymous"}')


class Server(ThreadingHTTPServer):
    """A registry with a certificate for `localhost`."""

    def __init__(self, certificate):
        super().__init__(("127.0.0.1", 0), Handler)
        self.host, self.connections, self.requests = f"localhost:{self.server_port}", 0, []
        self.answer = 200, {"Docker-Content-Digest": DIGEST}
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(certificate)

    def get_request(self):
        connection, address = super().get_request()
        self.connections += 1
        return self.tls.wrap_socket(connection, server_side=True), address

    def ask_for_token(self, realm):
        self.answer = 401, {"WWW-Authenticate": f'Bearer realm="{realm}"'}


def certificate_with_key():
    key, now = ec.generate_private_key(ec.SECP256R1()), datetime.now(UTC)
    name = x509.Name.from_rfc4514_string("CN=localhost")
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, now - timedelta(1), now + timedelta(1))
    builder = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName("localhost")]), critical=False)
    pem = serialization.Encoding.PEM
    secret = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    return builder.sign(key, hashes.SHA256()).public_bytes(pem) + secret


@pytest.fixture
def server(tmp_path, monkeypatch):
    (tmp_path / "server.pem").write_bytes(certificate_with_key())
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "server.pem"))
    monkeypatch.setenv("no_proxy", "*")
    server = Server(tmp_path / "server.pem")
    with running(server):
        yield server


def resolve(server, setting, lookups=None):
    """The hosts of `setting` stand for public ones."""

    def resolver(host):
        if lookups is not None:
            lookups.append(host)
        return ["127.0.0.1"]

    return image_tags.resolve(f"{server.host}/trainer:1", permitted=Destinations(setting, resolver))


def test_an_internal_registry_gets_no_connection_unless_it_is_listed(server):
    with pytest.raises(Invalid, match="POLYSHARE_REGISTRIES"):
        resolve(server, "public")
    with pytest.raises(Invalid, match="POLYSHARE_REGISTRIES"):
        image_tags.resolve(f"127.0.0.1:{server.server_port}/trainer:1", [server.host])
    assert server.connections == 0
    assert image_tags.resolve(f"{server.host}/trainer:1", [server.host]) == DIGEST


def test_each_request_has_one_lookup_and_keeps_its_name(server):
    lookups = []
    server.ask_for_token(f"https://{server.host}/token")
    assert resolve(server, "127.0.0.1", lookups) == DIGEST
    assert lookups == ["localhost"] * 3
    assert [request.partition("/")[0] for request in server.requests] == [server.host] * 3


@pytest.mark.parametrize("realm", ["https://127.0.0.1:{}/token", "http://localhost:{}/token", "https://[x", "/token"])
def test_a_token_server_is_checked_like_its_registry(server, realm):
    server.ask_for_token(realm.format(server.server_port))
    with pytest.raises((Invalid, Unavailable)):
        resolve(server, "public,localhost")
    assert server.connections == 1


def test_a_redirect_is_not_followed(server):
    server.answer = 307, {"Location": f"https://{server.host}/elsewhere"}
    with pytest.raises(Unavailable, match="answered 307"):
        resolve(server, "localhost")
    assert server.connections == 1


@pytest.fixture
def no_engine(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    container._probe.cache_clear()
    yield
    container._probe.cache_clear()


@pytest.mark.usefixtures("no_engine")
def test_an_engine_gets_no_image_of_an_internal_registry_unless_it_is_listed(server):
    def train(registries):
        world = World(settings={"registries": registries})
        world.hosts["localhost"] = ["127.0.0.1"]
        return world.model(world.dataset().id, image=f"oci:{server.host}/trainer@{DIGEST}")

    with pytest.raises(Invalid, match="POLYSHARE_REGISTRIES"):
        train("")
    assert train(f"other.test, {server.host}").id
