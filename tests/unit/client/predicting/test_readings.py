"""Each door answers a table of readings once for each full window. The oracle is pandas' `shift`."""

import numpy as np
import pandas as pd
import pytest

from harness.predictions.doors import Doors
from harness.predictions.evaluator import options
from harness.predictions.models import Readings
from harness.samples.echo_model import echo_model
from harness.samples.parcels import write
from harness.seed import SEED
from polyshare.runner.hardware.model_folder import read_certificate
from polyshare.toolkit.data.files import formats
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Refused
from polyshare.toolkit.data.windows import timing
from polyshare.toolkit.inference import Predictor, examples
from polyshare.toolkit.inference.evaluation.evaluating import evaluate
from polyshare.toolkit.inference.evaluation.failure import Failure
from polyshare.toolkit.inference.evaluation.request import ScoringRequest


@pytest.fixture
def model(tmp_path):
    return Readings(tmp_path)


@pytest.fixture
def table(model):
    return model.table(np.random.default_rng(SEED))


@pytest.fixture
def predictor(model):
    return Doors(model.folder).predictor


def csv(table):
    return table.to_csv(index=False).encode()


def test_any_machines_in_any_parts(tmp_path):
    random = np.random.default_rng(SEED)
    for _ in range(15):
        model = Readings(tmp_path, rows=int(random.integers(2, 9)), by_column=bool(random.integers(2)))
        table = model.table(random, 60, "ABCDEF"[: random.integers(1, 7)])
        whole = formats.read(Source.in_memory("a.csv", csv(table), ".csv"), Options(), ReadingReport())
        size = random.integers(2, 60)
        parts = [whole.rows(start, start + size) for start in range(0, 60, size)]
        batches = list(Doors(tmp_path).predictor.stream_parts(parts, ReadingReport(), {}))
        found = {row: answer for one in batches for row, (answer,) in zip(one.ends, one.outputs["logits"], strict=True)}
        assert found == pytest.approx(model.answers(table).to_dict())


def test_order_is_checked_by_a_date_and_a_time_of_day(model, table):
    rules = read_certificate(model.folder / "certificate.json").rules()
    rules["series"] = {"group": "pump", "day": "date", "clock": "hour"}
    predictor = Predictor(model.folder / "model.onnx", rules)
    moments = pd.to_datetime(table["at"])
    apart = table.drop(columns="at").assign(date=moments.dt.strftime("%Y-%m-%d"), hour=moments.dt.strftime("%H:%M:%S"))
    assert predictor.predict(apart).notices == []
    with pytest.raises(Refused, match="sort the rows by date and hour"):
        predictor.predict(apart[::-1])


def test_every_door(model, table):
    doors, expected = Doors(model.folder), model.answers(table)
    records = table.to_json(orient="records").encode()
    for door in (doors.python, doors.mlflow):
        pd.testing.assert_series_equal(door(table), expected, check_names=False)
    for found in (
        doors.python(table.astype({"at": "M8[s]"}).set_index(["pump", "at"])),
        doors.run("a.csv", csv(table)),
        doors.run("a.json", records),
        doors.serve("a.csv", csv(table)),
        doors.serve("a.json", records),
        doors.open_inference({name: cells.to_numpy() for name, cells in table.items()}),
    ):
        np.testing.assert_allclose(found, expected)
    errors = (expected - table.groupby("pump").heat.shift(-1)).dropna().abs()
    assert doors.evaluate({"a.csv": csv(table), "b.csv": csv(table)}) == pytest.approx((2 * len(errors), errors.mean()))


def test_answers_name_their_last_row_and_never_span_files(model, table, predictor):
    answers = predictor.predict(write(model.folder / "data", {"a.csv": csv(table[:20]), "b.csv": csv(table[20:])}))
    np.testing.assert_allclose(answers.to_pandas().logits, [*model.answers(table[:20]), *model.answers(table[20:])])
    last = answers.records()[-1]
    assert (last["file"], last["row"], last["pump"], last["at"]) == ("data/b.csv", 20, *table.loc[39, ["pump", "at"]])
    assert answers.notices == []


def test_arrays_are_readings_or_whole_windows(model, table, predictor):
    table = table.assign(pump="A")
    readings = table[["heat", "load"]].to_numpy()
    windows = np.stack([readings[start : start + 3] for start in range(38)])
    for data in (readings, readings.tolist(), windows, windows.tolist(), windows.reshape(38, 6), {"x": windows}):
        np.testing.assert_allclose(predictor.predict(data).outputs["logits"][:, 0], model.answers(table))


