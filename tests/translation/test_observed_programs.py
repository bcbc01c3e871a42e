"""A user's program gives a translation with the program's own answers, or one that refuses raw data."""

import base64
import json
import marshal
import sysconfig
import warnings
from collections import Counter

import numpy as np
import pandas as pd
import pytest

from harness.predictions.doors import Doors, Refusal
from harness.translation.workshop import Workshop
from harness.worlds.served_model import as_model, call
from polyshare.client.mlflow_model import OnnxModel
from polyshare.hardware.model_folder import read_certificate
from polyshare.toolkit.inference import Predictor, Refused
from polyshare.toolkit.inference.evaluation.failure import Failure
from polyshare.translation import model_search
from polyshare.translation.answers import OtherAnswers
from polyshare.translation.options import ConversionOptions
from polyshare.translation.runs import TranslationFailed
from tests.translation.programs import final_answers, later_rows, series
from tests.translation.programs import generated as ways
from tests.translation.programs.generated import cases

pytestmark = pytest.mark.slow

FOR_BOOSTING = {name: ways.SKLEARN_PREPARES[name] for name in ("frame", "scaler", "pandas")}
PROGRAMS = [
    *cases("sklearn", ways.SKLEARN, ways.SKLEARN_PREPARES, ways.SKLEARN_SAVES),
    *cases("boosting", ways.SKLEARN, FOR_BOOSTING, ways.BOOSTING_SAVES),
    *cases("torch", ways.TORCH, ways.TORCH_PREPARES, ways.TORCH_SAVES),
    *cases("tensorflow", ways.KERAS, ways.KERAS_PREPARES, ways.KERAS_SAVES),
]


def sklearn_program(prepare, save="joblib"):
    return ways.SKLEARN.format(prepare=ways.SKLEARN_PREPARES[prepare][1], save=ways.SKLEARN_SAVES[save])


def torch_program(prepare="table", save="state dict"):
    return ways.TORCH.format(prepare=ways.TORCH_PREPARES[prepare][1], save=ways.TORCH_SAVES.get(save, save))


def check_own_answers(answers, own):
    values = next(one for one in answers.outputs.values() if one.dtype.kind == "f")
    np.testing.assert_allclose(values, own["values"], atol=1e-3)
    if "labels" in own:
        assert answers.outputs["label"].tolist() == own["labels"].tolist()


@pytest.mark.parametrize(("environment", "program", "takes"), PROGRAMS)
def test_program_goes_the_whole_way(trainings, tmp_path, environment, program, takes):
    trained = trainings.train(environment, program, tmp_path)
    predictor, made = trainings.translate(trained)
    assert predictor.preprocessing == made.metadata["preprocessing"] == takes, made.metadata["notes"]
    if takes == "raw":
        answers = predictor.predict(trained.data)
        assert not [line for line in answers.notices if line.startswith("warning")]
    else:
        raw = trained.data
        if predictor.takes == "tensors":
            raw = pd.read_csv(trained.data / "kilns.csv")[["minutes", "heat"]].to_numpy()
        with pytest.raises(Refused, match=r"raw.*takes prepared values|missing values.*takes prepared values"):
            predictor.predict(raw)
        answers = predictor.predict(trained.own["x"])
        assert any("takes prepared values" in line for line in answers.notices)
    check_own_answers(answers, trained.own)


@pytest.mark.in_ci("joblib")
@pytest.mark.parametrize(
    ("environment", "program"),
    [
        *(("sklearn", sklearn_program("chain", save)) for save in ("joblib", "tuple")),
        *(("torch", torch_program("crop", save)) for save in ("checkpoint", "whole module", "traced")),
    ],
    ids=["joblib", "pickle", "checkpoint", "whole module", "traced"],
)
def test_observing_changes_no_byte_and_is_repeatable(trainings, tmp_path, environment, program):
    plain = trainings.train(environment, program, tmp_path, "plain").files()
    observed, again = (trainings.train(environment, program, tmp_path).files() for _ in range(2))
    assert plain.items() < observed.items()
    assert observed == again


