"""An issuer of tokens for tests of authentication."""

from __future__ import annotations

import json
import threading
from http.server import HTTPServer

from joserfc import jwt
from joserfc.jwk import ECKey, KeySet

from harness.servers.http_server import QuietHandler
from polyshare.registry.auth.tokens import AUDIENCE

NOW = 1_700_000_000.0


class LocalIssuer:
    """A local OIDC issuer that counts requests for its keys."""

    def __init__(self, *keys: ECKey) -> None:
        self.keys, self.key_requests = list(keys), 0
        self.answers = threading.Event()
        self.answers.set()
        outer = self

        class Handler(QuietHandler):
            def do_GET(self) -> None:
                outer.answers.wait(30)
                outer.key_requests += self.path == "/keys"
                found = (
                    KeySet(outer.keys).as_dict(private=False)
                    if self.path == "/keys"
                    else {"jwks_uri": outer.url + "/keys"}
                )
                self.send_response(200 if outer.keys else 500)
                self.end_headers()
                self.wfile.write(json.dumps(found).encode())

        self.server = HTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def token(self, key: ECKey, kid: str) -> str:
        claims = {"iss": self.url, "aud": AUDIENCE, "sub": "alice", "exp": NOW + 3600, "orgs": {"acme": "reader"}}
        return str(jwt.encode({"alg": "ES256", "kid": kid}, claims, key))
