"""The CLI's profile for an embedded stack: its URL, a user token, and the trust root of its ledger."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from polyshare.client.profile import Profile, profile_path, save_profile
from polyshare.core.domain.job import PERSONAL_USER
from polyshare.errors import Misconfigured
from polyshare.stack.embedded.issuer import issue
from polyshare.stack.folder.keyring import Keyring
from polyshare.stack.folder.layout import Layout, read_json
from polyshare.stack.supervision.listening import HOST

USER, ORGANISATION, ROLE = PERSONAL_USER, "local", "admin"
_SECONDS = 90 * 86_400.0  # lifetime of a token; each `up` creates a new one
_INVITER_SECONDS = 600.0


def make_profile(
    layout: Layout, user: str = USER, organisations: dict[str, str] | None = None, seconds: float = _SECONDS
) -> dict[str, Any]:
    """A profile with a new token from this stack's issuer. Raises Misconfigured if there is no stack in the folder."""
    settings, key = _settings_and_key(layout)
    chosen = organisations or {ORGANISATION: ROLE}
    return {
        "url": settings.get("public_url") or settings["functions_url"],
        "token": issue(key, settings["jwt_issuer"], user, chosen, seconds),
        "organisation": next(iter(chosen)),
        "ledger": {"rpc": settings["ledger_public_rpc"], **settings["trust_root"]},
        "data": str(layout.data),
        "authority": Path(settings["authority_file"]).read_text() if settings.get("authority_file") else "",
    }


def inviter_token(layout: Layout) -> str:
    """A token without roles that names the operator: the user of the current profile, if that is for this stack."""
    settings, key = _settings_and_key(layout)
    known = read_json(profile_path(os.environ))
    is_logged_in = isinstance(known, dict) and known.get("data") == str(layout.data)
    user = Profile(known["url"], token=known.get("token", "")).user if is_logged_in else None
    return issue(key, settings["jwt_issuer"], user or USER, {}, _INVITER_SECONDS)


def _settings_and_key(layout: Layout) -> tuple[dict[str, Any], dict[str, str]]:
    settings, key = read_json(layout.settings), read_json(Keyring(layout).path("issuer.jwk"))
    if settings is None or key is None:
        raise Misconfigured(
            f"there is no stack in {layout.data}: start one with polyshare up, or set its folder with --data"
        )
    return settings, key


def save_as_current(profile: dict[str, Any]) -> Path | None:
    """Save `profile` as the CLI's profile, and return its path.

    If the CLI uses a remote registry, save nothing and return None.
    """
    path = profile_path(os.environ)
    known = read_json(path)
    is_other = isinstance(known, dict) and known.get("data") != profile["data"]
    if is_other and urlsplit(str(known.get("url", ""))).hostname not in (HOST, "localhost", None):
        return None
    save_profile(path, keep_signers(profile, known))
    return path


def keep_signers(profile: dict[str, Any], known: Any) -> dict[str, Any]:
    """Returns `profile` with the trusted signers of the earlier profile `known`, if both are for the same ledger."""
    ledger = known.get("ledger") if isinstance(known, dict) else None
    if isinstance(ledger, dict) and ledger.get("signers") and ledger.get("registry") == profile["ledger"]["registry"]:
        return {**profile, "ledger": {**profile["ledger"], "signers": ledger["signers"]}}
    return profile
