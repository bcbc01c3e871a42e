"""Tokens are accepted only from the configured issuer, for this registry, and until they expire."""

from __future__ import annotations

import base64
import hmac
import json
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from joserfc import jws, jwt
from joserfc.jwk import ECKey, RSAKey

from harness.servers.local_issuer import NOW, LocalIssuer
from harness.worlds.http_world import ISSUER, HttpWorld
from harness.worlds.world import ALICE
from polyshare.core.domain.assets import ANONYMOUS, Role
from polyshare.errors import Misconfigured, Unauthenticated, Unavailable
from polyshare.registry.auth.tokens import AUDIENCE, AcceptedIssuer, TokenAuthenticator
from polyshare.registry.web.access.callers import caller_of


@pytest.fixture
def http(tmp_path: Path) -> HttpWorld:
    return HttpWorld(tmp_path)


def check_refused(http: HttpWorld, token: str) -> str:
    """Check that user routes and public routes refuse the token: an invalid token does not count as anonymous."""
    for function, path in (("govern", "/audit"), ("catalogue", "/")):
        reply = http.call(function, "GET", path, token=token)
        assert (reply.status, reply.problem) == (401, "unauthenticated"), reply
        assert reply.headers["www-authenticate"].startswith("Bearer")
        assert token not in reply.detail
    return reply.detail


def unsigned(header: Any, claims: Any, signature: bytes = b"") -> str:
    parts = [json.dumps(header).encode(), json.dumps(claims).encode(), signature]
    return ".".join(base64.urlsafe_b64encode(part).rstrip(b"=").decode() for part in parts)


def hs256(header: Any, claims: Any, secret: bytes) -> str:
    """Sign with a public key as the shared secret, as an attacker could."""
    head = unsigned(header, claims).rpartition(".")[0]
    signature = hmac.new(secret, head.encode(), "sha256").digest()
    return f"{head}.{base64.urlsafe_b64encode(signature).rstrip(b'=').decode()}"


def claims_of(http: HttpWorld) -> dict[str, Any]:
    return {"iss": ISSUER, "aud": AUDIENCE, "sub": "alice", "exp": NOW + 3600, "orgs": {"acme": "admin"}}


def test_valid_token_identifies_the_caller(http: HttpWorld) -> None:
    assert http.call("govern", "GET", "/audit", query={"asset": "acme/x"}).status == 404
    authenticator = http.world.ports.authenticator
    assert authenticator.caller(f"Bearer {http.token()}", NOW) == ALICE
    assert authenticator.caller(f"bearer {http.token(aud=['other', AUDIENCE])}", NOW) == ALICE
    assert authenticator.caller(None, NOW) == ANONYMOUS


def test_missing_token_is_refused_on_protected_routes(http: HttpWorld) -> None:
    for function, method, path in (
        ("register_dataset", "POST", "/"),
        ("register_dataset", "POST", "/inbox"),
        ("register_model", "POST", "/"),
        ("translate", "POST", "/"),
        ("govern", "POST", "/acme%2Fx/revoke"),
        ("complete_job", "POST", "/x/start"),
    ):
        body = {"attempt": 1} if function == "complete_job" else {}
        reply = http.call(function, method, path, body, caller=None)
        assert (reply.status, reply.problem) == (401, "unauthenticated"), (function, reply)


@pytest.mark.parametrize("header", ["", "Bearer", "Bearer ", "Basic YTpi", "token", "Bearer\txyz", "Bearer ü"])
def test_malformed_authorization_header_is_refused(http: HttpWorld, header: str) -> None:
    reply = http.call("catalogue", "GET", caller=None, headers={"authorization": header})
    assert (reply.status, reply.problem) == (401, "unauthenticated")


def test_expired_token_is_refused_even_if_cached(http: HttpWorld) -> None:
    token = http.token(exp=int(NOW) + 10)
    assert http.call("catalogue", "GET", token=token).status == 200
    http.clock.time = NOW + 11
    assert "expired" in check_refused(http, token)
    assert "expired" in check_refused(http, http.token(exp=int(NOW)))


