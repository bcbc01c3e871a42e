"""standalone.onnx makes the predictor's features of any cell that it doesn't flag, and it flags no clean cell.

The model here answers with its own input, so that no wrong feature can hide behind a tree.
"""

import json
import math
import random
import unicodedata
from contextlib import nullcontext
from datetime import datetime, timedelta

import numpy as np
import onnx
import onnxruntime
import pytest
from onnx import TensorProto, helper

from harness.seed import SEED
from polyshare.toolkit.data.cells import prose
from polyshare.toolkit.inference import Predictor, Refused
from polyshare.toolkit.programs.gate.standalone import assembly, opsets, writing
from tests.translation.tables.device import check_in_oldest_runtime
from tests.translation.tables.generator import as_csv

ROWS = 150
CATEGORIES = ["Graz", "St. Pölten", "Straße", "a", "A", "007", "1", "2.5", "東京", "None", "2024-01-31", "µs", "x\\y"]
TEXT = """Pump leak ÜBERDRUCK Größe STRASSE кВт МегаФон ΟΔΟΣ λόγος İstanbul 東京の水 がス m² µm ½ ™ ﬁlter Ｐump iPhone
don´t it's 12,5 naïve Việt हिन्दी বাংলা ทำงาน مُحَمَّد 한국어 😀 … ① Ⓐ"""
PROSE = TEXT.split()
ZONES = {
    "no zone": {},
    "a region": {"zone": "Europe/Vienna"},
    "a region with half hours": {"zone": "Australia/Lord_Howe"},
    "one offset": {"offsets": ["-03:30"]},
    "two offsets": {"offsets": ["+01:00", "+02:00"]},
}


def echo(folder, width, dtype=TensorProto.DOUBLE):
    """A model that answers with its input, and with 7e7 for NaN."""
    tensors = [[helper.make_tensor_value_info(name, dtype, [None, width])] for name in ("X", "features")]
    nodes = [helper.make_node("IsNaN", ["X"], ["gap"]), helper.make_node("Where", ["gap", "mark", "X"], ["features"])]
    graph = helper.make_graph(nodes, "echo", *tensors, [helper.make_tensor("mark", dtype, [], [7e7])])
    onnx.save(
        helper.make_model(graph, opset_imports=[helper.make_opsetid("", 18)], ir_version=8), folder / "model.onnx"
    )
    return folder / "model.onnx"


class Device:
    def __init__(self, folder, encoding, data=None, **rules):
        """A model of one column may answer an empty row, so that its gaps show."""
        reading = rules.get("reading", {})
        parameters = {"empty_rows": str(len({one["column"] for one in encoding}) == 1), **reading.get("parameters", {})}
        self.rules = {"encoding": encoding, **rules, "reading": reading | {"parameters": parameters}}
        self.model = echo(folder, len(encoding) * rules.get("window", {}).get("rows", 1))
        self.figures = writing.write(self.model, self.rules, data, {}, folder / "standalone")
        self.described = json.loads((folder / "standalone.json").read_text())
        self.session = onnxruntime.InferenceSession(folder / "standalone.onnx")
        check_in_oldest_runtime(folder)

    def run(self, **columns):
        kinds = {column["name"]: float if column["kind"] == "number" else object for column in self.described["inputs"]}
        return self.session.run(None, {name: np.array(cells, kinds[name]) for name, cells in columns.items()})

    def flags(self, cells):
        """The cells that the file flags. All others must get the features that `run` makes of a CSV file."""
        features, refused = self.run(cell=cells)
        answered = [(cell, "filler") for cell, is_refused in zip(cells, refused, strict=True) if not is_refused]
        table = as_csv(["cell", "other"], [("" if cell != cell else cell, other) for cell, other in answered])
        expected = Predictor(self.model, self.rules).predict_file("rows.csv", table.encode()).outputs["features"]
        is_same = np.isclose(features[~refused], expected, 1e-13, 2e-9).all(1)
        assert [cell for (cell, _), same in zip(answered, is_same, strict=True) if not same] == []
        assert np.isnan(features[refused]).all()
        return [cell for cell, is_refused in zip(cells, refused, strict=True) if is_refused]


