"""The certificate authorities that a client trusts, and the hosts that need none."""

from __future__ import annotations

import os
import re
import ssl

LOCAL = re.compile(r"(.+\.)?localhost|127(\.\d+){3}|::1")  # the names of this machine


def trusting(authority: str = "") -> ssl.SSLContext:
    """Returns a TLS context that trusts only `authority`, a certificate in PEM.

    By default, it trusts this machine's authorities.

    Where OpenSSL has none, certifi's are added: python.org's Python for macOS comes without any, and Windows downloads
    some of its own only when one of its programs needs them.
    """
    context = ssl.create_default_context(cadata=authority or None)
    if not authority and not _openssl_has_authorities():
        import certifi

        context.load_verify_locations(certifi.where())
    return context


def _openssl_has_authorities() -> bool:
    paths = ssl.get_default_verify_paths()  # a path that doesn't exist is None
    return bool(paths.cafile or (paths.capath and os.listdir(paths.capath)))
