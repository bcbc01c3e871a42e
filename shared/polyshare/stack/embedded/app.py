"""The ASGI application of the embedded stack: all functions in one process, each at /<name>, and the OIDC issuer."""

from __future__ import annotations

import os
import signal
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from types import FrameType
from urllib.parse import urlsplit

from starlette.applications import Starlette
from starlette.middleware import Middleware
from starlette.middleware.trustedhost import TrustedHostMiddleware
from starlette.responses import RedirectResponse
from starlette.routing import BaseRoute, Match, Mount, Route
from starlette.types import Scope

from polyshare.errors import Unavailable
from polyshare.registry.bootstrap import begin_ending, build
from polyshare.registry.operations import keep_environments_from
from polyshare.registry.settings import Settings
from polyshare.registry.web import FUNCTIONS, application
from polyshare.stack.embedded.issuer import issuer_routes
from polyshare.stack.embedded.relay import relay_routes
from polyshare.stack.folder.keyring import Keyring
from polyshare.stack.folder.layout import Layout
from polyshare.stack.seaweedfs.inbox_keys import InboxKeys, inbox_credentials, limit_keys
from polyshare.stack.seaweedfs.webhook import notification_routes
from polyshare.stack.supervision.listening import HOST


def create() -> Starlette:
    """The ASGI application that `uvicorn --factory` runs; its settings come from the environment."""

    _announce_the_end()
    settings = Settings.read(os.environ)
    layout = Layout(Path(settings.data))
    settings = replace(settings, metrics_token_file=str(Keyring(layout).path("metrics_token")))
    apps = {name: application(name) for name in FUNCTIONS}
    ports = build(settings, partial(inbox_credentials, Path(settings.data), settings))
    keep_keys = InboxKeys(layout, settings.bucket_inbox).keep
    ports = replace(ports, keep_inbox_keys=keep_keys, limit_inbox_keys=partial(limit_keys, layout, settings))
    for app in apps.values():
        app.state.ports = ports
    with suppress(Unavailable):  # the next start tries again
        keep_environments_from(ports, layout.environments)
    routes: list[BaseRoute] = [_Named(f"/{name}", app=app) for name, app in apps.items()]
    routes += issuer_routes(layout)
    routes += notification_routes(settings)
    routes += relay_routes()
    routes.append(Route("/", lambda request: RedirectResponse("page/")))
    # Its clients expect it at the root. It is last, so that it hides no other route.
    routes.append(Mount("", app=apps["mlaas"]))
    hosts = Middleware(TrustedHostMiddleware, allowed_hosts=_hosts(settings), www_redirect=False)
    return Starlette(routes=routes, middleware=[hosts])


def _announce_the_end() -> None:
    """End the waiting requests on SIGTERM. This wraps uvicorn's handler, which is set before `create` runs."""
    stop = signal.getsignal(signal.SIGTERM)
    if not callable(stop):
        return

    def end(number: int, frame: FrameType | None) -> None:
        begin_ending()
        stop(number, frame)

    signal.signal(signal.SIGTERM, end)


def _hosts(settings: Settings) -> list[str]:
    """The accepted Host headers. Others are rejected, which prevents DNS rebinding."""
    named = [urlsplit(url).hostname or "" for url in (settings.functions_url, settings.public_url)]
    named += settings.hosts.split(",")
    return [HOST, "localhost", "*.localhost", *(name.strip() for name in named if name.strip())]


class _Named(Mount):
    """A mount that also matches its path without a trailing slash.

    Function URLs have no trailing slash, and event senders treat Starlette's redirect as a failure.
    """

    def matches(self, scope: Scope) -> tuple[Match, Scope]:
        if scope["path"] != self.path:
            return super().matches(scope)
        path = scope["path"] + "/"
        match, child = super().matches({**scope, "path": path})
        return match, {**child, "path": path}