def test_token_not_yet_valid_is_refused(http: HttpWorld) -> None:
    assert "clock" in check_refused(http, http.token(nbf=int(NOW) + 3600))
    assert http.call("catalogue", "GET", token=http.token(nbf=int(NOW) + 30)).status == 200


def test_token_of_another_issuer_or_audience_is_refused(http: HttpWorld) -> None:
    for claims in ({"iss": "https://evil.example.org"}, {"iss": None}, {"aud": "other"}, {"aud": None}, {"aud": []}):
        assert "issuer" in check_refused(http, http.token(**claims))


def test_refusal_names_the_issuer_or_audience_that_the_token_has(http: HttpWorld) -> None:
    assert "https://sts.windows.net/t/" in check_refused(http, http.token(iss="https://sts.windows.net/t/"))
    assert "audience is account, not polyshare" in check_refused(http, http.token(aud="account"))
    assert "no JWT" in check_refused(http, "ya29.opaque")


def test_header_fields_of_the_issuer_are_ignored_unless_they_are_critical(http: HttpWorld) -> None:
    def signed(**fields: Any) -> str:
        head = unsigned({"alg": "ES256", "kid": "first", **fields}, claims_of(http)).rpartition(".")[0]
        signature = jws.JWSRegistry.algorithms["ES256"].sign(head.encode(), http.key)
        return f"{head}.{base64.urlsafe_b64encode(signature).rstrip(b'=').decode()}"

    for fields in ({"pi.atm": "1", "nonce": "n"}, {"x5c": ["A" * 2000] * 3}):
        assert http.call("catalogue", "GET", token=signed(**fields)).status == 200
    check_refused(http, signed(private=1, crit=["private"]))


def test_token_whose_groups_were_left_out_is_refused(http: HttpWorld, tmp_path: Path) -> None:
    """It would have no roles, and so revoke the tokens that its user created."""
    http.use(
        authenticator=TokenAuthenticator(
            AcceptedIssuer(ISSUER, str(tmp_path / "jwks.json"), groups={"ml": {"acme": "admin"}})
        )
    )
    assert "too many" in check_refused(http, http.token(_claim_names={"groups": "src1"}))


def test_forged_token_is_refused(http: HttpWorld) -> None:
    good = http.token()
    header, payload, signature = good.split(".")
    flipped = signature[:-4] + ("AAAA" if signature[-4:] != "AAAA" else "BBBB")
    claims = claims_of(http)
    for token in (
        f"{header}.{payload}.{flipped}",
        f"{header}.{payload}.",
        f"{header}.{payload}",
        f"{header}.{unsigned({}, claims).split('.')[1]}.{signature}",
        http.token(key=ECKey.generate_key("P-256", {"kid": "first"})),
        http.token(key=ECKey.generate_key("P-256"), header={"kid": "second"}),
        unsigned({"alg": "none"}, claims),
        unsigned({"alg": "None", "kid": "first"}, claims),
        unsigned({"alg": "ES256", "kid": "first"}, claims),
        unsigned({"alg": "ES256", "kid": "first", "crit": ["x"]}, claims, b"x" * 64),
        hs256({"alg": "HS256", "kid": "first"}, claims, http.key.as_pem(private=False)),
        jwt.encode({"alg": "RS256", "kid": "first"}, claims, RSAKey.generate_key(2048)),
        jwt.encode({"alg": "ES256", "jwk": {}}, claims, ECKey.generate_key("P-256")),
        "a.b.c",
        "...",
        "." * 1000,
        "A" * 60_000,
        unsigned([], claims),
        unsigned({"alg": 5}, claims),
        unsigned({"alg": ["ES256"]}, claims),
        base64.urlsafe_b64encode(b"[" * 40_000).decode() + ".e30.AAAA",
    ):
        check_refused(http, token)


