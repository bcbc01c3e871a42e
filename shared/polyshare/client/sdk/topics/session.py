"""The base class of all topics of `Client`. It has the constructor, and the connection that the topics share."""

from __future__ import annotations

from dataclasses import replace
from types import TracebackType
from typing import TYPE_CHECKING, Self, TypeVar, cast

from polyshare.client.calls.cache import Cache
from polyshare.client.calls.connection import Connection
from polyshare.client.calls.endpoint import segment
from polyshare.client.profile import Profile

if TYPE_CHECKING:
    from polyshare.client import Client

_T = TypeVar("_T")


class Session:
    def __init__(
        self, profile: Profile | None = None, *, url: str | None = None, token: str = "", cache: bool = False
    ) -> None:
        """Pass a profile, or a URL template and a token. The default is the saved profile.

        A token replaces the profile's user. With `cache`, `fetch` keeps files in your cache folder, and downloads them
        only once. It still asks the registry whether you can read the asset, and whether it is revoked.
        """
        profile = profile or (Profile(url, token) if url else Profile.read())
        if token and token.strip() != profile.token:
            profile = replace(profile, token=token, organisation=None, renewal={}, path=None)
        self._connection = Connection(profile, Cache.of_user() if cache else None)
        self._endpoint = self._connection.endpoint

    @property
    def profile(self) -> Profile:
        return self._connection.profile

    @profile.setter
    def profile(self, profile: Profile) -> None:
        self._connection.profile = profile

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        self.close()

    def close(self) -> None:
        self._endpoint.connections.close()

    @property
    def _client(self) -> Client:
        """The whole client, for the few methods that call another topic."""
        return cast("Client", self)

    def _govern(self, ref: str, action: str, kind: type[_T], body: object) -> _T:
        return self._endpoint.call("POST", "govern", f"{segment(ref)}/{action}", kind, body)
