"""One-time links, which sign a browser in with the token of a command-line user, or invite a colleague.

The code in the link is the key that encrypts the token, and the database stores only the code's hash. So neither the
database nor a used link reveals the token.
"""

from __future__ import annotations

import base64
from hashlib import sha256
from pathlib import Path

import sqlalchemy as sa

from polyshare.core.api import Invitation, Issuer
from polyshare.core.transport import oidc
from polyshare.errors import Unauthenticated
from polyshare.page.sign_in import sessions
from polyshare.registry.catalogue.tables import sign_ins
from polyshare.registry.context import Ports

BROWSER_SECONDS, INVITATION_SECONDS = 120.0, 7 * 86_400.0


def offer(ports: Ports, token: str, seconds: float) -> str:
    """The code for a link that signs in with this token once, within `seconds`."""
    # Imported on first use, so that functions start faster.
    from cryptography.fernet import Fernet

    code = base64.urlsafe_b64encode(ports.random.bytes(32))
    values = {
        "code": sha256(code).digest(),
        "token": Fernet(code).encrypt(token.encode()),
        "expires": ports.clock.now() + seconds,
    }
    with ports.catalogue.transaction() as connection:
        connection.execute(sign_ins.insert().values(**values))
    return code.decode()


def invitation(ports: Ports) -> Invitation:
    """Return the data that a client saves when it joins: the certificate authority, the trust root and the issuer.

    The invitation link contains a digest of these data, so the client need not trust the connection yet.
    """
    settings = ports.settings
    authority = Path(settings.authority_file).read_text() if settings.authority_file else ""
    scope = oidc.scope(settings.oidc_scope)
    issuer = Issuer(settings.people_issuer, settings.oidc_client, scope) if settings.oidc_client else None
    return Invitation(authority, {"rpc": settings.ledger_public_rpc, **settings.trust_root}, issuer)


def redeem(ports: Ports, code: str, *, keep: bool = False) -> str:
    """Return the token of a link, and invalidate the link unless `keep` is set.

    Raises Unauthenticated if the link was used or has expired.
    """
    from cryptography.fernet import Fernet

    if code.startswith(sessions.PREFIX):
        raise Unauthenticated("this is not the code of a link")
    mine, columns = sign_ins.c.code == sha256(code.encode()).digest(), (sign_ins.c.token, sign_ins.c.expires)
    query = sa.select(*columns).where(mine) if keep else sign_ins.delete().where(mine).returning(*columns)
    with ports.catalogue.transaction() as connection:
        found = connection.execute(query).first()
    if found is None or found.expires < ports.clock.now():
        raise Unauthenticated(
            "this link was already used or has expired: ask for a new one (polyshare web, or polyshare invite)"
        )
    return Fernet(code.encode()).decrypt(found.token).decode()
