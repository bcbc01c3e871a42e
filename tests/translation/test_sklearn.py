"""Translation of scikit-learn models, on real models and in real sandboxes."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from harness.paths import TRANSLATION
from harness.translation.workshop import Workshop, run, train
from polyshare.runner.sandbox.run import PROGRAMS
from polyshare.runner.translation import certificate
from polyshare.runner.translation.options import ConversionOptions
from polyshare.runner.translation.pipeline import Translated, TranslationFailed

pytestmark = pytest.mark.slow

CANONICAL = TRANSLATION / "canonical_forms.py"
FAULTS = TRANSLATION / "faults.py"
PLANTED = (
    ("scaled_logistic_regression", "dropped_scaler"),
    ("scaled_logistic_regression", "class_order"),
    ("scaled_logistic_regression", "softmax_over_the_batch"),
    ("scaled_logistic_regression", "missing_softmax"),
    ("scaled_logistic_regression", "missing_bias"),
    ("scaled_logistic_regression", "epsilon"),
    ("scaled_logistic_regression", "swapped_columns"),
    ("scaled_logistic_regression", "half_precision"),
    ("mlp", "transposed_weights"),
    ("mlp", "missing_bias"),
    ("hist_gradient_boosting", "missing_values_go_right"),
    ("hist_gradient_boosting", "lost_tree"),
    ("random_forest", "missing_values_go_right"),
)


@pytest.fixture(scope="module")
def trained(tmp_path_factory: pytest.TempPathFactory):
    """Train each model once for all tests of this module."""
    root = tmp_path_factory.mktemp("trained")
    return lambda name: train(name, root / name)


@pytest.fixture(scope="module")
def translated(trained, tmp_path_factory: pytest.TempPathFactory):
    """Translate each model once for all tests of this module; returns the result and its workshop."""
    root = tmp_path_factory.mktemp("translated")
    made: dict[str, tuple[Translated, Workshop]] = {}

    def once(name: str) -> tuple[Translated, Workshop]:
        if name not in made:
            workshop = Workshop(root / name)
            made[name] = workshop.translate(trained(name)), workshop
        return made[name]

    return once


@pytest.fixture(scope="module")
def converted(translated):
    """The converter's files of a model; faults are planted in copies of them."""
    return lambda name: next(translated(name)[1].folder.glob("convert-*-out"))


def test_translation_is_reproducible(trained, translated, tmp_path) -> None:
    first, _ = translated("scaled_logistic_regression")
    shutil.copytree(trained("scaled_logistic_regression"), tmp_path / "elsewhere")
    second = Workshop(tmp_path / "w").translate(tmp_path / "elsewhere")
    assert first.model.read_bytes() == second.model.read_bytes()
    assert first.certificate.read_bytes() == second.certificate.read_bytes()


@pytest.mark.exhaustive
def test_canonical_form_does_not_depend_on_names_and_order(converted) -> None:
    real = [
        str(converted(name) / "candidate.onnx") for name in ("scaled_logistic_regression", "hist_gradient_boosting")
    ]
    run("uv:gate", str(CANONICAL), *real)


def test_native_run_has_access_to_model_and_inputs_only(translated) -> None:
    _, workshop = translated("scaled_logistic_regression")
    native = next(r for r in workshop.runs if r.command[1] == f"{PROGRAMS}/predict.py")
    names = {mount.host.name for mount in native.mounts}
    assert names == {"model", "live-requests", "live-out"}
    given = next(mount.host for mount in native.mounts if mount.host.name == "live-requests")
    assert {path.name for path in given.iterdir()} == {"signature.json", "0.npz", "1.npz", "2.npz", "3.npz"}
    assert [mount.inside for mount in native.mounts if mount.writable] == ["/opt/ml/output"]


@pytest.mark.exhaustive
@pytest.mark.parametrize(("name", "fault"), PLANTED)
def test_conversion_fault_is_rejected(name, fault, trained, converted, residents, tmp_path) -> None:
    def tamper(program: str, out: Path) -> None:
        if program == "translate.py":
            run("uv:gate", str(FAULTS), fault, str(out / "candidate.onnx"))

    workshop = residents.workshop(tmp_path / "w", tamper=tamper, converted=converted(name))
    with pytest.raises(TranslationFailed, match="does not agree") as raised:
        workshop.translate(trained(name))
    assert raised.value.report is not None
    report = certificate.decode_certificate(raised.value.report.read_bytes())
    assert report.verdict == "disagrees"
    assert report.reasons