def respelled(chance, text):
    changes = (
        str.upper, str.lower, str.swapcase, str.title, " {} ".format, "{}.0".format, "\ufeff{}".format,
        lambda text: unicodedata.normalize("NFD", text), lambda text: text.replace(" ", "\xa0 "),
        lambda text: text.replace("a", "ａ").replace("ß", "ſſ"), lambda text: text.lstrip("0"),
    )  # fmt: skip
    for change in chance.sample(changes, chance.randint(1, 3)):
        text = change(text)
    return text


def test_categories(tmp_path):
    encoding = [{"column": "cell", "equals": text, "missing": float(text == "None")} for text in CATEGORIES]
    device, chance = Device(tmp_path, encoding), random.Random(SEED)
    assert (
        device.flags([*CATEGORIES, "", "NA", "GRAZ", "7", "7.0", "true", "Wien", "Łódź", "Gießen", "大阪", "8"]) == []
    )
    others = [respelled(chance, chance.choice([*CATEGORIES, "true", "NA"])) for _ in range(10 * ROWS)]
    assert " Graz " in device.flags([" Graz ", "2024-01-31 00:00:00.000", *others])


def test_texts(tmp_path):
    chance = random.Random(SEED)
    known = sorted(set(prose.words(TEXT)))
    device = Device(tmp_path, [{"column": "cell", "word": word, "idf": 1 + chance.random()} for word in known])
    clean = [chance.choice(" -,\n").join(chance.choices(PROSE, k=chance.randint(1, 9))) for _ in range(ROWS)]
    clean = [unicodedata.normalize("NFC", text) for text in clean]
    assert device.flags(["", "...", "Unbekannte Wörter", *clean]) == []
    letters = [chr(code) for code in range(32, 0x1F200) if unicodedata.category(chr(code))[0] != "C"]
    strange = [f"{chance.choice(PROSE)}{chance.choice(letters)}{chance.choice(['', *PROSE])}" for _ in range(20 * ROWS)]
    device.flags([*strange, *(respelled(chance, text) for text in clean), "ｶﾞｽ", "مُحَمَّد"])
    assert device.flags(["pump", "Gro\u0308ße"]) == ["Gro\u0308ße"]


@pytest.mark.parametrize("zone", ZONES)
def test_dates(tmp_path, zone):
    waves = [
        {"column": "cell", "time": time, "wave": wave, "cycles": cycles}
        for time in ("hour", "weekday", "month")
        for wave, cycles in (("sin", 1), ("cos", 1), ("sin", 3))
    ]
    device = Device(tmp_path, [{"column": "cell", "time": "days", "missing": 19754.25, **ZONES[zone]}, *waves])
    chance = random.Random(SEED)
    near_changes = [datetime(2024, 3, 31), datetime(2024, 10, 27), datetime(2025, 1, 1), datetime(2024, 10, 6)]
    moments = [start + timedelta(minutes=15 * step) for start in near_changes for step in range(-60, 30)]
    moments += [datetime(1995, 1, 1) + timedelta(seconds=chance.uniform(0, 2e9)) for _ in range(ROWS)]
    offsets = ZONES[zone].get("offsets", []) if zone == "two offsets" else ["Z", "+05:45", "-0800", "+14"]
    clean = ["", "2024-02-29 9:05", "1600-02-29 00:00", "1969-12-31T23:59:59.999999", "9999-12-31T00:00"]
    for moment in moments:
        clock = moment.isoformat(chance.choice("T "), chance.choice(["minutes", "seconds", "auto"]))
        clean.append(clock + chance.choice(["", *offsets]))
    assert device.flags(clean) == []
    wrong = [
        "2024-01-31",
        "2023-02-29",
        "1900-02-29",
        "2024-04-31",
        "2024-13-01",
        "31.01.2024",
        "2024-01-31T24:00",
        "1706659200",
        "x",
    ]
    assert device.flags(["2024-01-31 00:00", *wrong]) == wrong
    assert bool(device.flags(["2024-01-31 00:00", "2024-01-31T10:00+03:00"])) == (zone == "two offsets")


