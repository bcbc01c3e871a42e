"""A model of each kind. Each makes random rows, and computes their right answers without polyshare."""

import datetime
import json
from zoneinfo import ZoneInfo

import msgspec
import numpy as np
import pandas as pd

from harness.paths import VECTORS
from harness.samples.echo_model import token_model, weighted_model
from polyshare.runner.translation import certificate

ZONE = ZoneInfo("America/Los_Angeles")
WORDS = ["[PAD]", "[UNK]", "[CLS]", "[SEP]", "[MASK]", "dull", "fine", "10", "/", "a", "film", "none"]


def certify(folder, inputs=None, **fields):
    """Write a certificate with these fields. The others are those of a stored one."""
    stored = certificate.decode_certificate((VECTORS / "translation-format-2" / "certificate.json").read_bytes())
    document = msgspec.to_builtins(stored) | {"schema": "polyshare/agreement/3", "outputs": [], **fields}
    document["inputs"] |= {"signature": [], "encoding": [], "target": None, "answered": {}, **(inputs or {})}
    (folder / "certificate.json").write_text(json.dumps(document))


def weights(*shape, dtype=np.float64):
    return np.random.default_rng(0).uniform(1, 9, shape).astype(dtype)


class Table:
    """A row has two numbers, three categories, a time in Los Angeles and a text."""

    CATEGORIES = {"drug": ["None", "alpha", "Köln"], "code": ["007", "12", "1.50"], "paid": ["false", "true"]}
    NOTES = ("rauch", "größe", "火")
    ENCODING = (
        {"column": "mass", "missing": 4.5, "bounds": [0, 50]},
        {"column": "count", "missing": 2.0},
        *(
            {"column": column, "equals": text} | ({"missing": 1.0} if text == "None" else {})
            for column, texts in CATEGORIES.items()
            for text in texts
        ),
        {"column": "at", "time": "days", "missing": 19754.0, "zone": ZONE.key},
        {"column": "at", "time": "hour", "wave": "sin", "cycles": 1},
        *({"column": "note", "word": word, "idf": 1.0} for word in NOTES),
    )

    def __init__(self, folder):
        self.folder, self.weights = folder, weights(len(self.ENCODING))
        weighted_model(folder / "model.onnx", "X", self.weights)
        columns = ["mass", "count", *self.CATEGORIES, "at", "note", "y"]
        certify(folder, {"encoding": self.ENCODING, "target": "y", "reading": {"columns": columns}})

    def row(self, chance):
        start = datetime.datetime(2024, 1, 1, tzinfo=datetime.UTC)
        return {
            "mass": chance.choice([round(chance.uniform(0, 50), 2), 6143.0, None]),
            "count": chance.choice([chance.randrange(9), None]),
            **{column: chance.choice(texts) for column, texts in self.CATEGORIES.items()},
            "at": (start + datetime.timedelta(minutes=chance.randrange(300 * 24 * 60))).astimezone(ZONE),
            "note": f"Viel {chance.choice(self.NOTES).title()} hier",
        }

    def answer(self, row):
        days = (row["at"].replace(tzinfo=None) - datetime.datetime(1970, 1, 1)) / datetime.timedelta(1)
        x = [4.5 if row["mass"] is None else row["mass"], 2 if row["count"] is None else row["count"]]
        x += [row[column] == text for column, texts in self.CATEGORIES.items() for text in texts]
        x += [days, np.sin(2 * np.pi * days), *(word in row["note"].lower() for word in self.NOTES)]
        return np.dot(x, self.weights)


class Window:
    """A row is an array of 3 channels and 4 readings."""

    def __init__(self, folder):
        self.folder, self.weights = folder, weights(3, 4)
        weighted_model(folder / "model.onnx", "x", self.weights)
        certify(folder)

    def row(self, chance):
        return np.array([[chance.randrange(-99, 99) / 4 for _ in range(4)] for _ in range(3)])

    def answer(self, row):
        return np.sum(row * self.weights)


class Readings:
    """An input is a window of two columns, and predicts the next heat."""

    def __init__(self, folder, **window):
        self.folder, self.window = folder, {"rows": 3, "ahead": [1], "interval": 60} | window
        self.weights = weights(self.window["rows"], 2)
        weighted_model(folder / "model.onnx", "x", self.weights.T if window.get("by_column") else self.weights)
        self.inputs = {
            "encoding": [{"column": "heat"}, {"column": "load"}],
            "target": "heat",
            "series": {"time": "at", "group": "pump"},
            "window": self.window,
        }
        certify(folder, self.inputs, schema="polyshare/agreement/4")

    def table(self, random, rows=40, pumps="AB"):
        table = pd.DataFrame(random.normal(50, 9, (rows, 2)).round(2), columns=["load", "heat"])
        table["pump"] = random.choice([*pumps], rows)
        minutes = pd.to_timedelta(table.groupby("pump").cumcount(), "min")
        return table.assign(at=(pd.Timestamp("2026-01-31 23:50") + minutes).astype(str))

    def answers(self, table):
        """By the index of each window's last row."""
        series = table.groupby("pump")[["heat", "load"]]
        return sum(series.shift(back) @ row for back, row in enumerate(self.weights[::-1])).dropna()


class Text:
    """A row is a text, which may have no letters."""

    def __init__(self, folder):
        self.folder = folder
        token_model(folder / "model.onnx")
        (folder / "vocab.txt").write_text("\n".join(WORDS) + "\n")
        (folder / "tokenizer_config.json").write_text('{"tokenizer_class": "BertTokenizer"}')
        (folder / "config.json").write_text('{"model_type": "bert"}')
        lengths = {"vocabulary": len(WORDS), "max_length": 64, "tested_length": 64}
        certify(folder, processing={"task": "score", "takes": ["text"], **lengths})

    def row(self, chance):
        return chance.choice(["10 / 10", " ".join(chance.choices(WORDS[5:], k=chance.randrange(2, 7)))])

    def answer(self, row):
        return sum(map(WORDS.index, ["[CLS]", *row.split(), "[SEP]"]))


class Pair(Text):
    """A row is a query and a passage."""

    def row(self, chance):
        return super().row(chance), super().row(chance)

    def answer(self, row):
        return super().answer(row[0]) + 2 * sum(map(WORDS.index, [*row[1].split(), "[SEP]"]))


class Picture:
    """A row has the pixels of an image. The preprocessor scales them to the range from -1 to 1."""

    def __init__(self, folder):
        self.folder, self.weights = folder, weights(3, 5, 6, dtype=np.float32)
        weighted_model(folder / "model.onnx", "pixel_values", self.weights)
        scaling = {"image_processor_type": "ViTImageProcessor", "do_resize": False}
        (folder / "preprocessor_config.json").write_text(json.dumps(scaling))
        lengths = {"vocabulary": 0, "max_length": 0, "tested_length": 0}
        certify(folder, processing={"task": "score", "takes": ["image"], **lengths})

    def row(self, chance):
        return np.frombuffer(chance.randbytes(90), np.uint8).reshape(5, 6, 3)

    def answer(self, row):
        return np.sum((row.transpose(2, 0, 1) / 127.5 - 1) * self.weights)