@pytest.mark.parametrize(
    ("change", "message"),
    [
        (lambda table: table[table.pump == "A"][:2], "has 2 rows, but the model needs 3 consecutive rows"),
        (lambda table: table.groupby("pump").head(2), "the longest series of the table has 2 rows"),
        (lambda table: table[::-1], "column 'at' is not later than"),
        (lambda table: table.set_index(pd.to_datetime(table.pop("at").tolist()))[::-1], "is not later than"),
        (lambda table: table.assign(at="2026-10-25 02:00"), "if summer time ended then.*offset"),
        (lambda table: table.assign(at="2026-10-25 14:00"), "before it: sort the rows"),
        (lambda table: table.assign(at="noon"), "column 'at' is no date or number"),
        (lambda table: table.assign(load=np.inf), "column 'load' has inf"),
        (lambda table: table.assign(at=table.index / 10), "another step than the usual interval of 60.*span_gaps"),
        (lambda table: table.rename(columns={"pump": "tag", "at": "ts"}), "no column 'pump', but 'tag', 'ts'.*group="),
        (lambda table: table.rename(columns={"at": "ts"}), "no column 'at', but 'ts'.*time=COLUMN"),
        (lambda table: np.ones((5, 2, 3)), "transpose them"),
        (lambda table: table.drop(columns="pump"), "is not later than.*group=COLUMN"),
        (lambda table: table.assign(heat=table.heat.drop(7)), "row 8, column 'heat' has no value"),
        (lambda table: table.assign(pump=table.pump.drop(7)), "row 8, column 'pump' is empty"),
        (lambda table: table.assign(at=table["at"].drop(7)), "row 8, column 'at' has no time"),
    ],
)
def test_refusals(table, predictor, change, message):
    with pytest.raises(Refused, match=message):
        predictor.predict(change(table))


@pytest.mark.parametrize(
    ("change", "notice"),
    [
        (lambda table: table.drop(index=20), "1 reading after a gap"),
        (lambda table: table.drop(columns="at").assign(volts=table.load, site="x"), "its order is not checked"),
        (lambda table: table[table.pump == "A"][:3].rename(columns={"pump": "tag"}).assign(n=[1, 2, 3]), "one series"),
        (lambda table: table.assign(pump=[*table.pump[:39], "C"]), "1 of the 3 series in the table got no answer"),
        (lambda table: table.drop(columns="at"), "its order is not checked"),
    ],
)
def test_notices(table, predictor, change, notice):
    (found,) = (line for line in predictor.predict(change(table)).notices if not line.startswith("left out"))
    assert notice in found


def test_other_names_of_the_machine_and_the_time_can_be_stated(model, table, predictor):
    renamed = table.rename(columns={"pump": "tag", "at": "ts"})
    for time in "ts", "none":
        found = predictor.predict(renamed, {"group": "tag", "time": time})
        np.testing.assert_allclose(found.to_pandas().logits, model.answers(table))
        assert scores(model, renamed, group="tag", time=time)["rows"] == 34


def test_windows_span_only_such_gaps_as_in_the_training(tmp_path, table):
    at = pd.to_datetime(table["at"]) + pd.to_timedelta(10 * (table.index >= 20), "min")
    table = table.assign(at=at.astype(str))
    model = Readings(tmp_path)
    apart = pd.concat([model.answers(table[:20]), model.answers(table[20:])])
    pd.testing.assert_series_equal(Doors(tmp_path).python(table), apart, check_names=False)
    assert (scores(model, table)["rows"], scores(model, table, span_gaps=True)["rows"]) == (28, 34)
    assert len(Doors(tmp_path).predictor.predict(table, {"span_gaps": "true"})) == 36
    Readings(tmp_path, **timing(np.array([60, 60, 600])))
    assert len(Doors(tmp_path).python(table)) == 36


def test_machine_is_the_same_with_another_kind_of_space(table, predictor):
    assert len(predictor.predict(table[table.pump == "A"][:3].assign(pump=["P 1", "P\xa01", " P 1"]))) == 1


def test_short_file_among_others_gets_a_notice(model, table, predictor):
    answers = predictor.predict(write(model.folder / "data", {"a.csv": csv(table[:1]), "b.csv": csv(table)}))
    assert (len(answers), "a.csv has 1 row" in answers.notices[0]) == (36, True)


def test_end_of_summer_time_is_no_step_back(table, predictor):
    at = pd.date_range("2026-10-25 00:40Z", periods=40, freq="min").tz_convert("Europe/Vienna")
    assert predictor.predict(table.assign(pump="A", at=at)).notices == []


def test_examples_stand_in_the_last_row_of_their_window(model, table, predictor):
    def compare(answers):
        file = Source.in_memory("a.csv", csv(table.assign(polyshare_answer=answers)), ".csv")
        return examples.compare(predictor, file, model.folder)

    answers = model.answers(table)[::2]
    assert (compare(answers).examples, compare(answers).differences) == (18, [])
    assert len(compare(answers.shift(1)).differences) > 10
    with pytest.raises(Refused, match="line 2 ends no window of 3 rows"):
        compare(1.5)


def scores(model, table, **more):
    request = ScoringRequest.of(options(Doors(model.folder).rules, **more))
    return evaluate(model.folder, write(model.folder / "data", {"a.csv": csv(table)}), request)


def test_each_step_of_a_forecast_is_scored(tmp_path, table):
    model = Readings(tmp_path, rows=2, ahead=[1, 2, 3, 4])
    echo_model(tmp_path / "model.onnx", x=("float64", 4))  # its third answer is the last heat
    heat = table.groupby("pump").heat
    errors = (heat.shift(-3) - table.heat)[heat.shift(1).notna() & heat.shift(-4).notna()]
    third = scores(model, table)["targets"][2]
    assert (third["name"], third["scores"]["mae"]["value"]) == ("heat+3", pytest.approx(errors.abs().mean()))


def test_model_never_sees_the_label_that_it_is_scored_on(tmp_path, table):
    with pytest.raises(Failure, match="takes column 'heat' as an input"):
        scores(Readings(tmp_path, ahead=[0]), table)
    with pytest.raises(Failure, match="needs readable data"):
        scores(Readings(tmp_path), table, blind=True, target="heat")
