"""The three most frequent requests, on SQLite and on PostgreSQL, for two sizes of the catalogue.

The peer is MLflow's nearest request, with a model for each of our assets, and bare_reader.py is the limit. The
catalogue has copies of a real dataset, its trained model and the model's translation. A rate is per second of CPU
time, which includes that of PostgreSQL. The functions write their log to a file.

polyshare is far below the limit: the framework, the thread and the log take half of a request, and SQLAlchemy takes
most of the rest. Each request also queries the caller's current role. A request for a status or a document checks the
caller's access to the training's log too.
"""

import os
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

import psutil

from benchmarks import mlflow_peer
from benchmarks.large_catalogue import copy_assets, grow
from benchmarks.measure import python, row
from benchmarks.rates import median_rates, started
from benchmarks.stack import function_environ, stack, train_digits
from harness.paths import CACHE
from harness.servers import postgres_server
from harness.worlds.catalogue_copies import note_as_compared
from harness.worlds.http_world import HttpWorld
from polyshare.registry.catalogue import tables
from polyshare.registry.catalogue.engine import make_engine
from polyshare.registry.catalogue.migrate import upgrade
from polyshare.stack.folder.layout import read_json

SIZES, ROUNDS = (10_000, 100_000), 3
_HERE = Path(__file__).parent


class Original(NamedTuple):
    """The rows of a small registry, by table, and what a function needs to serve them."""

    rows: dict
    ids: list[str]  # the dataset, the model and the translation
    environ: dict
    token: str


def run():
    with tempfile.TemporaryDirectory(prefix="polyshare-bench-") as name, postgres_server.server() as postgres:
        folder = Path(name)
        original = train(folder)
        files = f"sqlite:///{folder}/large.db", f"sqlite:///{folder}/mlflow.db"
        databases = postgres.make_database(), postgres.make_database()
        return [
            *_compare("SQLite", folder, original, *files),
            *_compare("PostgreSQL", folder, original, *databases, psutil.Process(postgres.process.pid)),
        ]


def train(folder):
    with stack(CACHE) as running, running.client() as client:
        ids = train_digits(client)
        engine = make_engine(f"sqlite:///{running.layout.database}", pool=1)
        with engine.connect() as connection:
            rows = {
                name: [dict(found) for found in connection.execute(table.select()).mappings()]
                for name, table in tables.metadata.tables.items()
            }
        engine.dispose()
        trust_root = read_json(running.layout.settings)["trust_root"]
    issuer = HttpWorld(folder)
    issuer.clock.time = time.time()
    token = issuer.token(orgs={"local": "publisher"}, exp=int(time.time()) + 86_400)
    return Original(rows, ids, function_environ(folder, trust_root), token)


def load(original, database):
    """Create the tables in an empty database, and insert the original's rows."""
    upgrade(database)
    engine = make_engine(database, pool=1)
    with engine.begin() as connection:
        for name, rows in original.rows.items():
            if rows:
                renumbered = [{column: value for column, value in one.items() if column != "row"} for one in rows]
                connection.execute(tables.metadata.tables[name].insert(), renumbered)
    engine.dispose()
    note_as_compared(database)


def function_server(name, original, database):
    environ = {"POLYSHARE_DATABASE": database, "FUNCTION_TARGET": name}
    return started(python("-P", _HERE / "function_server.py", "PORT"), env=os.environ | original.environ | environ)


def request(path, token):
    return f"GET {path} HTTP/1.1\r\nhost: 127.0.0.1\r\nauthorization: Bearer {token}\r\n\r\n".encode()


def _compare(title, folder, original, database, mlflow_database, *database_processes):
    load(original, database)
    model, api = original.ids[1], mlflow_peer.API
    with ExitStack() as running:
        mlflow = running.enter_context(mlflow_peer.mlflow_server(folder / title, mlflow_database))
        mlflow_run = mlflow_peer.add_model(mlflow, "digits", *_parameters_and_metrics(original))
        bare = running.enter_context(started(python(_HERE / "bare_reader.py", "PORT", database, original.token)))
        contests = {}
        for function, path, nearest in (
            ("query_status", f"/{model}", f"{api}/model-versions/get?name=digits&version=1"),
            ("fetch_asset", f"/{model}", f"{api}/runs/get?run_id={mlflow_run}"),
            ("catalogue", "/", f"{api}/registered-models/search?max_results=50"),
        ):
            ours = running.enter_context(function_server(function, original, database))
            contests[function] = [
                (server._replace(processes=server.processes + database_processes), request(asked, original.token))
                for server, asked in ((ours, path), (mlflow, nearest), (bare, path))
            ]
        rows, family = [], len(original.ids)
        for before, size in zip((family, *SIZES), SIZES, strict=False):
            grow(database, copy_assets, original.ids, range(before // family, size // family))
            grow(mlflow_database, mlflow_peer.copy_model, "digits", mlflow_run, range(before, size))
            for function, contestants in contests.items():
                ours, nearest, limit = median_rates(contestants, ROUNDS)
                what = f"{function}, {title}, {size:,} assets, requests a second"
                rows += [
                    row(f"{what} (peer: MLflow)", ours, nearest, is_rate=True),
                    row(f"{what} (the limit: a bare application)", ours, limit, is_rate=True, is_noisy=True),
                ]
    return rows


def _parameters_and_metrics(original):
    model = next(asset for asset in original.rows["assets"] if asset["id"] == original.ids[1])
    fields = [field for field in original.rows["field_values"] if field["asset"] == model["id"]]
    metrics = {field["name"]: field["number"] for field in fields if field["number"] is not None}
    return model["request"]["parameters"], metrics
