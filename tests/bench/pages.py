"""The web page with 50 people at once on a catalogue of 100,000 assets."""

from __future__ import annotations

import asyncio
import random
import re
import time
from urllib.parse import unquote

import httpx
import sqlalchemy as sa

from polyshare.catalogue.tables import assets
from tests.bench.measure import Row, percentile, row
from tests.bench.stack import Stack, stack

ASSETS, PEOPLE, SECONDS = 100_000, 50, 20.0
PAUSE = 1.0, 3.0  # seconds between two pages of one person


def run() -> list[Row]:
    with stack() as running, running.client() as client:
        data = running.layout.data / "data.csv"
        data.write_text("x,y\n1,2\n")
        first = client.add_dataset(data, name="first", metadata={"licence": "MIT"})
        fill(running, first.id)
        link = re.sub(r"//\w+\.localhost", "//127.0.0.1", client.web_link())
        pages = {
            "the catalogue": ["/"],
            "a search by name": [f"/?q=asset-{number}" for number in range(0, ASSETS, 997)],
            "a search that finds nothing": ["/?q=nothing-has-this-name"],
            "an asset": [f"/assets/{first.id}"],
        }
        cold, times = asyncio.run(_browse(link, pages))
    return [row("the first page with a preview after a start, s", cold, None, "reported")] + [
        row(
            f"{what} of {ASSETS:,} assets, for {PEOPLE} people at once: 95% within, s",
            percentile(found, 0.95),
            None,
            "ours <= 0.3",
        )
        for what, found in times.items()
    ]


def fill(running: Stack, like: str) -> None:
    """Copy an asset's row under other names."""
    others = {"id": "lower(hex(randomblob(16)))", "name": "'asset-' || value", "created": "created - value"}
    names = [column.name for column in assets.c]
    chosen = ", ".join(others.get(name, name) for name in names)
    numbers = "WITH RECURSIVE number(value) AS (SELECT 1 UNION ALL SELECT value + 1 FROM number WHERE value < :count)"
    rows = f"SELECT {chosen} FROM assets, number WHERE id = :like"
    engine = sa.create_engine(f"sqlite:///{running.layout.database}")
    with engine.begin() as connection:
        values = {"count": ASSETS, "like": like}
        connection.execute(sa.text(f"{numbers} INSERT INTO assets ({', '.join(names)}) {rows}"), values)
    engine.dispose()


async def _browse(link: str, pages: dict[str, list[str]]) -> tuple[float, dict[str, list[float]]]:
    times: dict[str, list[float]] = {what: [] for what in pages}
    end = time.monotonic() + SECONDS
    async with httpx.AsyncClient(follow_redirects=True, timeout=60) as client:
        home, _, code = link.partition("/sign-in?code=")
        (await client.post(f"{home}/session", data={"code": unquote(code)})).raise_for_status()
        first = await client.get(home + pages["an asset"][0], headers={"accept": "text/html"})

        async def person(seed: int) -> None:
            chance = random.Random(seed)
            await asyncio.sleep(chance.uniform(0, PAUSE[1]))
            while time.monotonic() < end:
                what = chance.choice(list(pages))
                started = time.perf_counter()
                answer = await client.get(home + chance.choice(pages[what]), headers={"accept": "text/html"})
                times[what].append(time.perf_counter() - started)
                answer.raise_for_status()
                await asyncio.sleep(chance.uniform(*PAUSE))

        await asyncio.gather(*map(person, range(PEOPLE)))
    return first.raise_for_status().elapsed.total_seconds(), times