@pytest.mark.exhaustive
def test_requested_opset_and_dtype_are_used(trained, tmp_path) -> None:
    made = Workshop(tmp_path / "w").translate(
        trained("hist_gradient_boosting_regressor"), ConversionOptions(opset=17, dtype="float32")
    )
    document = certificate.decode_certificate(made.certificate.read_bytes())
    assert document.onnx.opset["ai.onnx"] == 17
    assert document.converter.dtype == "float32"
    # Rounding the inputs to float32 changes this model's output; the certificate reports this separately.
    assert document.outputs[0].cast is not None
    assert document.outputs[0].cast.max_absolute > document.outputs[0].by_origin["test"].max_absolute


def test_unsupported_opset_is_rejected_with_advice(trained, residents, tmp_path) -> None:
    model = trained("scaled_logistic_regression")
    with pytest.raises(TranslationFailed, match="supports opsets"):
        residents.workshop(tmp_path / "w").translate(model, ConversionOptions(opset=26))


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("name", "limit"),
    [("flats_xgboost_booster", "an estimator would stop at round"), ("flats_XGBRegressor_file", "only NaN counts")],
)
def test_certificate_says_what_a_file_of_xgboost_means(name, limit, trained, tmp_path) -> None:
    made = Workshop(tmp_path / "w").translate(trained(name))
    assert limit in " ".join(certificate.decode_certificate(made.certificate.read_bytes()).limits)


@pytest.mark.exhaustive
def test_stricter_tolerance_rejects_the_translation(trained, tmp_path) -> None:
    options = ConversionOptions.from_json({"tolerances": {"float32": {"absolute": 0.0, "relative": 0.0}}})
    with pytest.raises(TranslationFailed, match="outside the tolerance"):
        Workshop(tmp_path / "w").translate(trained("hist_gradient_boosting_regressor"), options)


_SAVED_AS = """
import pickle, sys, sklearn.base, sklearn.datasets, sklearn.linear_model, sklearn.tree
sklearn.base.__version__ = "1.3.2"
pickle.dump(sklearn.{}().fit(*sklearn.datasets.load_iris(return_X_y=True)), open(sys.argv[1], "wb"))
"""


@pytest.mark.exhaustive
def test_without_its_packages_an_old_pickle_is_refused_only_if_it_would_be_misread(tmp_path) -> None:
    (file := tmp_path / "model" / "model.pkl").parent.mkdir()
    run("uv:translator-sklearn", "-c", _SAVED_AS.format("linear_model.Ridge"), str(file))
    assert "saved with scikit-learn 1.3.2, but" in Workshop(tmp_path / "a").translate(tmp_path).certificate.read_text()
    run("uv:translator-sklearn", "-c", _SAVED_AS.format("tree.DecisionTreeClassifier"), str(file))
    with pytest.raises(TranslationFailed, match=r"saved with scikit-learn 1\.3\.2, and .* may misread it"):
        Workshop(tmp_path / "b", beside=False).translate(tmp_path)


_SCALED_TARGET = """
import pickle, sys
from sklearn import compose, datasets, linear_model, preprocessing
scaler = preprocessing.StandardScaler({})
model = compose.TransformedTargetRegressor(linear_model.Ridge(), transformer=scaler)
pickle.dump(model.fit(*datasets.load_diabetes(return_X_y=True)), open(sys.argv[1], "wb"))
"""


@pytest.mark.parametrize("options", ["with_mean=False", "with_std=False"])
def test_target_that_is_only_scaled_or_only_centred_is_translated(options, residents, tmp_path) -> None:
    (file := tmp_path / "model" / "model.pkl").parent.mkdir()
    residents.run_code("uv:translator-sklearn", _SCALED_TARGET.format(options), file)
    made = residents.translate(file.parent, None, tmp_path / "work")
    assert certificate.decode_certificate(made.certificate.read_bytes()).verdict.startswith("agrees")
