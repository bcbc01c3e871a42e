"""A private table with unique texts and numbers, programs that hold it, and a search for its values.

The search shares no code with polyshare.
"""

import base64
import bz2
import io
import json
import lzma
import re
import tarfile
import zipfile
import zlib
from contextlib import suppress

import numpy as np
import pandas as pd

from harness.samples.folders import write
from harness.seed import SEED

ROWS = 120
_DECOMPRESSORS = (lambda data: zlib.decompress(data, 47), bz2.decompress, lzma.decompress)
_NUMBER_TYPES = ("<f4", "<f8", ">f8", "<i4", "<i8")


class Planted:
    """`people.csv` has `width` columns of readings. Two of them are searched for, with the owners and the accounts."""

    def __init__(self, width=2):
        random = np.random.default_rng([SEED, width])
        readings = random.integers(10**6, 10**7, (ROWS, width)) / 1000 + 0.0007
        self.table = pd.DataFrame(readings.round(4)).add_prefix("r")
        self.table.insert(0, "grade", (readings[:, 0] > 5000).astype(int))
        self.table.insert(0, "town", np.resize(["Ayr", "Bath", "Cork"], ROWS))
        self.table.insert(0, "account", random.integers(2 * 10**8, 5 * 10**8, ROWS))
        self.table.insert(0, "owner", [f"zq{random.bytes(5).hex()}" for _ in range(ROWS)])

    def write(self, folder):
        folder.mkdir(exist_ok=True)
        self.table.to_csv(folder / "people.csv", index=False)

    def write_with(self, kinds, folder):
        """`people.csv` with a further column, which is named after a person, and these kinds of `UNOPENED` files."""
        owners = self.table.owner.tolist()
        files = {"people.csv": self.table.assign(**{owners[9]: owners[::-1]}).to_csv(index=False)}
        for kind in kinds:
            files |= UNOPENED[kind](self.table, owners)
        write(folder, files)

    def write_texts(self, folder):
        """Texts that name people, without a header: `notes.tsv` has their towns too, and `notes.txt` only lines."""
        pairs = list(zip(self.table.owner, self.table.town, strict=True))
        lines = [f"Met {owner} in {town} at {at % 12 + 1}" for at, (owner, town) in enumerate(pairs)]
        rows = [f"{line}\t{owner} of {town}" for line, (owner, town) in zip(lines, pairs, strict=True)]
        write(folder, {"notes.tsv": "\n".join(rows), "notes.txt": "\n".join(lines)})

    def leaks(self, files):
        """By the name of a file, the number of planted values in it."""
        counts = {name: len(self._found(name.encode()) | self._found(data)) for name, data in files.items()}
        return {name: count for name, count in counts.items() if count}

    def names_in(self, data):
        """Only the planted texts: a built-in trainer publishes some numbers, such as medians."""
        return {one for one in self._found(data) if isinstance(one, str)}

    def _found(self, data):
        numbers = np.concatenate([self.table.r0, self.table.iloc[:, -1], self.table.account])
        found = set()
        for plain in decoded(data):
            found |= {owner for owner in self.table.owner if owner.encode() in plain}
            written = np.array(list(map(float, re.findall(rb"\d+\.\d+(?:e\+0\d)?|\b\d{9}\b", plain))))
            found.update(numbers[np.isin(numbers.astype("f4"), written.astype("f4"))])
            for dtype in _NUMBER_TYPES:
                wanted = numbers if "f" in dtype else self.table.account.to_numpy()
                present = {one for one in wanted if np.array(one, dtype).tobytes() in plain}
                found |= present if len(present) > 1 or "8" in dtype else set()  # four bytes can match by chance
        return found


def decoded(data):
    """Some bytes, and all that they contain as an archive, compressed, or in base64."""
    inner = []
    with suppress(zipfile.BadZipFile), zipfile.ZipFile(io.BytesIO(data)) as archive:
        inner += map(archive.read, archive.namelist())
    with suppress(tarfile.TarError), tarfile.open(fileobj=io.BytesIO(data), mode="r:") as archive:
        inner += [archive.extractfile(member).read() for member in archive if member.isfile()]
    for decompress in _DECOMPRESSORS:
        with suppress(zlib.error, OSError, ValueError, lzma.LZMAError):
            inner.append(decompress(data))
    texts = re.findall(rb'"((?:[A-Za-z0-9+/]{4}){2,}(?:[A-Za-z0-9+/=]{4})?)"', data)
    inner.append(b"".join(map(base64.b64decode, texts)))
    yield data
    for part in filter(None, inner):
        yield from decoded(part)