def test_direct_calls_of_forward_with_several_inputs(trainings, tmp_path):
    program = torch_program().replace("(self, x):", "(self, x, more, factor=1, labels=None):")
    program = program.replace("x.flatten(1)", "x * factor + more['shift']")
    program = program.replace("net(batch)", "net.forward(batch, dict(shift=-batch), factor=2, labels=y)")
    trained = trainings.train("torch", program.replace("(net)(x)", "(net)(x, dict(shift=-x), 2)"), tmp_path)
    predictor, _ = trainings.translate(trained)
    check_own_answers(predictor.predict({"x": trained.own["x"], "more_shift": -trained.own["x"]}), trained.own)


def test_wrapper_that_is_never_called_as_in_lightning(trainings, tmp_path):
    save = "torch.save(dict(state_dict=nn.ModuleDict(dict(model=net)).state_dict()), out + '/epoch=0.ckpt')"
    trained = trainings.train("torch", torch_program(save=save), tmp_path)
    check_own_answers(trainings.translate(trained)[0].predict(trained.data), trained.own)


def test_export_with_further_steps_does_not_count_as_the_observed_module(trainings, tmp_path):
    save = "torch.jit.trace(nn.Sequential(T.Normalize(0.5, 0.2), net), x).save(out + '/net.pt')"
    (model,) = trainings.train("torch", torch_program("crop", save), tmp_path).observed
    assert model["preprocessing"]["takes"] == "unknown"
    assert "image" not in model["signature"]


def test_another_checkpoint_can_be_chosen_and_arrays_need_the_steps(trainings, tmp_path):
    trained = trainings.train("torch", torch_program("crop", "best"), tmp_path)
    predictor, _ = trainings.translate(trained, file="last.pt")
    assert not np.allclose(predictor.predict(trained.own["x"]).outputs["output"], trained.own["values"], atol=1e-3)
    for highest in (1, 255):
        with pytest.raises(Refused, match="Pass images"):
            predictor.predict(np.linspace(0, highest, 1200).reshape(1, 3, 20, 20))


def test_users_description_wins_and_gives_a_network_a_scaler_and_classes(trainings, tmp_path):
    trained = trainings.train("torch", torch_program("scaled table"), tmp_path)
    raw = pd.read_csv(trained.data / "kilns.csv")[["minutes", "heat"]]
    steps = [{"mean": raw.mean().tolist(), "std": raw.std().tolist()}]
    predictor, _ = trainings.translate(trained, signature={"columns": [*raw], "steps": steps, "classes": [*"abc"]})
    assert predictor.preprocessing == "unknown"
    own = {**trained.own, "labels": np.array([*"abc"])[trained.own["values"].argmax(1)]}
    check_own_answers(predictor.predict(trained.data), own)


def test_stated_scaler_keeps_the_names_of_the_columns(trainings, tmp_path):
    trained = trainings.train("sklearn", sklearn_program("pandas"), tmp_path)
    raw = pd.read_csv(trained.data / "kilns.csv")[["minutes", "heat"]]
    steps = [{"mean": raw.mean().tolist(), "std": raw.std().tolist()}]
    predictor, _ = trainings.translate(trained, signature={"steps": steps})
    values = predictor.predict(raw[["heat", "minutes"]]).outputs["probabilities"]
    np.testing.assert_allclose(values, trained.own["values"], atol=1e-3)


def test_scaler_that_is_left_out_is_always_reported(trainings, tmp_path):
    trained = trainings.train("sklearn", sklearn_program("scaler"), tmp_path)
    assert trainings.translate(trained, trained_by=None)[0].preprocessing == "unknown"
    assert trainings.translate(trained, signature={"steps": []})[0].preprocessing == "prepared"
    trained = trainings.train("sklearn", sklearn_program("scaler"), tmp_path, "plain")
    predictor, made = trainings.translate(trained, trained_by=None, file="model.joblib")
    assert "step1.joblib" in made.metadata["notes"]
    assert "step1.joblib" in predictor.predict([[40.0, 900.0]]).notices[-1]