DAYS = {"column": "cell", "time": "days", "missing": 19754.0, "years": [2024, 2025]}
HOURS = [DAYS, {"column": "cell", "time": "hour", "wave": "sin", "cycles": 1}]
UNSET = ["1970-01-01 00:00:07", "1969-12-31T19:00", "2000-01-01 00:05"]


@pytest.mark.parametrize(
    ("encoding", "parameters", "clean", "wrong"),
    [
        (HOURS, {}, ["2024-03-01 00:00", "1995-01-01 10:00"], ["2024-03-01", "2024-03-01T00:00Z", *UNSET]),
        (HOURS, {"midnight": "true", "zone": "Europe/Vienna"}, ["2024-03-01", "2024-07-01T12:00Z"], UNSET),
        (HOURS, {"missing": "cell:1970-01-01", "valid": "2000"}, UNSET[::2], UNSET[1:2]),
        ([DAYS], {}, ["2024-03-01", "2024-03-01T00:00:00.000Z"], ["2024-02-29T23:00Z", "1970-01-01"]),
    ],
)
def test_doubtful_dates(tmp_path, encoding, parameters, clean, wrong):
    device = Device(tmp_path, encoding, reading={"separator": ",", "parameters": parameters})
    assert device.flags(["", *clean, *wrong]) == wrong


def test_truth_values_find_their_category(tmp_path):
    device = Device(tmp_path, [{"column": "cell", "equals": text} for text in ("no", "yes")])
    assert device.run(cell=["true", "False", "1", "N"])[0].tolist() == [[0, 1], [1, 0], [0, 1], [1, 0]]
    assert device.flags(["TRUE", "0.0", "tRuE", " on ", "2"]) == ["tRuE", " on "]


def test_row_without_any_value_is_refused(tmp_path):
    encoding = [{"column": "heat", "missing": 1.5}, {"column": "town", "equals": "Graz"}, DAYS | {"column": "day"}]
    encoding.append({"column": "note", "word": "leak", "idf": 1.0})
    device = Device(tmp_path, encoding, reading={"parameters": {"missing": "-999,inf"}})
    heat = [math.nan, -999, math.inf, 2, math.nan, math.nan, math.nan]
    town, day, note = ["", " NA", "", "", "Linz", "", ""], [*[""] * 5, "2024-03-01", ""], [*[""] * 6, "fine"]
    assert device.run(heat=heat, town=town, day=day, note=note)[1].tolist() == [True] * 3 + [False] * 4


def test_times_of_day_and_dates_of_format_2(tmp_path):
    hour = {"column": "cell", "time": "hour"}
    device = Device(tmp_path, [hour | {"missing": 12.0}, hour | {"wave": "cos", "cycles": 2}])
    assert device.flags(["", "00:00", "9:05", "23:59:59.5", "5:30 pm", "25:00"]) == ["5:30 pm", "25:00"]
    parts = [{"column": "cell", "part": part, "missing": 3.0} for part in ("days", "month", "weekday")]
    assert Device(tmp_path, parts).flags(["", "2024-02-29", "2025-12-31 23:00"]) == []


@pytest.mark.parametrize(
    ("feature", "reading", "clean", "wrong"),
    [
        (
            {"bounds": [10, 30], "missing": 20.0},
            {},
            [math.nan, -40, 500, 1e9],
            [-999, 9999.9, 65535, 1e20, 1e35, math.inf],
        ),
        ({"bounds": [0, 2000]}, {}, [math.nan, 999], [-999]),
        ({"bounds": [10, 30], "missing": 20.0}, {"parameters": {"missing": "cell:-99.9"}}, [-99.9], [-999]),
        ({"bounds": [10, 30]}, {"parameters": {"valid": "999"}}, [999], [9999]),
        ({"clock": [1.7e9, 1.8e9]}, {"unix_times": {"cell": "s"}}, [1.9e9, 9e8], [1.7e12, 0, 3600]),
    ],
)
def test_numbers(tmp_path, feature, reading, clean, wrong):
    device = Device(tmp_path, [{"column": "cell", **feature}], reading=reading)
    assert device.flags([*clean, *wrong]) == wrong