@pytest.mark.parametrize(
    "claims",
    [
        {"exp": None},
        {"exp": "tomorrow"},
        {"sub": None},
        {"sub": ""},
        {"sub": 5},
        {"sub": "x" * 256},
        {"orgs": {"acme": "owner"}},
        {"orgs": "acme"},
        {"orgs": 5},
        {"orgs": {"acme": None}},
    ],
)
def test_signed_token_with_invalid_claims_is_refused(http: HttpWorld, claims: dict[str, Any]) -> None:
    check_refused(http, http.token(**claims))


def test_token_without_organisations_grants_no_role(http: HttpWorld) -> None:
    caller = http.world.ports.authenticator.caller(f"Bearer {http.token(orgs=None)}", NOW)
    assert (caller.subject, dict(caller.organisations)) == ("alice", {})


def test_token_roles_apply_only_to_their_organisation(http: HttpWorld) -> None:
    token = http.token(orgs={"other": "admin", "acme": "reader"})
    digits = http.world.dataset(name="digits")
    assert http.call("query_status", "GET", f"/{digits.id}", token=token).status == 200
    assert http.call("govern", "POST", f"/{digits.id}/revoke", {"reason": "x"}, token=token).problem == "forbidden"
    assert http.call("govern", "GET", "/audit", token=token, query={"organisation": "acme"}).problem == "forbidden"


def test_missing_key_set_is_an_internal_error(http: HttpWorld, tmp_path: Path) -> None:
    with pytest.raises(Misconfigured, match="POLYSHARE_JWKS_FILE"):
        TokenAuthenticator(AcceptedIssuer(ISSUER, str(tmp_path / "nothing.json"))).caller(f"Bearer {http.token()}", NOW)
    http.use(authenticator=TokenAuthenticator(AcceptedIssuer(ISSUER, str(tmp_path / "nothing.json"))))
    reply = http.call("catalogue", "GET")
    assert (reply.status, reply.problem) == (500, "internal")
    assert "nothing.json" not in reply.body.decode()


def test_issuer_keys_are_cached_and_new_keys_are_fetched() -> None:
    first, second = (ECKey.generate_key("P-256", {"kid": kid}) for kid in ("first", "second"))
    issuer = LocalIssuer(first)
    authenticator = TokenAuthenticator(AcceptedIssuer(issuer.url))
    for _ in range(3):
        assert authenticator.caller(f"Bearer {issuer.token(first, 'first')}", NOW).organisations == {
            "acme": Role.READER
        }
    assert issuer.key_requests == 1
    issuer.keys.append(second)
    assert authenticator.caller(f"Bearer {issuer.token(second, 'second')}", NOW + 20).subject == "alice"
    assert issuer.key_requests == 2


def test_forged_tokens_do_not_flood_the_issuer() -> None:
    key, other = (ECKey.generate_key("P-256", {"kid": "first"}) for _ in range(2))
    issuer = LocalIssuer(key)
    authenticator = TokenAuthenticator(AcceptedIssuer(issuer.url))
    for number in range(50):
        with pytest.raises(Unauthenticated):
            authenticator.caller(f"Bearer {issuer.token(other, 'first')}{number}", NOW + number / 100)
    assert issuer.key_requests <= 2


def test_slow_issuer_holds_up_nobody() -> None:
    key = ECKey.generate_key("P-256", {"kid": "first"})
    slow, other = LocalIssuer(key), LocalIssuer(key)
    authenticator = TokenAuthenticator(AcceptedIssuer(slow.url), AcceptedIssuer(other.url))
    authenticator.caller(f"Bearer {slow.token(key, 'first')}", NOW)
    slow.answers.clear()
    tokens, began = [issuer.token(key, "first") for issuer in (slow, slow, other)], time.monotonic()
    with ThreadPoolExecutor() as threads:
        callers = list(threads.map(lambda token: authenticator.caller(f"Bearer {token}", NOW + 400), tokens))
    assert time.monotonic() - began < 5
    assert {caller.subject for caller in callers} == {"alice"}
    slow.keys.clear()
    slow.answers.set()
    with pytest.raises(Unavailable):  # old keys are not trusted for ever
        authenticator.caller(f"Bearer {slow.token(key, 'first')}", NOW + 4000)


