"""The composition root: builds the ports from settings, each on first use.

An adapter that only some requests need is also imported on first use, so that functions start faster.
"""

from __future__ import annotations

import os
import sys
import threading
from collections.abc import Callable
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from typing import TYPE_CHECKING

from polyshare.core.advice.installing import install_extra
from polyshare.core.api import InboxCredentials
from polyshare.core.disk.folder_cache import FolderCache
from polyshare.core.disk.private_files import read_secret
from polyshare.core.domain.assets import Uploader
from polyshare.core.domain.store_url import StoreUrl
from polyshare.core.events import BrokerBus, HttpBus
from polyshare.core.telemetry import logs
from polyshare.core.telemetry.opentelemetry import Telemetry
from polyshare.errors import Invalid, Misconfigured
from polyshare.registry.auth.request_counter import RequestCounter
from polyshare.registry.auth.tokens import AcceptedIssuer, TokenAuthenticator
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.catalogue.relay import Pacer, Relay
from polyshare.registry.context import Ports
from polyshare.registry.ports import Bucket, Bus, Inbox, Ledger, Store
from polyshare.registry.settings import Settings
from polyshare.registry.store.disk import free_bytes, remote_free_bytes

if TYPE_CHECKING:
    from polyshare.core.domain.job import Runner
    from polyshare.registry.store.keys import RoleCredentials, StaticCredentials
    from polyshare.registry.store.probe import Service

InboxKeys = Callable[[str, Uploader | None, str], InboxCredentials]  # issues the key of an uploader or a principal

_ending = threading.Event()


@cache
def ports() -> Ports:
    """The ports of this process, configured by its environment."""
    if not logs.is_configured():  # as under the functions-framework command, which runs no code of ours at its start
        logs.configure(as_json=not sys.stdout.isatty())
    return build(Settings.read(os.environ))


def begin_ending() -> None:
    """Tell running operations that this process is shutting down."""
    _ending.set()


def is_ending() -> bool:
    return _ending.is_set()


def close() -> None:
    """Close the ports of this process, if they were built."""
    if ports.cache_info().currsize:
        ports().close()


def build(settings: Settings, inbox_keys: InboxKeys | None = None) -> Ports:
    """Build the ports from the settings. Raises Misconfigured.

    `inbox_keys` issues access keys for the inbox. The embedded stack passes it, because it runs the store itself.
    """
    relay, telemetry = Relay(), Telemetry(os.environ)
    store = cache(lambda: _store(settings))
    catalogue = SqlCatalogue(settings.database, pool=settings.database_pool)

    def close() -> None:
        relay.close()
        telemetry.close()
        catalogue.close()

    built = Ports(
        settings=settings,
        authenticator=TokenAuthenticator(*_issuers(settings)),
        catalogue=catalogue,
        bus=_bus(settings),
        store=store,
        inbox=cache(lambda: _inbox(settings, store)),
        runner=cache(lambda: _runner(settings)),
        ledger=cache(lambda: _ledger(settings)),
        inbox_credentials=partial(_inbox_credentials, settings, inbox_keys),
        gather=Pacer().gather,  # pauses between batches of ledger writes, so that the next batch can fill
        free_bytes=lambda: _free_bytes(settings),
        count_request=RequestCounter().count,
        telemetry=telemetry,
        ending=is_ending,
        close=close,
    )
    if settings.background:
        built = replace(built, wake=relay.wake, detach=_detach)
    if settings.s3_public_endpoint:  # it is for users; jobs need URLs that are signed for the store's internal address
        job_store = cache(lambda: _store(replace(settings, s3_public_endpoint="")))
        built = replace(built, job_store=job_store)
        if not settings.inbox_url:
            built = replace(built, job_inbox=lambda: _inbox(settings, job_store))
    relay.ports = built
    return built


def _detach(work: Callable[[], None]) -> None:
    threading.Thread(target=work, daemon=True).start()


def _free_bytes(settings: Settings) -> int | None:
    if settings.s3_folder:
        cached = FolderCache.of_runner(Path(settings.runner_spool)).size() if settings.runner_spool else 0
        return free_bytes(settings.s3_folder) + cached  # the runner evicts its cache as the disk fills
    return remote_free_bytes(settings.s3_sync_url) if settings.s3_sync_url else None


def _issuers(settings: Settings) -> list[AcceptedIssuer]:
    """Return the issuers whose tokens are accepted: the registry's own, and the OIDC issuer if one is configured."""
    own = AcceptedIssuer(settings.jwt_issuer, settings.jwks_file, is_embedded=bool(settings.data))
    people = replace(
        AcceptedIssuer(settings.oidc_issuer) if settings.oidc_issuer else own,
        audience=settings.oidc_audience,
        groups=settings.oidc_groups,
        groups_claim=settings.oidc_groups_claim,
    )
    return [own, people] if settings.oidc_issuer else [people]


