"""The embedded stack's OIDC issuer: signs tokens for users and publishes its public key."""

from __future__ import annotations

import json
import time
import uuid
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from polyshare.core.domain.assets import MEMBER_ROLES, check_name
from polyshare.errors import Invalid
from polyshare.registry.web import AUDIENCE
from polyshare.stack.folder.layout import Layout, read_json

if TYPE_CHECKING:
    from starlette.routing import Route

ALGORITHM = "ES256"


def issue(key: Mapping[str, str], issuer: str, subject: str, organisations: Mapping[str, str], seconds: float) -> str:
    """A JWT for `subject` with a role in each organisation, valid for `seconds`. Raises Invalid."""
    from joserfc import jwt
    from joserfc.jwk import ECKey

    if not 1 <= len(subject) <= 255:
        raise Invalid("a user name must have 1 to 255 characters")
    for organisation, role in organisations.items():
        check_name(organisation, "organisation")
        if role.lower() not in MEMBER_ROLES:
            raise Invalid(f"unknown role {role!r}; roles: {', '.join(MEMBER_ROLES)}")
    now = time.time()  # with its fraction, because the order of logins decides which one limits the other
    claims = {
        "iss": issuer,
        "sub": subject,
        "aud": AUDIENCE,
        "iat": now,
        "exp": int(now + seconds),
        "jti": uuid.uuid4().hex,
        "orgs": dict(organisations),
    }
    token: str = jwt.encode({"alg": ALGORITHM, "kid": key["kid"]}, claims, ECKey.import_key(dict(key)))
    return token


def issuer_url(functions_url: str) -> str:
    return functions_url.removesuffix("/{function}") + "/issuer"


def issuer_routes(layout: Layout) -> list[Route]:
    """Routes for OIDC clients: the discovery document and the public keys."""
    from starlette.requests import Request
    from starlette.responses import JSONResponse
    from starlette.routing import Route

    async def configuration(request: Request) -> JSONResponse:
        settings: dict[str, Any] = read_json(layout.settings) or {}
        issuer = settings.get("jwt_issuer", "")
        document = {
            "issuer": issuer,
            "jwks_uri": f"{issuer}/jwks.json",
            "id_token_signing_alg_values_supported": [ALGORITHM],
            "response_types_supported": ["token"],
            "subject_types_supported": ["public"],
        }
        return JSONResponse(document)

    async def keys(request: Request) -> JSONResponse:
        return JSONResponse(json.loads(layout.jwks.read_bytes()))

    return [
        Route("/issuer/.well-known/openid-configuration", configuration),
        Route("/issuer/jwks.json", keys),
    ]
