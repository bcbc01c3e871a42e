"""Prevents the inbox's S3 keys, which all publishers of an organisation can get, from reading private datasets.

The uploads stay in the inbox, because a folder's next version needs them. Instead, an organisation with a private
source (a folder or a single file in the inbox) gets keys that read only its other sources.
"""

from __future__ import annotations

from functools import partial

import sqlalchemy as sa

from polyshare.core.domain.assets import State, Visibility
from polyshare.core.domain.limits import show_seconds
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.tables import assets, inbox_drops
from polyshare.registry.context import Ports

_DATASETS = (
    sa.select(inbox_drops.c.prefix, *assets.c["organisation", "visibility", "state", "erased"])
    .join(assets, assets.c.id == inbox_drops.c.asset)
    .where(assets.c.state != State.FAILED)
)
_WITH_PRIVATE = _DATASETS.with_only_columns(assets.c.organisation).where(assets.c.visibility == Visibility.PRIVATE)


def readable_sources(ports: Ports) -> dict[str, list[str]]:
    """For each organisation that has a private source: its other sources.

    A source is private from a private version until the next registered version that is neither private nor erased.
    """
    with ports.catalogue.reading() as connection:
        oldest_first = _DATASETS.where(assets.c.organisation.in_(_WITH_PRIVATE.correlate(None)))
        datasets = connection.execute(oldest_first.order_by(assets.c.created)).all()
    is_private: dict[str, dict[str, bool]] = {}  # by organisation and source
    for dataset in datasets:
        sources = is_private.setdefault(dataset.organisation, {})
        if dataset.visibility == Visibility.PRIVATE:
            sources[dataset.prefix] = True
        elif dataset.state == State.REGISTERED and dataset.erased is None:
            sources[dataset.prefix] = False
    return {
        organisation: sorted(source for source in sources if not sources[source])
        for organisation, sources in is_private.items()
        if any(sources.values())
    }


def limit_inbox_keys(ports: Ports) -> bool:
    """Apply `readable_sources` to the existing keys. Returns False if the store keeps none. Raises Unavailable."""
    return ports.limit_inbox_keys(partial(readable_sources, ports))


def follow_visibility(ports: Ports, asset: Asset) -> list[str]:
    """Call this after a change of visibility. Returns a warning about the keys that the registry can't change."""
    with ports.catalogue.reading() as connection:
        source = connection.scalar(sa.select(inbox_drops.c.prefix).where(inbox_drops.c.asset == asset.id).limit(1))
    if source is None:
        return []
    is_applied = limit_inbox_keys(ports)
    if is_applied or asset.visibility != Visibility.PRIVATE:
        return []
    settings = ports.settings
    if settings.inbox_role and not (settings.inbox_url or settings.store_url):
        lifetime = show_seconds(settings.inbox_seconds)
        return [f"existing inbox keys can read {source} until they expire, in at most {lifetime}"]
    return [f"only the operator can change access to this inbox: have reading {source} denied, or delete it there"]
