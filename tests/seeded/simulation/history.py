"""One history: generated from its seed, played to its end, and checked."""

from __future__ import annotations

import gc
import logging
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import dataclass

from harness.worlds.catalogue_copies import restorable_state
from tests.seeded.simulation.actors import ClientRecords, actors
from tests.seeded.simulation.cluster import UPLOAD_SECONDS, Cluster
from tests.seeded.simulation.invariants import Checked, pending_work

LONGEST = 3600.0  # simulated seconds after the last fault within which all work must be done
_TOO_MANY_TURNS = 400_000
_GOVERNED = ("revoked", "revocation_reason", "visibility", "access", "grants", "aliases", "attestations")


@dataclass(frozen=True, slots=True)
class Outcome:
    """The result of a history; it has no problems if all invariants hold."""

    seed: int
    problems: list[str]
    trace: list[str]
    assets: int
    turns: int
    was_lost: int


def play(
    seed: int,
    *,
    bug: Callable[[Cluster], AbstractContextManager[None]] | None = None,
    log: Callable[[str], None] | None = None,
) -> Outcome:
    """Play the history of a seed, with `bug` planted if given. `log` receives each trace line immediately."""
    lines: list[str] = []

    def trace(line: str) -> None:
        lines.append(line)
        if log is not None:
            log(line)

    cluster = Cluster(seed, trace=trace)
    client_records = ClientRecords()
    with _without_logs(), bug(cluster) if bug is not None else nullcontext():
        gc.disable()  # a tenth of the time, and little is left to collect
        try:
            problems = _play(cluster, client_records, with_rebuild=seed % 4 == 0 or bug is not None)
        finally:
            cluster.scheduler.stop()
            gc.enable()
    return Outcome(seed, problems, lines, len(client_records.assets), cluster.scheduler.turns, cluster.database.epoch)


@contextmanager
def _without_logs() -> Iterator[None]:
    """The injected faults would fill the log. Later tests in this process need it again."""
    logging.disable(logging.ERROR)
    try:
        yield
    finally:
        logging.disable(logging.NOTSET)


def _play(cluster: Cluster, client_records: ClientRecords, *, with_rebuild: bool) -> list[str]:
    scheduler, random = cluster.scheduler, cluster.random
    cluster.start()
    busy = [scheduler.spawn(f"actor {number}", work) for number, work in enumerate(actors(cluster, client_records))]
    if random.random() < 0.2:
        delay = random.random() * 60
        busy.append(scheduler.spawn("loss", lambda: (scheduler.sleep(delay), cluster.lose_database())))
    elif random.random() < cluster.dump_chance:
        busy.append(scheduler.spawn("restore", cluster.restore_dump))
    scheduler.run(lambda: all(task.done for task in busy) or scheduler.turns > _TOO_MANY_TURNS)
    for task in busy:
        if task.error is not None:
            raise task.error
    quiet_at = cluster.clock.now() + random.choice((0.0, 10.0, 40.0))  # faults continue, for the jobs that follow
    pause = scheduler.spawn("pause", lambda: scheduler.sleep(quiet_at - cluster.clock.now()))
    scheduler.run(lambda: pause.done)
    cluster.trace("no more faults")
    cluster.end_faults()
    deadline = cluster.clock.now() + UPLOAD_SECONDS + LONGEST
    left: list[str] = ["not looked yet"]

    def watch() -> None:
        scheduler.sleep(70.0)
        while left and cluster.clock.now() < deadline:
            with cluster.database.held(), cluster.database.catalogue.reading() as connection:
                left[:] = pending_work(connection)
            if left:
                scheduler.sleep(30.0)

    watching = scheduler.spawn("watch", watch)
    scheduler.run(lambda: watching.done or scheduler.turns > _TOO_MANY_TURNS)
    scheduler.stop()
    if left:
        return [*cluster.unexpected, *client_records.wrongs, *(f"never quiet: {what}" for what in left)]
    problems = list(Checked(cluster, client_records).problems())
    return problems or (_rebuild(cluster, client_records) if with_rebuild else [])


def _rebuild(cluster: Cluster, client_records: ClientRecords) -> list[str]:
    """Rebuilding the settled catalogue must restore the same state, except for unanswered requests."""
    before = restorable_state(cluster.database.catalogue)
    loss = cluster.scheduler.spawn("rebuild at the end", cluster.lose_database)
    cluster.scheduler.run(lambda: loss.done)
    if loss.error is not None:
        return [f"the rebuild at the end failed: {loss.error!r}"]
    after, checked = restorable_state(cluster.database.catalogue), Checked(cluster, client_records)
    problems = [f"rebuild: {asset} is gone" for asset in before.keys() - after.keys()]
    problems += [f"rebuild: {asset} came from nowhere" for asset in after.keys() - before.keys()]
    for asset in before.keys() & after.keys():
        known = client_records.assets.get(checked.leader(asset))
        if known is not None and known.erasing and not known.erased:
            continue
        unsure = _GOVERNED if known is not None and known.unanswered else ()
        problems += [
            f"rebuild: {name} of {asset} was {value}, is {after[asset][name]}"
            for name, value in before[asset].items()
            if name not in unsure and after[asset][name] != value
        ]
    return problems + [f"after the rebuild: {problem}" for problem in checked.access()]
