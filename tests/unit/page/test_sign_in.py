"""Sign-in of page and terminal at a small, strict issuer. tests/e2e/test_keycloak.py uses a real one."""

from __future__ import annotations

import json
from base64 import urlsafe_b64encode
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from hashlib import sha256
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl

import pytest

from harness.servers.http_server import QuietHandler, listening
from harness.worlds.http_world import HttpWorld, Reply
from polyshare.client.auth.device_flow import sign_in
from polyshare.errors import Unauthenticated
from polyshare.page.sign_in import codes as links
from polyshare.page.sign_in import sessions

GROUPS = [f"department-{number}" for number in range(500)]


@dataclass
class Issuer:
    """It demands PKCE and the scope openid, and its refresh tokens work once."""

    http: HttpWorld
    url: str = ""
    asked: dict[str, str] = field(default_factory=dict)  # the last request for a sign-in
    granted: int = 0
    allows_offline: bool = True

    def answer(self, path: str, form: Mapping[str, str]) -> dict[str, Any]:
        if path.endswith("openid-configuration"):
            names = "authorization_endpoint", "device_authorization_endpoint", "token_endpoint"
            return {"scopes_supported": ["offline_access"], **{name: f"{self.url}/{name}" for name in names}}
        if path == "/device_authorization_endpoint":
            self.asked = dict(form)
            return {
                "device_code": "right",
                "user_code": "A",
                "verification_uri": "page",
                "expires_in": 9,
                "interval": 0,
            }
        if "refresh_token" in form:
            is_right = form["refresh_token"] == str(self.granted)
        else:
            challenge = urlsafe_b64encode(sha256(form.get("code_verifier", "").encode()).digest()).rstrip(b"=").decode()
            sent = form.get("code") or form["device_code"], challenge
            is_right = sent == ("right", self.asked.get("code_challenge")) and "openid" in self.asked["scope"].split()
        if not is_right:
            return {"error": "invalid_grant"}
        if "offline_access" in self.asked["scope"] and not self.allows_offline:
            return {"error": "not_allowed"}
        self.granted += 1
        token = self.http.token(groups=GROUPS, exp=self.http.clock.now() + 300)
        return {"access_token": token, "refresh_token": str(self.granted), "expires_in": 300}


@pytest.fixture
def issuer(tmp_path: Path) -> Iterator[Issuer]:
    issuer = Issuer(HttpWorld(tmp_path))

    class Handler(QuietHandler):
        def do_POST(self) -> None:
            form = dict(parse_qsl(self.rfile.read(int(self.headers.get("content-length", 0))).decode()))
            answer = issuer.answer(self.path, form)
            self.send_response(400 if "error" in answer else 200)
            self.end_headers()
            self.wfile.write(json.dumps(answer).encode())

        do_GET = do_POST

    with listening(Handler) as issuer.url:
        more = {"oidc_client": "page", "oidc_scope": "groups", "public_url": "https://models.example.org/{function}"}
        issuer.http.use(settings=replace(issuer.http.world.ports.settings, jwt_issuer=issuer.url, **more))
        yield issuer


def visit(issuer: Issuer, path: str, cookie: str = "", method: str = "GET", **query: str) -> Reply:
    headers = {"accept": "text/html", "cookie": cookie}
    return issuer.http.call("page", method, path, caller=None, headers=headers, query=query)


def begin(issuer: Issuer) -> str:
    """The browser's cookie on its way to the issuer."""
    begun = visit(issuer, "/issuer")
    issuer.asked = dict(parse_qsl(begun.headers["location"].partition("?")[2]))
    return begun.headers["set-cookie"].partition(";")[0]


def session(issuer: Issuer) -> str:
    """The cookie of a browser that has signed in."""
    back = visit(issuer, "/signed-in", begin(issuer), state=issuer.asked["state"], code="right")
    assert (back.status, back.headers["location"]) == (303, "/")
    return back.headers["set-cookie"].partition(";")[0]


def test_only_the_browser_that_began_a_sign_in_finishes_it(issuer: Issuer) -> None:
    assert b"/issuer" in visit(issuer, "/").body
    cookie, state = begin(issuer), issuer.asked["state"]
    assert issuer.asked["redirect_uri"] == "https://models.example.org/page/signed-in"
    assert visit(issuer, "/signed-in", state=state, code="right").status == 401
    assert visit(issuer, "/signed-in", cookie, state=state, code="wrong").status == 401
    assert visit(issuer, "/signed-in", cookie, state="other", code="right").status == 401
    assert visit(issuer, "/signed-in", cookie, state=state, error="access_denied").status == 401


def test_member_of_many_groups_has_a_small_cookie_that_ends_with_the_sign_out(issuer: Issuer) -> None:
    cookie = session(issuer)
    assert len(cookie) < 100
    assert b"Sign out (alice)" in visit(issuer, "/", cookie).body
    assert cookie.partition("_")[2] not in str(issuer.http.rows())
    assert visit(issuer, "/sign-out", cookie, "POST").status == 303
    assert visit(issuer, "/", cookie).status == 401


def test_session_lasts_while_the_issuer_renews_its_token(issuer: Issuer) -> None:
    cookie = session(issuer)
    for renewals in (1, 2):
        issuer.http.clock.time += 600
        with ThreadPoolExecutor(4) as pool:
            assert {reply.status for reply in pool.map(lambda _: visit(issuer, "/", cookie), range(4))} == {200}
        assert issuer.granted == 1 + renewals
    issuer.granted, issuer.http.clock.time = 0, issuer.http.clock.time + 600
    assert b"your session has ended" in visit(issuer, "/", cookie).body


def test_links_and_sessions_do_not_stand_for_each_other(issuer: Issuer) -> None:
    ports = issuer.http.world.ports
    code = links.offer(ports, issuer.http.token(), 60)
    for key in (code, sessions.PREFIX + code, sessions.PREFIX + code.rstrip("=")):
        assert visit(issuer, "/", f"polyshare={key}").status == 401
    with pytest.raises(Unauthenticated):
        links.redeem(ports, session(issuer).partition("=")[2])


@pytest.mark.parametrize(("allowed", "scope"), [(True, "openid groups offline_access"), (False, "openid groups")])
def test_terminal_signs_in_with_pkce_and_the_scopes_that_it_can_have(issuer: Issuer, allowed: bool, scope: str) -> None:
    issuer.allows_offline = allowed
    assert sign_in(issuer.url, "cli", "groups", lambda page, code: None)["token"]
    assert issuer.asked["scope"] == scope


def test_links_and_cookies_are_for_the_address_that_a_gateway_names(issuer: Issuer) -> None:
    def through(address: str, path: str) -> Reply:
        headers = {"accept": "text/html", "polyshare-address": address}
        return issuer.http.call("page", "GET", path, caller=None, headers=headers)

    address = "https://models.example.org/page"
    assert {"Secure", "Path=/page"} <= set(through(address, "/issuer").headers["set-cookie"].split("; "))
    for path in ("/", "/missing"):
        assert b'href="/page/static/' in through(address, path).body
    assert through("https://models.example.org//other.example", "/").status == 400