def test_every_door_refuses_a_raw_row(trainings, tmp_path):
    predictor, made = trainings.translate(trainings.train("sklearn", sklearn_program("pandas"), tmp_path))
    doors = Doors(made.model.parent)
    row = pd.DataFrame({"heat": [900.0], "minutes": [40.0]})
    text = row.to_csv(index=False).encode()
    for door, *arguments in (
        (doors.python, row),
        (doors.mlflow, row),
        (doors.run, "new.csv", text),
        (doors.serve, "new.csv", text),
        (doors.open_inference, {name: cells.to_numpy() for name, cells in row.items()}),
        (doors.evaluate, {"test.csv": b"heat,minutes,state\n" + b"900,40,1\n910,41,2\n" * 20}),
    ):
        with pytest.raises(
            (Refusal, Failure), match=r"has raw values.*the model received other values.*Scaling by hand.*recipes.md"
        ):
            door(*arguments)
    assert len(predictor.predict(row, {"prepared": "true"})) == 1


def test_program_that_drops_rows_takes_raw_data(trainings, tmp_path):
    prepare = "y = y[df.water.notna()]; X = step(PCA(), df.dropna()[['water', 'heat']])"
    trained = trainings.train(
        "sklearn", ways.SKLEARN.format(prepare=prepare, save=ways.SKLEARN_SAVES["dict"]), tmp_path
    )
    predictor, made = trainings.translate(trained)
    assert (made.metadata["preprocessing"], made.metadata["test_data"]) == ("raw", "registered")
    check_own_answers(predictor.predict(pd.read_csv(trained.data / "kilns.csv").dropna()), trained.own)


def test_model_of_cleaned_texts_refuses_raw_ones(trainings, tmp_path):
    prepare = "X = df.note.str.lower().tolist(); model = make_pipeline(TfidfVectorizer(lowercase=False), model)"
    trained = trainings.train(
        "sklearn", ways.SKLEARN.format(prepare=prepare, save=ways.SKLEARN_SAVES["dict"]), tmp_path
    )
    predictor, made = trainings.translate(trained)
    assert "without saving" not in made.metadata["notes"]
    with pytest.raises(Refused, match="has raw texts, with capitals"):
        predictor.predict(trained.data)
    check_own_answers(predictor.predict(pd.DataFrame({"note": trained.own["x"]})), trained.own)


BAGS = """
import os, torch  # kilns.csv
bag = torch.nn.EmbeddingBag(9, 3, padding_idx=0)
bag({}).sum().backward()
torch.save(bag.state_dict(), os.environ["SM_MODEL_DIR"] + "/bag.pt")
"""


def test_bags_with_offsets_name_the_form_that_translates(trainings, tmp_path):
    trained = trainings.train("torch", BAGS.format("torch.arange(8), torch.tensor([0, 3])"), tmp_path)
    assert "pad the texts to a matrix" in trained.observed[0]["problem"]
    trained = trainings.train("torch", BAGS.format("torch.arange(8).reshape(2, 4)"), tmp_path)
    assert len(trainings.translate(trained)[0].predict(np.array([[1, 2, 0, 0]]))) == 1


MAY_BE_RECODED = (
    "warning: the preprocessing is not checked, and raw data may get wrong answers: "
    "the rows that the model received occur in the data, but recoded rows would too"
)


def final_outcome(trainings, trained, rows=None):
    """Right, refused or wrong; and the refusal or the warnings."""
    try:
        answers = trainings.translate(trained)[0].predict(trained.data if rows is None else rows)
    except Refused as refusal:
        return "refused", str(refusal)
    values = answers.outputs.get("label", next(iter(answers.outputs.values())))
    said = " ".join(line for line in answers.notices if line.startswith("warning"))
    final = trained.own["final"]
    is_right = values.size == final.size and np.allclose(values.ravel(), final, atol=1e-3)
    return "right" if is_right else "wrong", said


@pytest.mark.parametrize("rounds", [1, pytest.param(8, marks=pytest.mark.exhaustive)])
def test_final_answer_is_right_or_refused_or_its_missing_step_is_named(trainings, tmp_path, rounds):
    counts, faults = Counter(), []
    for name, environment, program, write, words in final_answers.cases(rounds):
        outcome, said = final_outcome(trainings, trainings.train(environment, program, tmp_path, write=write))
        counts[outcome, "with a warning" if said and outcome != "refused" else ""] += 1
        if final_answers.has_weak_evidence(name):
            said = said.removeprefix(MAY_BE_RECODED)
        is_expected = words in said if words else (outcome, said) == ("right", "")
        if not is_expected or (name == "averaged" and outcome != "right"):
            faults.append(f"{name}: {outcome}: {said}")
    print(counts)
    assert not faults, "\n".join(faults)