def _bus(settings: Settings) -> Bus:
    def token() -> str:
        return read_secret(settings.event_token_file, "event_token_file")

    if settings.broker_url:
        return BrokerBus(settings.broker_url, token)
    # Without background work, a user's request waits for the delivery.
    return HttpBus(settings.functions_url, token, timeout=60.0 if settings.background else 10.0)


def _store(settings: Settings) -> Store:
    from polyshare.registry.store.probe import as_store

    return as_store(open_store(settings))


def open_store(settings: Settings) -> Service:
    """Return the adapter for the configured object store: S3, Azure or Google Cloud."""
    if settings.store_url:
        key = read_secret(settings.store_key_file, "store_key_file") if settings.store_key_file else None
        return open_cloud_store(settings, key)
    from polyshare.registry.store.s3 import S3Store

    return S3Store(
        endpoint=settings.s3_endpoint,
        public_endpoint=settings.s3_public_endpoint or None,
        folder=settings.s3_folder,
        sync_url=settings.s3_sync_url,
        region=settings.s3_region,
        keys=_keys(settings),
        buckets=bucket_names(settings),
    )


def open_cloud_store(settings: Settings, key: str | None) -> Service:
    """Return the adapter for Azure or Google Cloud. Raises Misconfigured.

    Without a `key`, the cloud's SDK finds this process's identity.
    """
    url = StoreUrl.parse(settings.store_url)
    try:
        if url.cloud == "azure":
            from polyshare.registry.store.azure import AzureStore

            return AzureStore(url, bucket_names(settings), key)
        from polyshare.registry.store.google import GoogleStore

        return GoogleStore(url, bucket_names(settings), key)
    except ImportError as error:
        raise Misconfigured(f"the store {settings.store_url} needs its SDK: {install_extra(url.cloud)}") from error


def bucket_names(settings: Settings) -> dict[Bucket, str]:
    return {bucket: settings.bucket_name(bucket) for bucket in Bucket}


def check_store(settings: Settings) -> str:
    """Probe the store, and return a sentence that says whether the store or the registry checks uploads.

    Raises Misconfigured if the store lacks a required feature, or Unavailable.
    """
    from polyshare.registry.store.probe import probe_store

    return probe_store(open_store(replace(settings, s3_public_endpoint="")))


def _keys(settings: Settings) -> StaticCredentials | RoleCredentials:
    from polyshare.registry.store.keys import SESSION_SECONDS, RoleCredentials, StaticCredentials

    if settings.s3_access_key_file or settings.s3_secret_key_file:
        return StaticCredentials(
            read_secret(settings.s3_access_key_file, "s3_access_key_file"),
            read_secret(settings.s3_secret_key_file, "s3_secret_key_file"),
        )
    if settings.url_seconds > SESSION_SECONDS:
        raise Misconfigured(
            f"POLYSHARE_URL_SECONDS is {settings.url_seconds}, but the limit is {SESSION_SECONDS} without"
            " POLYSHARE_S3_ACCESS_KEY_FILE: URLs signed by a role expire with its session"
        )
    return RoleCredentials(settings.s3_region)


def _inbox(settings: Settings, store: Callable[[], Store]) -> Inbox:
    from polyshare.registry.store.inbox import CloudInbox, StoreInbox

    return CloudInbox(settings.inbox_url) if settings.inbox_url else StoreInbox(store())


def _runner(settings: Settings) -> Runner:
    if settings.runner == "argo":
        from polyshare.core.transport.kubernetes import KubernetesApi
        from polyshare.runner.jobs import ArgoRunner

        access = (settings.runner_api, settings.runner_token_file, settings.runner_ca_file, settings.runner_namespace)
        api = KubernetesApi.of_service_account(*access)
        return ArgoRunner(api, settings.gpu_types, settings.runner_volumes, settings.runner_instance)
    if settings.runner == "local":
        from polyshare.runner.jobs import LocalRunner

        return LocalRunner(Path(settings.runner_spool))
    raise Misconfigured(f"POLYSHARE_RUNNER is {settings.runner!r}: set it to local or argo")


def _ledger(settings: Settings) -> Ledger:
    from polyshare.registry.ledger.writer import ChainLedger

    return ChainLedger.from_settings(settings)


def _inbox_credentials(
    settings: Settings,
    store_keys: InboxKeys | None,
    organisation: str,
    uploader: Uploader | None,
    readable: list[str] | None,
    principal: str,
) -> InboxCredentials:
    if settings.inbox_url or settings.store_url:
        inbox = settings.inbox_url or settings.bucket_name(Bucket.INBOX)
        raise Invalid(  # a caller doesn't see the message of Misconfigured
            f"the inbox {inbox} has no keys of its own: ask the registry's operator for access to {organisation}/ in "
            "its cloud (docs/clouds.md#the-inbox)"
        )
    if settings.inbox_role:
        from polyshare.registry.store.inbox_session import inbox_session

        return inbox_session(settings, _keys(settings), organisation, uploader, readable)
    if store_keys is None:
        raise Misconfigured("inbox credentials need a role: set POLYSHARE_INBOX_ROLE (docs/deploy.md)")
    return store_keys(organisation, uploader, principal)