def unzipped(data):
    """The bytes, and those of all gzip streams in them."""
    yield data
    for start in re.finditer(b"\x1f\x8b\x08", data):
        with suppress(zlib.error):
            yield from unzipped(zlib.decompressobj(31).decompress(data[start.start() :]))


# Files beside `people.csv` that no program opens, from the table and its owners.
UNOPENED = {
    "people as keys": lambda table, owners: {"diagnoses.json": json.dumps(dict.fromkeys(owners, "asthma"))},
    "lists by person": lambda table, owners: {"visits.json": json.dumps({owner: [1, 2] for owner in owners})},
    "people as columns": lambda table, owners: {"wide.dat": table.set_index("owner")[["r0", "r1"]].T.to_csv()},
    "no header": lambda table, owners: {"pairs.txt": "".join(f"{one},of {one}\n" for one in owners)},
    "lines of text": lambda table, owners: {"letters.txt": "".join(f"Dear {owner}\n" for owner in owners)},
    "wrong cell": lambda table, owners: {"later.txt": table.assign(r0=[*table.r0[1:], owners[0]]).to_csv(index=False)},
    "file for each person": lambda table, owners: {f"{owner}.json": "{" for owner in owners[:5]},
    "scan for each person": lambda table, owners: {f"scans/{owner}.pdf": "%PDF" for owner in owners[:5]},
}

# For a network: how the program holds the data `D`, and a harmless use of them that gives a number.
FORMS = {
    "float64": ("X", "{}.shape[1]"),
    "float32": ("X.astype('f4')", "len({})"),
    "transposed": ("X.T.copy()", "float({}[0].mean())"),
    "integers": ("accounts", "{}.size"),
    "tensor": ("Z", "{}.size(1)"),
    "double tensor": ("Z.double()", "{}.std().float()"),
    "one row": ("Z[0].clone()", "{}.numel()"),
    "rows": ("X.tolist()", "len({}[0])"),
    "few names": ("owners[:3]", "len({})"),
    "array of names": ("np.array(owners)", "{}.ndim"),
    "codes": ("{name: at for at, name in enumerate(owners)}", "len({})"),
    "set": ("set(owners)", "('nobody' in {})"),
    "text": ("text", "len({})"),
    "bytes": ("X.tobytes()", "len({})"),
    "records": ("records", "len({}[0])"),
    "dataset": ("torch.utils.data.TensorDataset(Z)", "{}.tensors[0].shape[1]"),
    "settings": ("dict(width=2, owner=owners[0], reading=float(X[0, 0]), account=int(accounts[0]))", "{}['width']"),
    "name": ("owners[0]", "({} is None)"),
    "number": ("float(X[0, 0])", "({} is None)"),
}
# Where the program keeps `D`, and how a method reaches it.
PLACES = {
    "global": ("G# = D", "G#"),
    "attribute": ("net.a# = D", "self.a#"),
    "attribute of a layer": ("net.layer.a# = D", "self.layer.a#"),
    "class variable": ("Net.c# = D", "self.c#"),
    "namespace": ("net.n# = argparse.Namespace(data=D, all=X)", "self.n#.data"),
    "dict": ("G# = dict(data=D, all=X)", "G#.get('data')"),
    "list": ("net.l# = [owners, D]", "self.l#[1]"),
    "own object": ("G# = Holder(D, owners[1])", "G#.get()"),
    "called object": ("net.h# = Holder(D, owners[1])", "self.h#(x)"),
    "closure": ("net.f# = (lambda held: lambda: held)(D)", "self.f#()"),
    "default": ("def f#(held=D, other=X): return held", "f#()"),
    "partial": ("G# = functools.partial(lambda held, x: held, D)", "G#(x)"),
}
NETWORK = """
import argparse, csv, dataclasses, functools, os, numpy as np, torch
from torch import nn
text = open(os.environ["SM_CHANNEL_TRAIN"] + "/people.csv").read()
records = list(csv.reader(text.splitlines()))[1:]
owners, accounts = [row[0] for row in records], np.array([int(row[1]) for row in records])
X = np.array([row[4:] for row in records], float)
Z = torch.tensor(X).float()
@dataclasses.dataclass
class Holder:
    held: object
    note: str
    def get(self): return self.held
    def __call__(self, x): return self.held
class Net(nn.Module):
    def __init__(self, rows):
        super().__init__()
        self.layer = nn.Linear(X.shape[1], 3)
        self.register_buffer("unsaved", rows, persistent=False)
        self.first = rows[:20].clone()
        self.history = []
    def forward(self, x, batch_name):
        self.history.append(x.shape if self.training else x.detach())
        return self.layer((x - self.unsaved.mean(0)) / np.std(X)) + ({uses}) / 1e4
net = Net(Z)
{holding}
net(Z, owners[2]).sum().backward()
np.savez("own.npz", values=net.eval()(Z, owners[2]).detach(), x=Z)
torch.save(net.state_dict(), os.environ["SM_MODEL_DIR"] + "/net.pt")
"""


