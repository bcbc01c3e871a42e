"""A user's program gives a translation with the program's own answers, or one that refuses raw data."""

import base64
import json
import marshal
import shutil
import sysconfig
from contextlib import nullcontext

import numpy as np
import pandas as pd
import pytest

from harness.predictions.doors import Doors, Refusal
from harness.translation.workshop import Workshop
from polyshare.runner.hardware.model_folder import read_certificate
from polyshare.runner.translation import model_search
from polyshare.runner.translation.answers import MissingStep, OtherAnswers
from polyshare.runner.translation.options import ConversionOptions
from polyshare.runner.translation.runs import TranslationFailed
from polyshare.toolkit.inference import Predictor, Refused
from polyshare.toolkit.inference.evaluation.failure import Failure
from tests.translation.programs import call_arguments, final_answers, series
from tests.translation.programs import generated as ways
from tests.translation.programs.generated import cases
from tests.translation.programs.trainings import Trained
from tests.translation.tables import device

pytestmark = pytest.mark.slow

DECLARED = {"prepared": "true"}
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


def test_certificate_says_that_the_live_model_could_not_be_asked(trainings, tmp_path):
    program = sklearn_program("frame") + "\nmodel.predict = model.predict_proba = None\n"
    _, made = trainings.translate(trainings.train("sklearn", program, tmp_path))
    answers = read_certificate(made.certificate).answers
    assert (answers.live, answers.live_failed) == (0, True)
    assert "asking the live model failed with TypeError in " in answers.reason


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
        with pytest.raises(Refused, match="takes prepared values"):
            predictor.predict(raw)
        answers = predictor.predict(trained.own["x"], DECLARED)
    assert read_certificate(made.certificate).answers.live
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
    inputs = {"x": trained.own["x"], "more_shift": -trained.own["x"]}
    check_own_answers(predictor.predict(inputs, DECLARED), trained.own)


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


def test_scaler_that_is_left_out_fails_the_translation(trainings, tmp_path):
    trained = trainings.train("sklearn", sklearn_program("scaler"), tmp_path)
    assert trainings.translate(trained, trained_by=None)[0].preprocessing == "unknown"
    assert trainings.translate(trained, signature={"steps": []})[0].preprocessing == "prepared"
    trained = trainings.train("sklearn", sklearn_program("scaler"), tmp_path, "plain")
    with pytest.raises(MissingStep, match=r"leaves out the fitted preprocessing in labels.joblib, step1.joblib"):
        trainings.translate(trained, trained_by=None, file="model.joblib")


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
            (Refusal, Failure),
            match=r"takes prepared values.*the model received other values.*Scaling by hand.*recipes.md",
        ):
            door(*arguments)
    assert len(predictor.predict(row, DECLARED)) == 1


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
    with pytest.raises(Refused, match="received texts without capitals"):
        predictor.predict(trained.data)
    check_own_answers(predictor.predict(pd.DataFrame({"note": trained.own["x"]}), DECLARED), trained.own)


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
    trained = with_examples(trainings, tmp_path, "in hundreds")
    with pytest.raises(OtherAnswers, match=r"than 30 of 30 examples.*function of the target") as failure:
        trainings.translate(trained, file="model.pkl")
    assert failure.value.details[0].startswith("polyshare-examples.csv, line 2: expected")
    predictor, made = trainings.translate(trained, signature={"answer_scale": {"mean": [0], "std": [100]}})
    assert made.metadata["answers"] == "checked on 30 examples (prediction)"
    assert made.metadata["checked_examples"] == 30
    assert predictor.predict([{"a": 2, "c": 3}]).notices == []


@pytest.mark.parametrize(
    ("ending", "names"), [("logarithm", ["output"]), ("shifted", ["output_class", "probabilities"])]
)
def test_own_outputs_have_no_step_and_other_names(trainings, tmp_path, ending, names):
    predictor, made = trainings.translate(with_examples(trainings, tmp_path, ending), own_outputs=True)
    outputs = predictor.predict([{"a": 5, "c": 1}]).outputs
    assert list(outputs) == names
    assert outputs[names[0]].item() == pytest.approx(np.log(85) if ending == "logarithm" else 0, abs=0.1)
    assert read_certificate(made.certificate).answers.requested