@pytest.mark.parametrize(
    ("allowed", "clean", "wrong"),
    [
        ([100_000_000, 7], [7, 100_000_000], [100_000_001, math.nan]),
        ([float(np.float32(0.1)), None], [0.1, math.nan], [0.2]),
    ],
)
def test_only_allowed_numbers_get_an_answer(tmp_path, allowed, clean, wrong):
    device = Device(tmp_path, [{"column": "cell"}], allowed={"X": [allowed]})
    assert device.run(cell=[*clean, *wrong])[1].tolist() == [False] * len(clean) + [True] * len(wrong)
    for cell in wrong:
        with pytest.raises(Refused, match="unknown category"):
            Predictor(device.model, device.rules).predict([{"cell": cell}])
    assert len(Predictor(device.model, device.rules).predict([{"cell": cell} for cell in clean])) == len(clean)


def test_shares_and_gaps_that_the_model_refuses(tmp_path):
    device = Device(tmp_path, [{"column": "cell", "unit": "%", "bounds": [0, 0.3]}], refuses_nan=True)
    assert device.run(cell=[0, 0.12, 0.9, 1, 12, math.nan])[1].tolist() == [False] * 3 + [True] * 3
    assert device.described["inputs"] == [{"name": "cell", "kind": "number", "unit": "0.12 for 12%"}]


@pytest.mark.parametrize("by_column", [False, True])
@pytest.mark.parametrize("is_dated", [False, True])
def test_windows_span_no_gap(tmp_path, by_column, is_dated):
    minutes = [0, 1, 2, 3, 9, 10, 11, 11, 12, 13, 14, 15, 16]
    times = [f"2024-01-31T10:{minute:02}" if is_dated else 60 * minute for minute in minutes]
    heat = [*range(10, 22), math.nan]
    (tmp_path / "data").mkdir()
    (tmp_path / "data/rows.csv").write_text(as_csv(["at", "heat", "load"], [(times[at], at, 1) for at in range(4)]))
    rules = {"window": {"rows": 3, "by_column": by_column, "interval": 60.0}, "series": {"time": "at"}}
    device = Device(tmp_path, [{"column": "heat"}, {"column": "load"}], tmp_path / "data", **rules)
    windows, refused = device.run(heat=heat, load=[1] * len(heat), at=times)
    assert np.flatnonzero(~refused).tolist() == [0, 1, 4, 7, 8, 9]
    assert windows[1].tolist() == ([11, 12, 13, 1, 1, 1] if by_column else [11, 1, 12, 1, 13, 1])
    assert (device.described["window"], device.figures["real_rows"]) == (3, 2)


def test_any_name_of_a_column_works_and_the_file_passes_its_own_test(tmp_path):
    encoding = [{"column": "features", "bounds": [0, 9]}, {"column": "length", "word": "öl", "idf": 1.0}]
    encoding += [{"column": "refused", "equals": "yes"}, {"column": "X"}, {"column": "Größe (m)", "missing": 1.5}]
    device = Device(tmp_path, encoding)
    onnx.checker.check_model(tmp_path / "standalone.onnx")
    test = device.described["test"]
    assert (list(test["outputs"]), device.described["refused"]) == (["features_", "refused_"], "refused_")
    assert [array.ravel().tolist() for array in device.run(**test["inputs"])] == list(test["outputs"].values())


@pytest.mark.parametrize(("cell", "has_file"), [("-999,Graz", True), ("5,gRaZ", False)])
def test_file_may_flag_most_real_rows_only_if_the_predictor_refuses_them(tmp_path, cell, has_file):
    (tmp_path / "data").mkdir()
    (tmp_path / "data/rows.csv").write_text("size,town\n" + f"{cell}\n" * 9 + "4,Graz\n")
    encoding = [{"column": "size", "bounds": [0, 9]}, {"column": "town", "equals": "Graz"}]
    with nullcontext() if has_file else pytest.raises(assembly.Impossible, match="flags most"):
        assert Device(tmp_path, encoding, tmp_path / "data").figures["flagged_real_rows"] == 9


