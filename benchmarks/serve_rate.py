"""Requests a second of `polyshare serve` on one core, as a share of those of bare_server.py.

Both servers have the same ONNX file and get the same bodies. The first model is a forest on 64 numbers; the second
also has a category and a text. A rate is per second of the server's CPU time, so neither the client nor other work
on the machine counts. The servers take turns, and polyshare writes its log to a file.

polyshare is slower, because it checks and converts each cell, routes the request, and logs it. The peer does not.

`python -m benchmarks.serve_rate FOLDER` keeps the models in a folder, so that a second run trains nothing.
"""

from __future__ import annotations

import csv
import json
import os
import random
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from benchmarks.measure import Row, python, row
from benchmarks.rates import median_rates, started
from benchmarks.stack import stack
from harness.paths import BIN, CACHE, ROOT

ROUNDS = 7
TOWNS = ("Graz", "Linz", "Wien", "Bern")
WORDS = [
    "the",
    "stroke",
    "is",
    "thin",
    "thick",
    "round",
    "faint",
    "slanted",
    "and",
    "smudged",
    "near",
    "top",
    "left",
    "edge",
    "with",
    "a",
    "loop",
    "tail",
    "gap",
]


class Case(NamedTuple):
    name: str
    model: str
    rows: list[dict]


def run() -> list[Row]:
    with tempfile.TemporaryDirectory(prefix="polyshare-bench-") as folder:
        return compare(Path(folder))


def compare(folder: Path) -> list[Row]:
    if not (folder / "trust.json").exists():
        _train(folder)
    numbers = [name for name in _digits()[0] if name != "digit"]
    with ExitStack() as running:
        servers = {
            model: [running.enter_context(_on_one_core(command)) for command in _commands(folder, model, numbers)]
            for model in ("numbers", "mixed")
        }
        return [_compared(case, servers[case.model]) for case in cases()]


def cases() -> list[Case]:
    rows = [{name: value for name, value in digit.items() if name != "digit"} for digit in _digits()[:1000]]
    first = rows[0]
    mixed = first | {"town": "Graz", "note": "the stroke is thin and smudged near the left edge"}
    return [
        Case("one row", "numbers", [first]),
        Case("one row with a missing value", "numbers", [first | {list(first)[20]: None}]),
        Case("one row with an unknown category", "mixed", [mixed | {"town": "Oslo"}]),
        Case("one row with a text that is not ASCII", "mixed", [mixed | {"note": "the loop is große, café"}]),
        Case("1,000 rows", "numbers", rows),
    ]


def _digits():
    with next((ROOT / "examples/digits/train").glob("*.csv")).open() as file:
        return [{name: int(cell) for name, cell in digit.items()} for digit in csv.DictReader(file)]


def _train(folder):
    """Write the translations to the folders numbers and mixed, and the registry's trust root to trust.json."""
    choices = random.Random(0)
    mixed = [
        digit | {"town": choices.choice(TOWNS), "note": " ".join(choices.choices(WORDS, k=8))} for digit in _digits()
    ]
    folder.mkdir(parents=True, exist_ok=True)
    with stack(CACHE) as running, running.client() as client:
        for name, rows in (("numbers", _digits()), ("mixed", mixed)):
            with (folder / f"{name}.csv").open("w", newline="") as file:
                writer = csv.DictWriter(file, rows[0])
                writer.writeheader()
                writer.writerows(rows)
            dataset = client.add_dataset(folder / f"{name}.csv", name=f"{name}-rows")
            parameters = {"estimator": "random_forest", "n_estimators": 100, "target": "digit"}
            model = client.add_model(
                dataset=dataset.id, image="uv:sklearn", name=name, parameters=parameters, translate=False
            )
            *_, trained = client.follow(model.id)
            assert trained.state == "trained", trained.reason
            list(client.follow(client.translate(model.id).id))
            client.fetch(client.translation(model.id), folder / name)
        (folder / "trust.json").write_text(json.dumps(running.profile.ledger))


def _commands(folder, model, numbers):
    """Our server and the bare one, with PORT for the port."""
    ours = [BIN / "polyshare", "serve", folder / model, "--trust", folder / "trust.json", "--threads", "1"]
    bare = python(Path(__file__).with_name("bare_server.py"), folder / model / "model.onnx", "PORT", *numbers)
    return [*ours, "--port", "PORT"], bare


def _on_one_core(command):
    return started(["taskset", "-c", str(max(os.sched_getaffinity(0))), *command])


def _compared(case, servers):
    body = json.dumps(case.rows, ensure_ascii=False).encode()
    headers = f"host: 127.0.0.1\r\naccept: */*\r\ncontent-type: application/json\r\ncontent-length: {len(body)}"
    request = f"POST /predict HTTP/1.1\r\n{headers}\r\n\r\n".encode() + body
    ours, bare = median_rates([(server, request) for server in servers], ROUNDS)
    return row(f"serve, {case.name}, requests a second; peer: a bare ASGI application", ours, bare, is_rate=True)


if __name__ == "__main__":
    for result in compare(Path(sys.argv[1]).resolve()):
        print(result["what"], result["ours"], result["peer"], result["ratio"], sep="\t")