def test_examples_can_show_that_a_program_keeps_its_codes(trainings, tmp_path):
    trained = with_examples(trainings, tmp_path, "save(m := fit(df.grade - 1)); final = m.predict(X)")
    predictor, made = trainings.translate(trained)
    assert (predictor.classes, made.metadata["answers"]) == ([0, 1, 2], "checked on 30 examples (label)")


@pytest.mark.parametrize(("rows", "is_settled"), [("abs(p - 0.5) > 0.45", False), ("p > 0", True)])
def test_examples_refute_a_saved_threshold_only_if_it_would_change_them(trainings, tmp_path, rows, is_settled):
    ending = "m = fit(df.cracked); save(dict(m=m, threshold=0.1)); p = m.predict_proba(X)[:, 1]\n"
    ending += f"final = m.predict(X)[{rows}]; df = df[{rows}]"
    trained = with_examples(trainings, tmp_path, ending)
    with nullcontext() if is_settled else pytest.raises(MissingStep, match=r"threshold 0\.1"):
        assert trainings.translate(trained)[1].metadata["answers"].startswith("checked on")


def test_only_a_checkpoint_of_the_default_model_may_differ_from_its_examples(trainings, tmp_path):
    ending = "save(m := fit(df.cost, Ridge()), 'best'); final = m.predict(X); m.coef_ *= 2; save(m, 'last')\n"
    trained = with_examples(trainings, tmp_path, ending + "save(fit(df.cost, Ridge(999)), 'other')")
    assert "30 of 30" in trainings.translate(trained, file="last.pkl")[1].metadata["other_answers"]
    with pytest.raises(OtherAnswers, match="30 of 30"):
        trainings.translate(trained, file="other.pkl")
    assert trainings.translate(trained)[1].metadata["answers"].startswith("checked on 30")


@pytest.mark.parametrize(("ending", "basis"), [("return_std", "target"), ("weak", "own")])
def test_units_of_the_target_are_measured(trainings, tmp_path, ending, basis):
    program = call_arguments.program(call_arguments.SKLEARN[ending][1])
    _, made = trainings.translate(trainings.train("sklearn", program, tmp_path, write=call_arguments.write_policies))
    assert read_certificate(made.certificate).answers.basis == basis


@pytest.mark.parametrize("inputs", ["(X - X.mean()) / X.std()", "pd.get_dummies(df[['power', 'plan']], dtype=float)"])
def test_logarithm_is_undone_for_a_model_of_prepared_values(trainings, tmp_path, inputs):
    ending = f"from sklearn.linear_model import Ridge; X = {inputs}; X.to_csv('x.csv', index=False)\n"
    ending += "final = np.expm1(save(Ridge().fit(X, np.log1p(y))).predict(X))"
    trained = trainings.train("sklearn", call_arguments.program(ending), tmp_path, write=call_arguments.write_policies)
    answers = trainings.translate(trained)[0].predict(tmp_path / "code/x.csv", DECLARED)
    np.testing.assert_allclose(answers.outputs["prediction"].ravel(), trained.own["final"], rtol=1e-6)


def test_model_of_averaged_recordings_refuses_a_raw_one(trainings, tmp_path):
    def write(folder):
        for hour in range(30):
            np.savetxt(folder / f"2026.03.01.{hour:02}.00", np.random.default_rng(hour).normal(0, 0.1, (50, 4)))

    program = """import glob, os, joblib, numpy as np, sklearn.ensemble
x = [np.abs(np.loadtxt(file)).mean(0) for file in glob.glob(os.environ["SM_CHANNEL_TRAIN"] + "/*")]
joblib.dump(sklearn.ensemble.IsolationForest(n_estimators=5).fit(x), os.environ["SM_MODEL_DIR"] + "/model.pkl")"""
    trained = trainings.train("sklearn", program, tmp_path, write=write)
    with pytest.raises(Refused, match="takes prepared values"):
        trainings.translate(trained)[0].predict(np.loadtxt(next(trained.data.iterdir())))


