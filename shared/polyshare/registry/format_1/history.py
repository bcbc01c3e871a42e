"""Copies the old catalogue's rows that no journal has: the audit log, stages, log tails, and unregistered assets."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core.domain.assets import State, Visibility
from polyshare.registry.catalogue.stages import forget_details
from polyshare.registry.catalogue.tables import assets, audit, jobs, stages, uploads
from polyshare.registry.context import Ports
from polyshare.registry.format_1.convert import current_environment
from polyshare.registry.format_1.former import Former, Row
from polyshare.registry.operations.registration import reserve


def copy_history(former: Former, ports: Ports) -> None:
    """Complete a catalogue that was just rebuilt."""
    now = ports.clock.now()
    with ports.catalogue.transaction() as connection:
        connection.execute(stages.delete())
        for table in (audit, stages):
            for page in former.pages(table.name):  # without their numbers, which PostgreSQL's sequences would repeat
                connection.execute(table.insert(), [{name: row[name] for name in row.keys() - {"row"}} for row in page])
        was_set = assets.c.id.in_(sa.select(audit.c.asset).where(audit.c.action == "visibility"))
        connection.execute(assets.update().where(was_set).values(is_visibility_set=True))
        migrated = sa.select(assets.c.id, sa.literal("migrated"), sa.literal(now))
        connection.execute(stages.insert().from_select(["asset", "stage", "at"], migrated))
        for page in former.pages("jobs"):
            for row in page:
                mine = jobs.update().where(jobs.c.asset == row["asset"])
                connection.execute(mine.values(log_tail=row["log_tail"], created=row["created"]))
        for row in former.rows("assets", record=None):
            _copy_unregistered(connection, former, row)
        forget_details(connection, sa.select(assets.c.id).where(assets.c.erased.is_not(None)))


def _copy_unregistered(connection: sa.Connection, former: Former, row: Row) -> None:
    """Copy an asset that has no record.

    A reserved id stays reserved. An unfinished upload fails; if it came from the inbox, `sweep` finds its folder again.
    """
    if row["state"] == State.UPLOADING:
        details = (row["request"] or {}).get("asked")
        ingests = former.rows("jobs", asset=row["id"], action="ingest")
        if ingests and row["name"] is None:  # of a reserved id
            listed = ingests[0]["inbox"]
            details = {"size_bytes": sum(file["size"] for file in listed)}
            if "hash" in listed[0]:
                details["hash"] = listed[0]["hash"]
        if details is None:
            advice = "its inbox folder is read again, under a new id" if ingests else "upload it again"
            row |= {"state": State.FAILED, "reason": f"the registry was upgraded during the upload: {advice}"}
            row["visibility"] = Visibility.PRIVATE  # only its owner could see the upload
        else:
            if "image" in details:
                details["image"] = current_environment(details["image"])
            row["request"] = {"schema": reserve.SCHEMA, "details": details}
            upload = {"id": row["id"], "organisation": row["organisation"], "files": [], "reused": {}}
            connection.execute(uploads.insert().values(expires=row["created"] + reserve.SECONDS, **upload))
    connection.execute(assets.insert().values(**row))