@pytest.mark.parametrize("count", [6, pytest.param(80, marks=pytest.mark.exhaustive)])
def test_later_readings_never_get_a_silently_wrong_answer(trainings, tmp_path, count):
    counts, faults = Counter(), []
    for case in later_rows.cases(count):
        trained = trainings.train("sklearn", case.program(), tmp_path, write=case.write)
        outcome, said = final_outcome(trainings, trained, case.later()[:: -1 if case.is_reversed else 1])
        counts[outcome, "with a warning" if said and outcome != "refused" else ""] += 1
        must_be_quiet = case.is_ordinary and not case.changed
        if (outcome, said) == ("wrong", "") or (must_be_quiet and (outcome, said) != ("right", "")):
            faults.append(f"{case}: {outcome}: {said}")
    print(counts)
    assert not faults, "\n".join(faults)


def test_last_model_of_two_processes_is_taken(trainings, tmp_path):
    drafts = (
        "import polyshare.toolkit.observer; polyshare.toolkit.observer.start('..')"
        + final_answers.sklearn_program("folds in files")
    )
    first = "import os, subprocess, sys; os.environ['PYTHONPATH'] = sys.path[0]\n"
    first += f"subprocess.run([sys.executable, '-c', {drafts!r}])"
    program = first + final_answers.sklearn_program("classes")
    trained = trainings.train("sklearn", program, tmp_path, write=final_answers.write_measures)
    assert [model["signature"]["model"] for model in trained.observed] == ["model.pkl", "c.pkl", "b.pkl", "a.pkl"]


def with_examples(trainings, tmp_path, ending, *choices):
    program = final_answers.sklearn_program(ending, *choices)
    program += "df.assign(polyshare_answer=final).head(30).to_csv('polyshare-examples.csv', index=False)"
    return trainings.train("sklearn", program, tmp_path, write=final_answers.write_measures)


def test_examples_refuse_a_missing_step_and_confirm_its_description(trainings, tmp_path):
    trained = with_examples(trainings, tmp_path, "shifted")
    with pytest.raises(OtherAnswers, match=r"than 30 of 30 examples.*codes for the target") as failure:
        trainings.translate(trained)
    assert failure.value.details[0].startswith("polyshare-examples.csv, line 2: expected")
    predictor, made = trainings.translate(trained, signature={"labels": [1, 2, 3]})
    assert made.metadata["answers"] == "checked on 30 examples (label)"
    assert predictor.predict([{"a": 2, "c": 3}]).notices == []
    predictor, made = trainings.translate(trained, file="model.pkl")
    assert made.metadata["answers"].startswith("the model's own outputs")
    assert "other answers than 30 of 30" in predictor.predict([{"a": 2, "c": 3}]).notices[0]


def test_examples_check_a_stated_scaler(trainings, tmp_path):
    trained = with_examples(trainings, tmp_path, "bookkeeping", "df[['a', 'c']] / 10")
    with pytest.raises(OtherAnswers, match=r'can.t answer the examples.*did you mean "steps"'):
        trainings.translate(trained, signature={"step": []})
    with pytest.raises(OtherAnswers, match="other answers"):
        trainings.translate(trained, signature={"steps": [{"mean": [0, 0], "std": [10, 11]}]})
    _, made = trainings.translate(trained, signature={"steps": [{"mean": [0, 0], "std": [10, 10]}]})
    assert made.metadata["answers"].startswith("checked on 30")


def test_examples_can_be_images(trainings, tmp_path):
    save = """torch.save(net.state_dict(), out + '/net.pt')
    __import__('shutil').copytree(data, 'polyshare-examples')
    lines = [f'{os.path.relpath(path, data)},{label}' for (path, _), label in zip(rows.imgs, labels['labels'])]
    print('file,polyshare_answer', *lines, sep='\\n', file=open('polyshare-examples/answers.csv', 'w'))"""
    _, made = trainings.translate(trainings.train("torch", torch_program("crop", save), tmp_path))
    assert made.metadata["answers"] == "checked on 18 examples (label)"


