"""The methods that create tokens, keys and links."""

from __future__ import annotations

import secrets
from urllib.parse import urlencode

from polyshare.client.calls.endpoint import segment
from polyshare.client.sdk.topics.session import Session
from polyshare.core import api
from polyshare.core.transport.addresses import function_url


class Credentials(Session):
    """Tokens, keys and links are secrets: anyone who has one can use it."""

    def inbox_credentials(self, organisation: str | None = None) -> api.InboxCredentials:
        """Get an S3 key to upload datasets to the organisation's inbox."""
        body = api.AskInboxCredentials(organisation=organisation or self.profile.organisation)
        return self._endpoint.call("POST", "register_dataset", "/inbox", api.InboxCredentials, body)

    def web_link(self) -> str:
        """A link that opens the registry's page once, signed in as this client, within two minutes."""
        code = self._endpoint.call("POST", "page", "/sign-in", api.SignInCode).code
        page = function_url(self.profile.url, "page").rstrip("/")
        # Browsers send the cookies of 127.0.0.1 to every port there, also to servers of other users.
        page = page.replace("//127.0.0.1:", f"//{secrets.token_hex(8)}.localhost:")
        return f"{page}/sign-in?{urlencode({'code': code})}"

    def issuer(self) -> api.Issuer | None:
        """The registry's OpenID Connect issuer, if it has one."""
        return self._endpoint.call("GET", "page", "/invitation", api.Invitation).issuer

    def invitation(self, url: str | None = None, *, token: str | None = None) -> str:
        """A link for `polyshare join` that gives somebody a token, once and within a week.

        Args:
            url: The registry's address for the invited person. Default: the address that this client uses.
            token: The invited person's token. Default: this client's own.
        """
        body = api.AskSignInCode(invitation=True, token=token)
        code = self._endpoint.call("POST", "page", "/sign-in", api.SignInCode, body).code
        pinned = self._endpoint.call("GET", "page", "/invitation", api.Invitation)
        return f"{function_url(url or self.profile.url, 'page').rstrip('/')}/#{code}.{pinned.digest}"

    def create_token(
        self,
        name: str,
        *,
        role: str = "publisher",
        organisation: str | None = None,
        seconds: float = 90 * 86_400,
        inbox: str | None = None,
        for_organisation: bool = False,
    ) -> api.MachineToken:
        """Create a token for a machine, such as a CI job. Only this answer contains the secret.

        Raises Conflict if the name is in use, and Forbidden if you lack the role or use a machine's token yourself.

        Args:
            name: The token's name in its organisation.
            role: `reader`, `publisher` or `admin`.
            seconds: Its lifetime, up to 366 days.
            inbox: A folder of the inbox, such as `meters/hall-7`. The token then only gets a key to upload there.
            for_organisation: Keep the token valid when you leave. Only admins can create such a token.
        """
        body = {"name": name, "role": role, "organisation": organisation, "seconds": seconds, "inbox": inbox}
        body["for_organisation"] = for_organisation
        return self._endpoint.call("POST", "govern", "/tokens", api.MachineToken, body)

    def tokens(self, organisation: str | None = None) -> api.MachineTokens:
        """The valid tokens of an organisation: all for its admins, for others their own."""
        query = {"organisation": organisation}
        return self._endpoint.call("GET", "govern", "/tokens", api.MachineTokens, query=query)

    def revoke_token(self, name: str, organisation: str | None = None) -> api.MachineTokens:
        """Revoke a token at once, and return the others. Raises NotFound unless `tokens` lists it.

        Args:
            name: The token's name.
        """
        query = {"organisation": organisation}
        return self._endpoint.call("POST", "govern", f"/tokens{segment(name)}/revoke", api.MachineTokens, query=query)

    def people(self, organisation: str | None = None) -> api.People:
        """The people of an organisation, with their roles. Raises Forbidden unless you are its admin."""
        return self._endpoint.call("GET", "govern", "/people", api.People, query={"organisation": organisation})

    def set_role(self, person: str, role: str, *, organisation: str | None = None, force: bool = False) -> api.People:
        """Lower or remove a person at once, with all their logins, tokens, invitations and inbox keys.

        Raises NotFound unless `people` lists the person, and Conflict for the organisation's only admin.

        Args:
            person: The person's name, as `people` lists it.
            role: `reader`, `auditor`, `publisher` or `admin`; `none` removes the person.
            force: Accept a person whose login the registry has not seen yet.
        """
        body = {"person": person, "role": role, "organisation": organisation, "force": force}
        return self._endpoint.call("POST", "govern", "/people", api.People, body)