def test_machine_token_loses_the_role_that_its_creator_lost(http: HttpWorld) -> None:
    earlier = http.token(orgs={})
    machine = http.call("govern", "POST", "/tokens", {"name": "ci", "organisation": "acme"}).json["token"]

    def role_after(token: str) -> Role | None:
        assert http.call("catalogue", "GET", "/", token=token).status == 200
        return caller_of(http.world.ports, f"Bearer {machine}", http.clock.now()).role("acme")

    http.clock.time += 10
    assert role_after(earlier) == role_after(http.token(sub="bob", orgs={})) == Role.PUBLISHER
    assert role_after(http.token(orgs={"acme": "admin"})) == Role.PUBLISHER
    assert role_after(http.token(orgs={"acme": "reader"})) == Role.READER
    with pytest.raises(Unauthenticated):
        role_after(http.token(orgs={"other": "admin"}))


def test_inbox_token_has_no_role_and_ends_when_its_creator_cannot_publish(http):
    asked = {"name": "hall", "organisation": "acme", "inbox": "meters/hall/"}
    device = http.call("govern", "POST", "/tokens", asked).json["token"]
    caller = caller_of(http.world.ports, f"Bearer {device}", http.clock.now())
    assert (caller.organisations, caller.uploader.prefix) == ({}, "acme/meters/hall/")
    assert http.call("register_dataset", "POST", "/inbox", {"organisation": "other"}, token=device).status == 403
    assert http.call("govern", "POST", "/tokens", {"name": "more"}, token=device).status == 403
    assert http.call("register_dataset", "POST", "/inbox", {}, token=device).status == 200
    http.clock.time += 10
    http.call("catalogue", "GET", "/", token=http.token(orgs={"acme": "reader"}))
    assert http.call("register_dataset", "POST", "/inbox", {}, token=device).status == 401


@pytest.mark.parametrize("folder", ["", "/", "*", "a/*", "a?", "../b", "a//b", "/a", "a/${aws:x}", "a\n", "a" * 201])
def test_inbox_token_needs_a_plain_folder(http, folder):
    answer = http.call("govern", "POST", "/tokens", {"name": "hall", "organisation": "acme", "inbox": folder})
    assert "is not a folder such as" in answer.json["detail"]


def test_unavailable_issuer_is_reported() -> None:
    issuer = LocalIssuer()
    token = issuer.token(ECKey.generate_key("P-256"), "first")
    with pytest.raises(Unavailable, match=issuer.url):
        TokenAuthenticator(AcceptedIssuer(issuer.url)).caller(f"Bearer {token}", NOW)


def test_roles_come_from_the_groups_of_the_issuer(http: HttpWorld, tmp_path: Path) -> None:
    groups = {"ml": {"acme": "publisher"}, "leads": {"acme": "admin", "lab": "reader"}, "all": {"acme": "reader"}}
    issuer = AcceptedIssuer(ISSUER, str(tmp_path / "jwks.json"), "registry", groups, "teams")

    def roles(**claims: Any) -> dict[str, Role]:
        token = http.token(aud="registry", **claims)
        return dict(TokenAuthenticator(issuer).caller(f"Bearer {token}", NOW).organisations)

    assert roles(teams=["ml", "all", "chess"]) == {"acme": Role.PUBLISHER}
    assert roles(teams=["all", "leads"]) == {"acme": Role.ADMIN, "lab": Role.READER}
    assert roles(teams="ml") == {"acme": Role.PUBLISHER}
    assert roles(groups=["ml"]) == {}, "only the claim that is configured counts"
    assert roles(orgs={"acme": "admin"}) == {}, "the issuer decides about groups, not about roles"
    with pytest.raises(Unauthenticated, match="audience"):
        TokenAuthenticator(issuer).caller(f"Bearer {http.token(teams=['ml'])}", NOW)