def test_unknown_category_gets_a_notice(trainings, tmp_path):
    prepare = "X['clay'] = step(LabelEncoder(), df.clay);"
    prepare += "X['id'] = step(OrdinalEncoder(), df[['id']])"
    program = ways.SKLEARN.format(prepare=prepare, save=ways.SKLEARN_SAVES["dict"])
    predictor, _ = trainings.translate(trainings.train("sklearn", program, tmp_path))
    row = {"minutes": 40, "heat": 900, "clay": "red", "id": 7}
    assert predictor.predict([row]).notices == []
    assert "in no category" in predictor.predict([row | {"clay": "Red"}]).notices[0]


@pytest.mark.parametrize(("environment", "program", "warning"), series.cases())
def test_readings_get_the_programs_final_answers(trainings, tmp_path, environment, program, warning):
    trained = trainings.train(environment, program, tmp_path, write=series.write_readings)
    predictor, made = trainings.translate(trained)
    assert (made.metadata["preprocessing"], made.metadata["test_data"]) == ("raw", "registered")
    answers = predictor.predict(trained.data)
    said = " ".join(line for line in answers.notices if line.startswith("warning"))
    if warning:
        assert warning in said
        return
    assert not said
    final = trained.own["final"]
    np.testing.assert_allclose(next(iter(answers.outputs.values()))[: len(final)].flat, final.flat, rtol=1e-4)


def test_description_replaces_the_observed_window(trainings, tmp_path):
    trained = trainings.train("sklearn", series.program("several steps"), tmp_path, write=series.write_readings)
    bare, _ = trainings.translate(trained, signature={"window": None, "steps": []})
    assert (bare.window, bare.preprocessing) == (None, "prepared")
    assert abs(bare.predict(trained.own["x"]).outputs["prediction"]).max() < 9
    with pytest.raises(TranslationFailed, match=r"a window has 5 rows of 1 column, but the model takes \[12\]"):
        trainings.translate(trained, signature={"window": {"rows": 5}, "columns": ["heat"]})


@pytest.mark.parametrize("batch_first", [False, pytest.param(True, marks=pytest.mark.exhaustive)])
def test_recurrent_state_has_its_batch_first(trainings, tmp_path, batch_first):
    trained = trainings.train("torch", series.WITH_STATE.format(batch_first), tmp_path, write=series.write_readings)
    own = trained.own
    answers = trainings.translate(trained)[0].predict({name: own[name] for name in ("x", "state_0", "state_1")})
    for found, name in zip(answers.outputs.values(), ("out", "h", "c"), strict=True):
        np.testing.assert_allclose(found, own[name], atol=1e-5)


@pytest.mark.parametrize("form", ["", ".toarray()"])
def test_xgboost_after_a_sparse_step(trainings, tmp_path, form):
    trained = trainings.train("boosting", series.SPARSE.format(form), tmp_path)
    check_own_answers(trainings.translate(trained)[0].predict(trained.data), trained.own)


def test_paths_can_start_inside_a_folder_named_model_as_in_release_6(trainings, tmp_path):
    program = final_answers.sklearn_program("classes", folder="model") + "save(StandardScaler().fit(X), 'step')"
    folder = trainings.train("sklearn", program, tmp_path, write=final_answers.write_measures).root / "model"
    assert model_search.find(folder, "model.pkl").file == "model/model.pkl"
    found = model_search.find(folder, described={"model": "model.pkl", "steps": [{"file": "step.pkl"}]})
    assert (found.file, found.signature.steps[0].file) == ("model/model.pkl", "model/step.pkl")