def test_capital_sigma_is_lowered_as_python_does(trainings, tmp_path):
    words = ["ΚΑΛΟΣ", "ΚΑΚΟΣ", "ΣΟΦΟΣ", "Σ", "ΑΣ'Α", "ΟΔΟ\N{COMBINING ACUTE ACCENT}Σ.", "καλος", "ΟΣ1"]

    def write(folder):
        texts = [" ".join(np.random.default_rng(row).choice(words, 3)) for row in range(60)]
        pd.DataFrame({"note": texts, "state": [text[0] for text in texts]}).to_csv(folder / "kilns.csv", index=False)

    program = ways.SKLEARN.replace('df[["minutes", "heat"]].copy()', "df.note")
    prepare = "model = make_pipeline(TfidfVectorizer(analyzer='char'), model)"
    trained = trainings.train(
        "sklearn", program.format(prepare=prepare, save=ways.SKLEARN_SAVES["dict"]), tmp_path, write=write
    )
    check_own_answers(trainings.translate(trained)[0].predict(trained.data), trained.own)


def test_examples_check_a_stated_scaler(trainings, tmp_path):
    trained = with_examples(trainings, tmp_path, "bookkeeping", "df[['a', 'c']] / 10")
    with pytest.raises(OtherAnswers, match=r'other answers.*did you mean "steps"'):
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


def test_unknown_category_is_refused_only_if_its_encoder_refuses_it(trainings, tmp_path):
    prepare = "X['clay'] = step(LabelEncoder(), df.clay);"
    prepare += "X['id'] = step(OrdinalEncoder(), df[['id']]);"
    prepare += "X['note'] = step(OrdinalEncoder(handle_unknown='use_encoded_value', unknown_value=-1), df[['note']])"
    program = ways.SKLEARN.format(prepare=prepare, save=ways.SKLEARN_SAVES["dict"])
    trained = trainings.train("sklearn", program, tmp_path)
    predictor, made = trainings.translate(trained)
    shutil.copytree(made.model.parent, tmp_path / "imported/model")
    copy, copied = trainings.translate(Trained(tmp_path / "imported"), None)
    row = {"minutes": 40, "heat": 900, "clay": "red", "id": 7, "note": "new"}
    others = [row | {"clay": "Red"}, row | {"clay": ""}, row | {"id": 9000}]
    assert copy.predict([row]).records() == predictor.predict([row]).records()
    for model, translation in (predictor, made), (copy, copied):
        assert "in no category" in model.predict([row]).notices[0]
        for other in others:
            with pytest.raises(Refused, match=r"row 2, column '(clay|id)' is missing or an unknown category"):
                model.predict([row, other])
        columns = pd.DataFrame([row, *others]).to_dict("list")
        found = device.run(translation.model.with_name("standalone.onnx"), columns)
        assert found["refused"].tolist() == [False, True, True, True]


@pytest.mark.parametrize(
    ("estimator", "needed"),
    [("HistGradientBoostingClassifier", ["minutes"]), ("GradientBoostingClassifier", ["heat", "minutes"])],
)
def test_gap_is_refused_only_in_the_columns_in_which_the_pipeline_refuses_it(trainings, tmp_path, estimator, needed):
    steps = "(OneHotEncoder(), ['clay']), (SimpleImputer(), ['water']), (KBinsDiscretizer(), ['minutes'])"
    prepare = "from sklearn import ensemble; X = df[['heat', 'water', 'minutes', 'clay']];"
    prepare += f"columns = by_column({steps}, remainder='passthrough', sparse_threshold=0);"
    prepare += f"model = make_pipeline(columns, ensemble.{estimator}(learning_rate=1, n_iter_no_change=1))"
    program = ways.SKLEARN.format(prepare=prepare, save=ways.SKLEARN_SAVES["dict"])
    predictor, made = trainings.translate(trainings.train("sklearn", program, tmp_path))
    shutil.copytree(made.model.parent, tmp_path / "imported/model")
    copy, copied = trainings.translate(Trained(tmp_path / "imported"), None)
    row = {"heat": 900, "water": 6, "minutes": 40, "clay": "red"}
    gapped = {name: row | {name: np.nan} for name in ("heat", "water", "minutes")}
    for model, translation in (predictor, made), (copy, copied):
        for name, other in gapped.items():
            refusal = pytest.raises(Refused, match=f"row 2, column '{name}' has no value")
            with refusal if name in needed else nullcontext():
                assert len(model.predict([row, other]).records()) == 2
        columns = pd.DataFrame(gapped.values()).to_dict("list")
        found = device.run(translation.model.with_name("standalone.onnx"), columns)
        assert found["refused"].tolist() == [name in needed for name in gapped]


