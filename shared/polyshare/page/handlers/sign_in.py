"""Signing in and out, and invitations."""

from __future__ import annotations

from polyshare.core import api
from polyshare.errors import Unauthenticated
from polyshare.page.answers import Page, Redirect
from polyshare.page.sign_in import codes, oidc, sessions
from polyshare.page.visitors import COOKIE, SIGN_IN_COOKIE, cookie
from polyshare.registry.operations.governance.people import note_invitation
from polyshare.registry.web.access.callers import caller_of
from polyshare.registry.web.query import Query
from polyshare.registry.web.route import Answer, Call


class LinkQuery(Query, frozen=True):
    code: str = ""


class SignedInQuery(Query, frozen=True):
    """The parameters with which an OIDC issuer sends a browser back."""

    code: str | None = None
    state: str = ""
    iss: str = ""
    session_state: str = ""
    error: str = ""
    error_description: str = "sign in again"


def offer_link(call: Call[api.AskSignInCode]) -> Answer:
    """A code that signs a browser in once, with the token of this request."""
    if not call.authorization.startswith("Bearer "):
        raise Unauthenticated("this needs a token: run polyshare login")
    token = call.authorization.removeprefix("Bearer ")
    seconds = codes.BROWSER_SECONDS
    if call.body.invitation:
        token = call.body.token or token
        seconds = codes.INVITATION_SECONDS
        invited = caller_of(call.ports, f"Bearer {token}", call.ports.clock.now())
        note_invitation(call.ports, call.caller, invited, "invite")
    return Answer(200, api.SignInCode(codes.offer(call.ports, token, seconds)))


def invitation(call: Call) -> Answer:
    """What a client pins when it joins this registry."""
    return Answer(200, codes.invitation(call.ports))


def join(call: Call[api.SignInCode]) -> Answer:
    """The token of an invitation, once."""
    token = codes.redeem(call.ports, call.body.code)
    user = caller_of(call.ports, f"Bearer {token}", call.ports.clock.now())
    note_invitation(call.ports, user, user, "join")
    return Answer(200, api.Joined(token, next(iter(user.organisations), None)))


def use_link(call: Call[None, LinkQuery]) -> Answer:
    """Ask whether to sign in with a one-time link: it may be from somebody else, who wants what is then registered."""
    code = call.query.code
    try:
        token = codes.redeem(call.ports, code, keep=True)
    except Unauthenticated:
        if call.caller.subject:  # the browser's Back button leads to the used link
            return Answer(303, Redirect("/"))
        raise
    user = caller_of(call.ports, f"Bearer {token}", call.ports.clock.now())
    values = {"user": user.subject, "organisations": ", ".join(user.organisations), "code": code}
    return Answer(200, Page("sign-in.html", values))


def begin_session(call: Call[dict[str, str]]) -> Answer:
    """Sign in with a one-time link."""
    token = codes.redeem(call.ports, call.body.get("code", ""))
    return Answer(303, Redirect("/", session=sessions.begin(call.ports, {"access_token": token})))


def issuer(call: Call) -> Answer:
    """Sign in with the registry's issuer."""
    if not call.ports.settings.oidc_client:
        raise Unauthenticated("this registry's page has no sign-in of its own")
    address, secret = oidc.begin(call.ports.settings)
    return Answer(303, Redirect(address, secret=secret))


def signed_in(call: Call[None, SignedInQuery]) -> Answer:
    """The way back from the issuer."""
    query = call.query
    if query.code is None:
        raise Unauthenticated(f"the issuer refused this sign-in: {query.error_description}")
    secret = cookie(call.headers, SIGN_IN_COOKIE)
    grant = oidc.finish(call.ports.settings, secret, query.state, query.code)
    return Answer(303, Redirect("/", session=sessions.begin(call.ports, grant), secret=""))


def sign_out(call: Call) -> Answer:
    """End the session."""
    sessions.end(call.ports, cookie(call.headers, COOKIE))
    return Answer(303, Redirect("/", session=""))
