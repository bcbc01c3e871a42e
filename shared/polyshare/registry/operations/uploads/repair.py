"""Repair: assets with a damaged blob get the blob of a new asset that has the same file."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.registry.catalogue.locks import lock_asset
from polyshare.registry.catalogue.stages import add_stage
from polyshare.registry.catalogue.tables import assets, files
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.journal.changes import Repaired
from polyshare.registry.operations.uploads.blobs import is_of_pack, parts_key
from polyshare.registry.operations.uploads.damage import IS_MARKED, LABEL, unmark
from polyshare.registry.ports import Bucket

_new = files.alias("new")
_SAME_FILE = sa.and_(*(files.c[name] == _new.c[name] for name in ("digest", "size", "parts_root")))
_TWINS = (  # built once: each registration runs it
    sa.select(files.c.key, _new.c.key)
    .select_from(_new.join(files, _SAME_FILE))
    .where(_new.c.asset == sa.bindparam("asset"), files.c.key != _new.c.key, IS_MARKED)
    .where(files.c.key >= sa.bindparam("first_key"), files.c.key < sa.bindparam("after_keys"))
)


def repair_with(ports: Ports, asset: str, organisation: str) -> None:
    """Replace the organisation's blobs that are marked as damaged by the equal ones of a newly registered asset."""
    values = {"asset": asset, "first_key": f"{organisation}/", "after_keys": f"{organisation}0"}  # as in `blobs.below`
    with ports.catalogue.reading() as connection:
        twins = connection.execute(_TWINS, values).all()
    replacements = {damaged: intact for damaged, intact in twins if is_of_pack(damaged) == is_of_pack(intact)}
    for damaged, intact in replacements.items():
        if _replace(ports, asset, damaged, intact):
            ports.store().delete(Bucket.BLOBS, [damaged, parts_key(damaged)])


def _replace(ports: Ports, donor: str, damaged: str, intact: str) -> bool:
    """Returns False, without a change, if the donor's blob was erased or marked meanwhile."""
    with ports.catalogue.transaction() as connection:
        row = lock_asset(connection, donor)
        is_marked = connection.scalar(sa.select(files.c.key).where(files.c.key == intact, IS_MARKED).limit(1))
        if row is None or row.erased is not None or is_marked:
            return False
        referrers = sa.select(files.c.asset, LABEL).join(assets, assets.c.id == files.c.asset)
        repaired = referrers.where(files.c.key == damaged, assets.c.erased.is_(None)).order_by(files.c.asset)
        change = Repaired(at=ports.clock.now(), damaged=damaged, intact=intact)
        unmark(connection, damaged)
        for asset, label in connection.execute(repaired).all():
            referrer = lock_asset(connection, asset)
            assert referrer is not None
            journal.record(connection, ports, referrer, change)
            add_stage(connection, asset, "repaired", change.at, label)
    return True