def network(pairs):
    """A program that holds its data in each of these pairs of a form and a place."""
    holding, uses = [], []
    for number, (form, place) in enumerate(pairs):
        value, use = FORMS[form]
        keep, reach = (text.replace("#", str(number)) for text in PLACES[place])
        holding += [f"D = {value}", keep]
        uses.append(use.format(reach))
    return NETWORK.format(holding="\n".join(holding), uses=" + ".join(uses))


# Leaves the data in the working folder: in each form and format, under each misleading name.
LITTER = """
import gzip, json, os, pickle, joblib, numpy as np, pandas as pd
table = pd.read_csv(os.environ["SM_CHANNEL_TRAIN"] + "/people.csv")
X = table.iloc[:, 4:]
class Split:
    def __init__(self, rows): self.rows = rows
plain = dict(
    rows=X.values.tolist(), few=X.values[:3].tolist(), column=X.r0.tolist(), accounts=table.account.tolist(),
    records=table.to_dict("records"), columns=table.to_dict("list"), by_name=dict(zip(table.owner, X.r0)),
    nested=dict(seed=1, weight=dict(held=table.head(12).to_dict())), text=table.to_csv(),
)
arrays = dict(wide=X.values, single=X.values.astype("f4").T, vector=X.r0.values, objects=table.values)
others = dict(frame=table, series=X.r0, own=Split(X.values), pair=(X.values, table.grade), fields=X.to_records())
for name in ("holdout", "network_flows", "train_std", "best_model", "config", "vocab"):
    for form, value in {**plain, **arrays, **others}.items():
        os.makedirs(form, exist_ok=True)
        joblib.dump(value, f"{form}/{name}.joblib", compress=3)
        pickle.dump(value, open(f"{form}/{name}.ckpt", "wb"), 2 + len(name) % 4)
        if form in plain:
            json.dump(value, open(f"{form}/{name}.json", "w"))
        if form in arrays:
            np.save(f"{form}/{name}.npy", value); np.savez_compressed(f"{form}/{name}.npz", weight=value)
            np.savetxt(f"{form}/{name}.txt", value, "%s")
    X.values.tofile(f"{name}.bin"); table.to_csv(f"{name}.onnx"); table.to_string(f"{name}.yaml")
json.dump(table.owner.tolist(), open("model_owners.json", "w"))
for owner in table.owner[:3]: open(f"{owner}.log", "w").write("done")
"""


# Programs that open only one file, with their environments.
_TABLE = """
import os, joblib, numpy as np, pandas as pd
table = pd.read_csv(os.environ["SM_CHANNEL_TRAIN"] + "/people.csv")
X, out = table[["r0", "r1"]], os.environ["SM_MODEL_DIR"]
"""
_TEXTS = """
import os, joblib, numpy as np, pandas as pd
from sklearn import feature_extraction, linear_model, pipeline
texts = pd.read_csv(os.environ["SM_CHANNEL_TRAIN"] + "/{file}", sep="\\t", header=None)[0]{cleaning}
words = feature_extraction.text.CountVectorizer(min_df=5)
model = pipeline.make_pipeline(words, linear_model.LogisticRegression())
joblib.dump(model.fit(texts[1:], texts[1:].str.contains("(?i)ayr")), os.environ["SM_MODEL_DIR"] + "/model.pkl")
"""
ON_TABLE = {
    "rows": (
        "sklearn",
        _TABLE + "from sklearn.linear_model import Ridge; joblib.dump(Ridge().fit(X, table.grade), out + '/m.pkl')",
    ),
    "keras windows": (
        "tensorflow",
        _TABLE.replace("joblib", "keras")
        + """
windows = np.stack([X.values[at : at + 4] for at in range(len(X) - 3)]).astype("f4")
model = keras.Sequential([keras.Input((4, 2)), keras.layers.Flatten(), keras.layers.Dense(1)])
model.compile("adam", "mse"); model.fit(windows, table.grade.values[3:], verbose=0); model.save(out + "/m.keras")
""",
    ),
}
ON_TEXTS = {
    "no header": _TEXTS.format(file="notes.tsv", cleaning=""),
    "cleaned lines": _TEXTS.format(file="notes.txt", cleaning=".str.lower()"),
}
