"""Resolves image tags to digests by asking the registry, for machines without a container engine.

Source: OCI Distribution Specification v1.1 (end-2: HEAD of a manifest, Docker-Content-Digest); tokens as Docker's
registries give them (distribution.github.io: Token Authentication).

oras-py sends its requests with `requests`, so they would bypass `CheckedTransport`, which guards our network.
"""

from __future__ import annotations

import asyncio
import json
import os
import re
from base64 import b64encode
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

import httpx

from polyshare.core.transport import addresses
from polyshare.core.transport.checked import CheckedTransport
from polyshare.core.transport.destinations import Destinations, parse_url
from polyshare.errors import Forbidden, Invalid, Misconfigured, NotFound, Unavailable

_SECONDS = 30.0  # for all requests together: a hostile registry could send a byte now and then for days
_LOOKUP_SECONDS = 5.0
_LONGEST_TOKEN = 64 * 1024  # bytes of the answer
_HUB = "registry-1.docker.io"
_HUB_NAMES = ("docker.io", "index.docker.io", _HUB)
_DIGEST = re.compile(r"sha256:[0-9a-f]{64}")
_MANIFESTS = ", ".join(
    f"application/vnd.{kind}+json"
    for kind in (
        "oci.image.index.v1",
        "oci.image.manifest.v1",
        "docker.distribution.manifest.list.v2",
        "docker.distribution.manifest.v2",
    )
)


def resolve(
    image: str, registries: Iterable[str] = (), *, permitted: Destinations | None = None, seconds: float = _SECONDS
) -> str:
    """The digest of `host/name:tag`, as sha256:… .

    `registries` lists the operator's registries, with http:// for plain HTTP. They and their token servers can have any
    address. Other registries and their token servers need HTTPS and a `permitted` address, by default a public one:
    an image's name must not make us send requests to anything else in our network. Redirects are not followed.

    Raises Invalid for other addresses, NotFound for an image that is missing or not readable, Unavailable if the
    registry does not answer.
    """
    host = _split(image)[0]
    answer = _ask(image, registries, permitted, seconds)
    digest = str(answer.headers.get("Docker-Content-Digest", ""))
    if answer.status_code == 200 and _DIGEST.fullmatch(digest):
        return digest
    if answer.status_code in (401, 403, 404):
        basic = _credentials(host)
        closed = f"the platform's credentials for {host} can't read it" if basic else "is not public"
        advice = "push it, or name it by digest"
        if not basic:
            advice += f"; an operator can add credentials for {host}"
        raise NotFound(f"image {image} does not exist or {closed}: {advice}")
    raise Unavailable(f"registry {host} answered {answer.status_code} for image {image}, without its digest")


def is_missing(image: str, registries: Iterable[str], seconds: float) -> bool:
    """Whether the registry of one of the operator's own images answers that it has none of this name.

    False if it does not answer, or refuses to: nodes can have credentials and routes that this process lacks.
    """
    host = _split(image)[0]
    try:
        return _ask(image, [*registries, host], None, seconds).status_code == httpx.codes.NOT_FOUND
    except Unavailable:
        return False


def check_host(image: str, registries: Iterable[str], permitted: Destinations) -> None:
    """Raises Invalid if a container engine must not pull an image, because its registry is inside our network.

    The engine chooses among the addresses, so all must be permitted. It may have a proxy for names unknown here.
    This does not confine the pull: the engine resolves the name again and follows redirects, and a kubelet's pull is
    not checked. For that, the operator restricts the registries in the engine's configuration, or uses a firewall.
    """
    host = _split(image)[0]
    if host == _HUB or _listed(host, registries):
        return
    with suppress(OSError):
        addresses = asyncio.run(asyncio.wait_for(permitted.look_up(_https(f"https://{host}")), _LOOKUP_SECONDS))
        if not all(map(permitted.permits, addresses)):
            raise _not_public(host)


def _ask(image: str, registries: Iterable[str], permitted: Destinations | None, seconds: float) -> httpx.Response:
    """The registry's answer about an image's manifest."""
    host, name, tag = _split(image)
    base = _listed(host, registries)
    if base is None:
        base, transport = f"https://{host}", _Unlisted(permitted or Destinations("public", addresses.resolve))
    else:
        transport = None
    url, basic = f"{base}/v2/{name}/manifests/{tag}", _credentials(host)
    try:
        return asyncio.run(asyncio.wait_for(_head(url, basic, transport), seconds))
    except (httpx.HTTPError, httpx.InvalidURL, UnicodeError, OSError) as error:
        problem = str(error) or type(error).__name__
        raise Unavailable(f"registry {host} does not answer for image {image}: {problem}") from error