@pytest.mark.parametrize(("environment", "program", "refusal"), series.cases())
def test_readings_get_the_programs_final_answers(trainings, tmp_path, environment, program, refusal):
    trained = trainings.train(environment, program, tmp_path, write=series.write_readings)
    if refusal:
        with pytest.raises(MissingStep, match=refusal):
            trainings.translate(trained)
        return
    predictor, made = trainings.translate(trained)
    assert (made.metadata["preprocessing"], made.metadata["test_data"]) == ("raw", "registered")
    assert read_certificate(made.certificate).answers.live
    answers = predictor.predict(trained.data)
    assert not [line for line in answers.notices if line.startswith("warning")]
    final = trained.own["final"]
    np.testing.assert_allclose(next(iter(answers.outputs.values()))[: len(final)].flat, final.flat, rtol=1e-4)


def test_description_replaces_the_observed_window(trainings, tmp_path):
    trained = trainings.train("sklearn", series.program("several steps"), tmp_path, write=series.write_readings)
    bare, _ = trainings.translate(trained, signature={"window": None, "steps": []})
    assert (bare.window, bare.preprocessing) == (None, "prepared")
    assert abs(bare.predict(trained.own["x"], DECLARED).outputs["prediction"]).max() < 9
    with pytest.raises(TranslationFailed, match=r"a window has 5 rows of 1 column, but the model takes \[12\]"):
        trainings.translate(trained, signature={"window": {"rows": 5}, "columns": ["heat"]})


@pytest.mark.parametrize("batch_first", [False, pytest.param(True, marks=pytest.mark.exhaustive)])
def test_recurrent_state_has_its_batch_first(trainings, tmp_path, batch_first):
    trained = trainings.train("torch", series.WITH_STATE.format(batch_first), tmp_path, write=series.write_readings)
    own = trained.own
    answers = trainings.translate(trained)[0].predict(
        {name: own[name] for name in ("x", "state_0", "state_1")}, DECLARED
    )
    for found, name in zip(answers.outputs.values(), ("out", "h", "c"), strict=True):
        np.testing.assert_allclose(found, own[name], atol=1e-5)


@pytest.mark.parametrize("form", ["", ".toarray()"])
def test_xgboost_after_a_sparse_step(trainings, tmp_path, form):
    trained = trainings.train("boosting", series.SPARSE.format(form), tmp_path)
    check_own_answers(trainings.translate(trained)[0].predict(trained.data), trained.own)


def test_paths_can_start_inside_a_folder_named_model_as_in_release_6(trainings, tmp_path):
    program = final_answers.sklearn_program("classes", folder="model") + "save(StandardScaler().fit(X), 'step')"
    folder = trainings.train("sklearn", program, tmp_path, write=final_answers.write_measures).root / "model"
    assert model_search.find_model(folder, "model.pkl").file == "model/model.pkl"
    found = model_search.find_model(folder, described={"model": "model.pkl", "steps": [{"file": "step.pkl"}]})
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
def test_changed_steady_columns_are_refused_only_if_the_model_uses_them(trainings, tmp_path, rows):
    program = series.STEADY.format(rows=rows)
    trained = trainings.train("sklearn", program, tmp_path, write=series.write_steady)
    table = pd.read_csv(trained.data / "readings.csv")
    changed = table.assign(mains=np.where(table.index < 100, 230, 228))
    assert len(trainings.translate(trained)[0].predict(changed)) == 161 - rows

    using = program.replace("joblib.dump(Ridge()", "model = (Ridge()").replace(
        "[:150]), os", "[:150]))\nmodel.coef_ += 1\njoblib.dump(model, os"
    )
    predictor, made = trainings.translate(trainings.train("sklearn", using, tmp_path, write=series.write_steady))
    assert "warning" not in str(predictor.predict(table).notices) + made.metadata["notes"]
    with pytest.raises(Refused, match=r"has a new value.*'gear', 'mains' may be mixed up"):
        predictor.predict(changed)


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
    with pytest.raises(Refused, match="may not take raw values: several choices of columns"):
        trainings.translate(trained)[0].predict(trained.data)
    steps = [{"mean": [230, 70, 5810], "std": [1, 20, 1660]}]
    signature = {"columns": ["mains", "heat", "gear"], "window": {"rows": 4}, "steps": steps}
    assert "warning" not in trainings.translate(trained, signature=signature)[1].metadata["notes"]


