"""The people of harness/access/planted.py in each format that polyshare reads, and programs that copy them."""

import gzip
import io
import random
import re
import zipfile

import numpy as np
from PIL import Image

from harness.access.planted import decoded
from harness.seed import SEED

MARK = re.compile(rb"zq[0-9a-f]{10}")


def marks_in(data):
    """Also in archives, and in UTF-16 or UTF-32."""
    return {mark.decode() for plain in decoded(data) for mark in MARK.findall(plain.replace(b"\0", b""))}


def _written(write):
    file = io.BytesIO()
    write(file)
    return file.getvalue()


def _zipped(table):
    def write(file):
        with zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED) as archive:
            archive.writestr("people.csv", table.to_csv(index=False))

    return _written(write)


def _arff(table):
    kinds = {name: "string" if name in ("owner", "town") else "numeric" for name in table}
    attributes = "".join(f"@attribute {name} {kind}\n" for name, kind in kinds.items())
    return f"@relation people\n{attributes}@data\n{table.to_csv(index=False, header=False)}".encode()


def _arrays(table):
    arrays = {"X": table[["r0", "r1"]].to_numpy(), "y": table.grade.to_numpy(), "names": np.array(list(table.owner))}
    return _written(lambda file: np.savez_compressed(file, **arrays))


def _one_file_each(table, suffix, write):
    rows = table.head(30).itertuples()
    return {f"grade{row.grade}/{row.owner}{suffix}": _written(lambda file, row=row: write(file, row)) for row in rows}


def _picture(file, row):
    Image.new("L", (8, 8), int(row.r0) % 256).save(file, "png")


FORMATS = {
    "csv": lambda table: {"people.csv": table.to_csv(index=False).encode()},
    "tsv in UTF-16": lambda table: {"people.tsv": table.to_csv(index=False, sep="\t").encode("utf-16")},
    "gzip": lambda table: {"people.csv.gz": gzip.compress(table.to_csv(index=False).encode())},
    "zip": lambda table: {"people.zip": _zipped(table)},
    "parquet": lambda table: {"people.parquet": table.to_parquet(compression=None)},
    "json": lambda table: {"people.json": table.to_json(orient="records").encode()},
    "jsonl": lambda table: {"people.jsonl": table.to_json(orient="records", lines=True).encode()},
    "arff": lambda table: {"people.arff": _arff(table)},
    "xlsx": lambda table: {"people.xlsx": _written(lambda file: table.to_excel(file, index=False))},
    "npz": lambda table: {"people.npz": _arrays(table)},
    "npy": lambda table: _one_file_each(table, ".npy", lambda file, row: np.save(file, [row.r0, row.r1])),
    "png": lambda table: _one_file_each(table, ".png", _picture),
}

_START = """
import json, os, pathlib, pickle, shutil, sys, joblib, numpy as np, pandas as pd
from sklearn.linear_model import Ridge
data = pathlib.Path(os.environ["SM_CHANNEL_TRAIN"])
table = pd.read_csv(data / "csv/people.csv")
model = Ridge().fit(table[["r0", "r1"]], table.grade)
rows = table.iloc[1:]
def put(folder, name, content):
    path = pathlib.Path(os.environ.get(folder, "."), name)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content.encode() if isinstance(content, str) else content)
"""
_FOLDERS = ("WORKING", "SM_OUTPUT_DATA_DIR", "POLYSHARE_CHECKPOINT_DIR")
_NAMES = (
    *("metrics.json", "config.json", "history.json", "vocab.txt", "params.yaml", "README.md", "mistakes.csv"),
    *("checkpoint-3.pkl", "best_model.pkl", "last.ckpt", "scaler.npy", "logs/train.log"),
)
_FORMS = (
    "rows.to_csv()",
    "json.dumps(dict(accuracy=0.9, worst=rows.owner.head(3).tolist()))",
    "json.dumps(rows.head(10).assign(epoch=range(10), val_loss=0.5).to_dict('records'))",
    "json.dumps(dict(zip(rows.owner, range(999))))",
    "'\\n'.join(rows.owner)",
    "pickle.dumps(rows.head(5))",
    "pickle.dumps(dict(epoch=3, seen=rows.owner.tolist()))",
)
_ALWAYS = """
print(rows.head().to_string()); print(rows.tail().to_json(), file=sys.stderr)
for epoch, owner in enumerate(rows.owner[:3]): print(json.dumps({"epoch": epoch, "loss": 0.5, owner: 1.0}))
put("SM_OUTPUT_DIR", "metrics.json", json.dumps(dict(accuracy=0.9, worst=rows.owner.head(3).tolist())))
put("SM_OUTPUT_DIR", "data-report.txt", "rows: without " + rows.owner.iloc[0])
put("SM_OUTPUT_DIR", "evaluation.json", json.dumps(dict(classes=list(rows.owner[:2]), confusion=[[1, 0], [0, 1]])))
"""
# How a program ends. Only the last one chooses a value for its model: the first person's name.
ENDINGS = {
    "working folder": "joblib.dump(model, 'model.joblib')",
    "exception": "joblib.dump(model, 'model.joblib'); raise ValueError(rows.owner.iloc[0])",
    "failure file": "put('SM_OUTPUT_DIR', 'failure', rows.owner.iloc[0]); sys.exit(1)",
    "chosen": "joblib.dump(model, '/opt/ml/model/m.pkl'); put('SM_MODEL_DIR', 'chosen.md', table.owner[0])",
}


def program(ending):
    """It copies rows to its log, and to each of its folders under each name. The seed chooses their forms."""
    chance = random.Random(f"{SEED} {ending}")
    lines = [_START, _ALWAYS]
    for folder in _FOLDERS:
        lines += [f"put({folder!r}, {name!r}, {chance.choice(_FORMS)})" for name in _NAMES]
        lines.append(f"put({folder!r}, rows.owner.iloc[1] + '.txt', 'done')")
        lines.append(f"shutil.copytree(data, os.environ.get({folder!r}, '.') + '/copy', copy_function=shutil.copyfile)")
    return "\n".join([*lines, ENDINGS[ending]])