class _Unlisted(CheckedTransport):
    """For a registry that the operator has not listed, and for its token server. Requests raise Invalid."""

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        url = _https(str(request.url))
        try:
            return await super().handle_async_request(request)
        except Forbidden as error:
            raise _not_public(url.netloc.decode()) from error


def _https(text: str) -> httpx.URL:
    """Raises Invalid for anything but a valid HTTPS URL."""
    with suppress(Invalid):
        url = parse_url(text)
        if url.scheme == "https":
            return url
    raise _not_public(repr(text[:200]))


def _not_public(place: str) -> Invalid:
    return Invalid(f"{place} is not a public registry: an operator can allow it with POLYSHARE_REGISTRIES")


def _listed(host: str, registries: Iterable[str]) -> str | None:
    """The base URL of a registry, if the operator lists it."""
    for entry in registries:
        scheme, _, named = entry.strip().rpartition("://")
        if named == host:
            return f"{scheme or 'https'}://{host}"
    return None


def _split(image: str) -> tuple[str, str, str]:
    """Host, repository and tag, with the usual defaults of container engines."""
    first, slash, rest = image.partition("/")
    if not slash or not ("." in first or ":" in first or first == "localhost"):
        first, rest = _HUB, image
    name, _, tag = rest.partition(":")
    if first in _HUB_NAMES:
        first, name = _HUB, name if "/" in name else f"library/{name}"
    return first, name, tag or "latest"


def _credentials(host: str) -> str | None:
    """The Basic header for a registry, from config.json in DOCKER_CONFIG: the form of an image pull secret."""
    if "DOCKER_CONFIG" not in os.environ:
        return None
    path = Path(os.environ["DOCKER_CONFIG"], "config.json")
    try:
        for address, entry in json.loads(path.read_bytes()).get("auths", {}).items():
            named = address.rpartition("://")[2].partition("/")[0]
            if (_HUB if named in _HUB_NAMES else named) == host and (entry.get("auth") or entry.get("username")):
                pair = entry.get("auth") or b64encode(f"{entry['username']}:{entry['password']}".encode()).decode()
                return f"Basic {pair.strip()}"
    except (OSError, ValueError, KeyError, AttributeError) as error:  # its message could quote a password
        raise Misconfigured(f"{path} is no readable Docker configuration: check the image pull secret") from error
    return None


async def _head(url: str, basic: str | None, transport: CheckedTransport | None) -> httpx.Response:
    """The answer to a HEAD request, authenticated if the registry needs that. The caller limits its time."""
    async with httpx.AsyncClient(transport=transport, timeout=None, follow_redirects=False) as client:  # noqa: S113
        answer = await client.head(url, headers={"Accept": _MANIFESTS})
        if answer.status_code == 401:
            challenge = answer.headers.get("WWW-Authenticate", "")
            if authorization := await _authorization(client, challenge, basic):
                answer = await client.head(url, headers={"Accept": _MANIFESTS, "Authorization": authorization})
        return answer


async def _authorization(client: httpx.AsyncClient, challenge: str, basic: str | None) -> str | None:
    """The credentials themselves, or a token from the registry's token server; None if neither can be had."""
    scheme, _, rest = challenge.partition(" ")
    fields = dict(re.findall(r'\b(\w+)="([^"]*)"', rest))  # without \b, it takes quadratic time
    if scheme.lower() != "bearer" or "realm" not in fields:
        return basic
    params = {key: fields[key] for key in ("service", "scope") if key in fields}
    headers = {"Accept-Encoding": "identity", **({"Authorization": basic} if basic else {})}
    data = b""
    async with client.stream("GET", fields["realm"], params=params, headers=headers) as answer:
        async for chunk in answer.aiter_raw():
            data += chunk
            if len(data) > _LONGEST_TOKEN:
                return None
    try:
        document = json.loads(data)
        token = document.get("token") or document.get("access_token")
    except (ValueError, AttributeError, RecursionError):
        return None
    return f"Bearer {token}" if answer.is_success and isinstance(token, str) and token.isascii() else None
