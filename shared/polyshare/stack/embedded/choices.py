"""The settings that an operator can choose for the embedded stack, such as an own database or store."""

from __future__ import annotations

from polyshare.errors import Misconfigured
from polyshare.stack.folder.layout import Layout, read_json

OWN_STORES = ("s3_endpoint", "store_url")
OWN = ("database", *OWN_STORES)  # the settings that replace the embedded database or store with the operator's own
_SETTINGS_OF = {
    "database": ("database",),
    "s3_endpoint": ("s3_", "bucket_"),
    "store_url": ("store_",),
}  # for each name in OWN, the prefixes of its settings
CHOICES = (  # the settings that the stack reads from POLYSHARE_* variables
    *OWN,
    "database_pool",
    "store_key_file",
    "s3_public_endpoint",
    "s3_region",
    "s3_access_key_file",
    "s3_secret_key_file",
    "bucket_blobs",
    "bucket_journal",
    "bucket_inbox",
    "inbox_role",
    "sts_endpoint",
    "hosts",
    "webhook_destinations",
    "registries",
    "sweep_seconds",
    "hung_seconds",
    "url_seconds",
    "job_seconds",
    "job_limits",
    "job_maxima",
    "organisation_maxima",
    "quota",
    "organisation_quotas",
    "request_limit",
    "waiting_limit",
    "failed_sign_in_limit",
    "client_address_header",
    "oidc_issuer",
    "oidc_client",
    "oidc_scope",
    "oidc_audience",
    "oidc_groups",
    "oidc_groups_claim",
)


def check_embedded_database(layout: Layout) -> None:
    """Raises Misconfigured if the registry has its database elsewhere."""
    if "database" in own_parts(layout):
        raise Misconfigured("this works only with the embedded database: see docs/server.md")


def has_own_store(layout: Layout) -> bool:
    return not own_parts(layout).keys().isdisjoint(OWN_STORES)


def check_same_store(layout: Layout, store_url: str) -> None:
    """Raises Misconfigured if an existing registry would start without its files in a cloud, or on an empty cloud."""
    earlier = own_parts(layout).get("store_url", "")
    if not layout.settings.exists() or earlier.partition("?")[0] == store_url.partition("?")[0]:
        return
    remedy = f"set POLYSHARE_STORE_URL={earlier}" if earlier else "unset POLYSHARE_STORE_URL"
    raise Misconfigured(
        f"the registry in {layout.data} has its files in another store: {remedy}. To move the files, back the"
        " registry up and restore it (docs/stores.md)"
    )


def own_parts(layout: Layout) -> dict[str, str]:
    """The settings of the operator's own database and store at the last start."""
    settings = read_json(layout.settings) or {}
    prefixes = tuple(prefix for part in settings.get("own", ()) for prefix in _SETTINGS_OF[part])
    return {name: settings[name] for name in CHOICES if name in settings and name.startswith(prefixes)}


def check_database_file(layout: Layout) -> None:
    """Raises Misconfigured if an existing stack has no embedded database."""
    if layout.database.exists():
        return
    if "database" in own_parts(layout):
        raise Misconfigured(f"the registry in {layout.data} has its own database: set POLYSHARE_DATABASE")
    raise Misconfigured(
        f"the database {layout.database} is missing: restore it with polyshare rebuild --data {layout.data}"
    )
