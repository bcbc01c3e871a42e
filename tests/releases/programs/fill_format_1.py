"""Fills a registry with the SDK of 298dfcf. Writes its folders, and its answers as before.json, to this folder."""

import json
import random
import subprocess
import sys
from pathlib import Path

import msgspec

from polyshare import Client

TRAINER = """
import pathlib
pathlib.Path("/opt/ml/model/weights.bin").write_bytes(bytes(range(256)) * 70_000)
"""
client = Client()
ids = {}


def folder(name, files):
    for path, data in files.items():
        target = Path("sources", name, path)
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_bytes(data)
    return Path("sources", name)


def table(count):
    generator = random.Random(count)
    rows = [(generator.random(), generator.random()) for _ in range(count)]
    return ("a,b,label\n" + "".join(f"{a:.4f},{b:.4f},{int(a > b)}\n" for a, b in rows)).encode()


def keep(key, registered):
    ids[key] = registered.id
    list(client.follow(registered.id, seconds=200))


def dataset(key, files=None, **options):
    keep(key, client.add_dataset(folder(key, files or {"a.txt": key.encode()}), **{"name": key, **options}))


dataset("erased", name="points")
dataset("points", {"train/rows.csv": table(120), "test/rows.csv": table(80)}, metadata={"licence": "CC0", "rows": 200})
dataset("many", {f"{number}.txt": b"x" * number for number in range(101)})
dataset("large", {"large.bin": random.Random(0).randbytes(17 * 2**20)})
dataset("public", visibility="public", metadata={"signature": "any text"})
for name in ("private", "shared", "revoked"):
    dataset(name, visibility="private")
keep("model", client.add_model(dataset=ids["points"], image="uv:sklearn", name="model", translate=False))
keep("translation", client.translate(ids["model"]))
for name, program in (("scripted", TRAINER), ("failed", "raise SystemExit(3)"), ("erased-model", TRAINER)):
    source = folder(name, {"train.py": program.encode()})
    keep(name, client.add_model(dataset=ids["erased"], image="uv:sklearn", source=source, translate=False))
keep("imported", client.import_model(folder("imported", {"w.bin": b"w"}), trained_on=(ids["private"],)))
subprocess.run([sys.executable, "-m", "polyshare.cli", "conform", ids["model"]], check=True)

for name in ids.keys() - {"failed"}:
    client.fetch(ids[name], Path("fetched", name))
for name in ("private", "shared"):
    client.share(ids[name], "partner", expires=4e9)
client.unshare(ids["private"], "partner")
client.revoke(ids["revoked"], "wrong labels")
for name in ("erased", "erased-model"):
    client.erase(ids[name], confirm=ids[name])

before = {
    "ids": ids,
    "documents": {name: client.document(id) for name, id in ids.items() if not name.startswith("erased")},
    "grants": {name: client.grants(id) for name, id in ids.items()},
    "conformance": client.conformance(ids["model"]),
    "audit": client.audit().entries,
}
Path("before.json").write_text(json.dumps(msgspec.to_builtins(before)))