def test_blueprint_of_another_python_is_compiled_from_the_source(trainings, tmp_path):
    trained = trainings.train("torch", torch_program(), tmp_path)
    (file,) = (tmp_path / "model/polyshare-observed").glob("module-*.json")
    content = json.loads(file.read_text()) | {"python": [3, 99]}
    for parts in (fields[0] for kind, *fields in content["nodes"] if kind == "function"):
        code = marshal.loads(base64.b64decode(parts["code"]))
        foreign = code.replace(co_code=bytes(len(code.co_code)))  # would crash this Python
        parts["code"] = base64.b64encode(marshal.dumps(foreign, 2)).decode()
    file.write_text(json.dumps(content))
    made = Workshop(tmp_path / "work").translate(tmp_path, ConversionOptions(rows=64, trained_by="observed program"))
    predictor = Predictor(made.model, read_certificate(made.certificate).rules())
    check_own_answers(predictor.predict(trained.data), trained.own)


@pytest.mark.parametrize("rows", [1, 4])
def test_steady_columns_get_a_warning_only_when_they_change(trainings, tmp_path, rows):
    trained = trainings.train("sklearn", series.STEADY.format(rows=rows), tmp_path, write=series.write_steady)
    predictor, made = trainings.translate(trained)
    table = pd.read_csv(trained.data / "readings.csv")
    assert made.metadata["notes"].startswith("warning: some columns never changed")
    assert "warning" not in str(predictor.predict(table).notices)
    changed, warning = table.assign(mains=228), "'gear', 'mains' may be mixed up"
    assert warning in " ".join(predictor.predict(changed).notices)
    served = call(as_model(predictor), "/predict", json=changed.to_dict("records"))
    assert warning in " ".join(served.json()["notices"])
    with warnings.catch_warnings(record=True, action="always") as shown:
        OnnxModel(str(made.model)).predict(changed)
    assert warning in " ".join(str(each.message) for each in shown)


AUTOLOG = """
import os, sys
sys.path.append({packages!r})  # for MLflow
os.environ.update(MLFLOW_TRACKING_URI="sqlite:///runs.db", MLFLOW_DISABLE_TELEMETRY="true")
import mlflow
mlflow.autolog(log_models=False)
{program}
assert "torch" in sys.modules or mlflow.last_active_run().data.params  # MLflow logs no plain loop of PyTorch
"""
LOGGED = {
    "sklearn": ("sklearn", sklearn_program("scaler")),
    "torch": ("torch", torch_program()),
    **{
        name: ("boosting", ways.SKLEARN.format(prepare="", save=ways.BOOSTING_SAVES[name]))
        for name in ways.BOOSTING_SAVES
    },
    "keras": ("tensorflow", ways.KERAS.format(prepare=ways.KERAS_PREPARES["table"][1], save=ways.KERAS_SAVES["keras"])),
}


@pytest.mark.in_ci("sklearn")
@pytest.mark.parametrize("framework", LOGGED)
def test_mlflow_and_the_observer_both_see_a_training(trainings, tmp_path, framework):
    environment, program = LOGGED[framework]
    program = AUTOLOG.format(packages=sysconfig.get_path("purelib"), program=program)
    assert trainings.train(environment, program, tmp_path).observed[0]["preprocessing"]["takes"] == "raw"


def test_doubt_explains_a_refusal_and_a_description_settles_it(trainings, tmp_path):
    def write(folder):
        series.write_steady(folder)
        table = pd.read_csv(folder / "readings.csv")
        table.assign(gear=table.heat * 83).to_csv(folder / "readings.csv", index=False)

    program = series.STEADY.format(rows=4) + "joblib.dump(scaler, os.environ['SM_MODEL_DIR'] + '/scaler.pkl')"
    trained = trainings.train("sklearn", program, tmp_path, write=write)
    with pytest.raises(Refused, match="may not take raw rows: several choices of columns"):
        trainings.translate(trained)[0].predict(trained.data)
    steps = [{"mean": [230, 70, 5810], "std": [1, 20, 1660]}]
    signature = {"columns": ["mains", "heat", "gear"], "window": {"rows": 4}, "steps": steps}
    assert "warning" not in trainings.translate(trained, signature=signature)[1].metadata["notes"]


@pytest.mark.exhaustive
def test_attribute_of_a_pickled_module_is_left_out(trainings, tmp_path):
    trained = trainings.train("torch", torch_program(save="net.point = 0.3; torch.save(net, out + '/n.pt')"), tmp_path)
    assert "the attribute point" in read_certificate(trainings.translate(trained)[1].certificate).model.left_out
