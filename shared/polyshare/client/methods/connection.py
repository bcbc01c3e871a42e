"""The profile and connections that all methods use."""

from __future__ import annotations

import ssl
from dataclasses import replace
from types import TracebackType
from typing import Self

from polyshare.client.endpoint import Endpoint
from polyshare.client.files.cache import Cache
from polyshare.client.profile import Profile
from polyshare.transport.connections import Connections


class Connection:
    def __init__(
        self, profile: Profile | None = None, *, url: str | None = None, token: str = "", cache: bool = False
    ) -> None:
        """Pass a profile, or a URL template and a token. The default is the saved profile.

        A token replaces the profile's user. With `cache`, `fetch` keeps files in your cache folder, and downloads them
        only once. It still asks the registry whether you can read the asset, and whether it is revoked.
        """
        self.profile = profile or (Profile(url, token) if url else Profile.read())
        if token and token.strip() != self.profile.token:
            self.profile = replace(self.profile, token=token, organisation=None, renewal={}, path=None)
        authority = self.profile.authority or None
        self._connections = Connections(
            https_only=self.profile.url.startswith("https://"),
            tls=lambda: ssl.create_default_context(cadata=authority),
        )
        self._endpoint = Endpoint(self.profile, self._connections)
        self._successor: Profile | None = None
        self._cache = Cache.of_user() if cache else None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        self.close()

    def close(self) -> None:
        self._connections.close()