def test_made_up_rows_take_the_valid_value_of_their_own_feature(tmp_path):
    encoding = [{"column": "town", "equals": town} for town in ("Graz", "Linz")]
    encoding += [{"column": "made"}, {"column": "seen"}]
    rules = {"valid_values": {"X": [0, 1, 1.7e12, 1.7e9]}, "reading": {"unix_times": {"made": "ms", "seen": "s"}}}
    features, refused = Device(tmp_path, encoding, **rules).run(town=["Linz"], made=[1.8e12], seen=[1.8e9])
    assert (features.tolist(), refused.tolist()) == ([[0, 1, 1.8e12, 1.8e9]], [False])


def test_model_of_prepared_values_gets_no_file(tmp_path):
    with pytest.raises(assembly.Impossible, match="needs prepared values"):
        Device(tmp_path, [{"column": "cell"}], preprocessing={"takes": "prepared", "reason": "scaled"})
    assert not list(tmp_path.glob("standalone.*"))


@pytest.mark.parametrize("feature", [{"equals": "👎 bad"}, {"word": "bad", "idf": 1.0}])
def test_a_cell_that_is_no_utf_8_gets_its_answer_or_is_refused_alone(tmp_path, feature):
    device = Device(tmp_path, [{"column": "cell", **feature}])
    of_java, of_latin_1 = b"\xed\xa0\xbd\xed\xb1\x8e bad", "böse bad".encode("latin-1")
    cells = np.array(["👎 bad".encode(), of_java, of_java + b" ", of_latin_1, b"good"], "S20")
    features, refused = device.session.run(None, {"cell": cells})
    assert refused.tolist() == [False, "word" in feature, True, True, False]
    assert features[~refused].ravel().tolist() == ([1, 0] if "word" in feature else [1, 1, 0])


@pytest.mark.parametrize("dtype", [TensorProto.INT64, TensorProto.UINT8, TensorProto.BOOL])
def test_a_refused_row_gets_no_class_and_a_new_opset_is_lowered(tmp_path, dtype):
    given = helper.make_tensor_value_info("X", TensorProto.FLOAT, [None, 1])
    label = helper.make_tensor_value_info("label", dtype, [None, 1])
    graph = helper.make_graph([helper.make_node("Cast", ["X"], ["label"], to=dtype)], "label", [given], [label])
    onnx.save(helper.make_model_gen_version(graph, opset_imports=[helper.make_opsetid("", 22)]), tmp_path / "m.onnx")
    rules = {"encoding": [{"column": "cell", "bounds": [0, 1]}]}
    writing.write(tmp_path / "m.onnx", rules, None, {}, tmp_path / "standalone")
    labels, _ = onnxruntime.InferenceSession(tmp_path / "standalone.onnx").run(None, {"cell": np.array([0, 1, -999.0])})
    assert labels.ravel().tolist() == [0, 1, assembly.NO_INTEGER]
    check_in_oldest_runtime(tmp_path)


def test_a_model_keeps_the_opset_of_its_newest_operator():
    tensors = [[helper.make_tensor_value_info(name, TensorProto.FLOAT, [None, 2])] for name in "xy"]
    scale = helper.make_tensor("scale", TensorProto.FLOAT, [2], [1, 1])
    graph = helper.make_graph([helper.make_node("RMSNormalization", ["x", "scale"], ["y"])], "new", *tensors, [scale])
    lowest = opsets.lowest(helper.make_model_gen_version(graph, opset_imports=[helper.make_opsetid("", 23)]))
    assert lowest.opset_import[0].version == 23
    assert opsets.oldest_runtime({"": 23, "ai.onnx.ml": 2}) == "1.23"