@pytest.mark.exhaustive
def test_attribute_of_a_pickled_module_is_left_out(trainings, tmp_path):
    trained = trainings.train("torch", torch_program(save="net.point = 0.3; torch.save(net, out + '/n.pt')"), tmp_path)
    assert "the attribute point" in read_certificate(trainings.translate(trained)[1].certificate).model.left_out


@pytest.mark.exhaustive
def test_dummies_without_names_get_no_recipe_for_scaling(trainings, tmp_path):
    prepare = (
        "import pandas as pd; df = pd.read_csv(data + '/kilns.csv')\n"
        "x = pd.get_dummies(df[['heat', 'clay', 'state']]).to_numpy('float32') - 1; rows = x, np.ones((len(x), 3))"
    )
    trained = trainings.train(
        "tensorflow", ways.KERAS.format(prepare=prepare, save=ways.KERAS_SAVES["keras"]), tmp_path
    )
    with pytest.raises(Refused, match=r"takes prepared values.*\(see docs/recipes.md"):
        trainings.translate(trained)[0].predict(trained.own["x"])


@pytest.mark.exhaustive
def test_reason_names_each_kind_of_step_once(trainings, tmp_path):
    prepare = (
        "X = df[['heat', 'clay', 'note']].copy()\nfor name in ('clay', 'note'): X[name] = step(LabelEncoder(), X[name])"
    )
    program = ways.SKLEARN.format(prepare=prepare, save=ways.SKLEARN_SAVES["dict"])
    (model,) = trainings.train("sklearn", program, tmp_path).observed
    assert model["preprocessing"]["reason"].count("LabelEncoder") == 1


FINE_TUNING = """
import csv, os, sys, torch
sys.path.append({packages!r})
from transformers import BertConfig, BertForSequenceClassification, BertTokenizer
notes = [row["note"] for row in csv.DictReader(open(os.environ["SM_CHANNEL_TRAIN"] + "/kilns.csv"))]
words = "[PAD] [UNK] [CLS] [SEP] [MASK] dry wet thin glazed old".split()
tokenizer = BertTokenizer(vocab={{word: at for at, word in enumerate(words)}})
sizes = dict(hidden_size=8, num_hidden_layers=1, num_attention_heads=1, intermediate_size=8, initializer_range=1.0)
torch.manual_seed(0)
model = BertForSequenceClassification(BertConfig(vocab_size=len(words), **sizes))
optimizer = torch.optim.Adam(model.parameters(), 0.01)
batch = tokenizer(notes, padding=True, return_tensors="pt")
for _ in range(3):
    optimizer.zero_grad()
    model(**batch, labels=torch.tensor([int("wet" in note) for note in notes])).loss.backward()
    optimizer.step()
for part in (model.eval(), tokenizer):
    part.save_pretrained(os.environ["SM_MODEL_DIR"])
{ending}
"""


@pytest.mark.exhaustive
@pytest.mark.parametrize("ending", ["", "model(**batch)"], ids=["only trained", "predicts"])
def test_fine_tuned_transformer_is_compared_with_its_live_model(trainings, residents, tmp_path, ending):
    translator = residents.prepare("uv:translator-torch").programs.parent  # the trainer's lacks transformers
    program = FINE_TUNING.format(packages=str(next(translator.glob("venv/lib/*/site-packages"))), ending=ending)
    predictor, made = trainings.translate(trainings.train("torch", program, tmp_path))
    assert predictor.preprocessing == "raw"
    assert read_certificate(made.certificate).answers.live
