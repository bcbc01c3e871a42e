"""The client trusts the machine's authorities, and certifi's on a machine without any."""

import ssl

import certifi
import pytest

from polyshare.core.transport.tls import trusting

AUTHORITY = ssl.DER_cert_to_PEM_cert(ssl.create_default_context(cafile=certifi.where()).get_ca_certs(True)[0])


@pytest.fixture(autouse=True)
def without_authorities(tmp_path, monkeypatch):
    """Like python.org's Python for macOS."""
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "cert.pem"))
    monkeypatch.setenv("SSL_CERT_DIR", str(tmp_path))


def test_a_machine_without_authorities_gets_those_of_certifi():
    assert ssl.create_default_context().get_ca_certs() == []
    assert trusting().get_ca_certs() == ssl.create_default_context(cafile=certifi.where()).get_ca_certs()


def test_the_authorities_of_a_machine_get_no_others(tmp_path):
    (tmp_path / "cert.pem").write_text(AUTHORITY)
    assert len(trusting().get_ca_certs()) == 1


def test_the_authority_of_a_registry_gets_no_others():
    assert len(trusting(AUTHORITY).get_ca_certs()) == 1
