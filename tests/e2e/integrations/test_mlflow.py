"""The unmodified MLflow with a registry: it loads, registers and is imported."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from harness.attackers.lying_registry import lying_registry
from harness.machines.machine import Machine
from harness.paths import HARNESS
from harness.translation.workshop import run as run_program
from polyshare import Client
from polyshare.core.domain.assets import Visibility
from polyshare.core.domain.recall import FETCH_ANYWAY
from polyshare.errors import Mismatch

pytestmark = pytest.mark.slow

LOAD = """
import json, sys
import mlflow, pandas

def load(uri):
    try:
        return mlflow.pyfunc.load_model(uri)
    except mlflow.exceptions.MlflowException as error:
        return f"{error.error_code}: {error.message}"

table = pandas.DataFrame({"word": ["a", None], "count": [1, 2]}, index=[5, 6])
print(json.dumps([
    found if isinstance(found := load(uri), str) else found.predict(table).to_dict("list") for uri in sys.argv[1:]
]))
"""

REGISTER = """
import json, math
import mlflow

class Times(mlflow.pyfunc.PythonModel):
    def __init__(self, factor):
        self.factor = factor

    def predict(self, context, model_input, params=None):
        return model_input * self.factor

for factor in (2, 3):
    with mlflow.start_run():
        mlflow.log_params({"factor": factor, "note": "x" * 5000, "python": "3.10", "commit": "1234e56"})
        mlflow.log_metrics({"accuracy": factor / 4, "loss": math.nan, "flos": 3.2e17})
        mlflow.set_tag("team", "fish")
        model = mlflow.pyfunc.log_model(name="model", python_model=Times(factor), pip_requirements=[])
    version = mlflow.register_model(model.model_uri, "Times.two" if "sqlite" in mlflow.get_registry_uri() else "times")
client = mlflow.MlflowClient()
client.set_registered_model_alias(version.name, "best", "1")
client.copy_model_version(f"models:/{version.name}/1", f"{version.name}-copy")
names = [version.name + which for which in ("/1", "/2", "/latest", "@best")]
copy = f"{version.name}-copy/1"
print(json.dumps([mlflow.pyfunc.load_model(f"models:/{name}").predict(7) for name in (*names, copy)]))
"""


def run(stack: Machine, folder: Path, program: str, *arguments: str, **environ: str) -> Any:
    """Run a program with MLflow; returns the JSON in its last line."""
    chosen = {"MLFLOW_TRACKING_URI": f"sqlite:///{folder}/mlflow.db", "MLFLOW_DISABLE_TELEMETRY": "true", **environ}
    command = [sys.executable, "-W", "ignore", "-c", program, *arguments]
    done = subprocess.run(
        command, cwd=folder, env=stack.environ | chosen, capture_output=True, text=True, timeout=240, check=False
    )
    assert done.returncode == 0, done.stderr[-3000:]
    return json.loads(done.stdout.splitlines()[-1])


def test_onnx_models_are_loaded_and_others_refused_with_its_own_errors(stack: Machine, tmp_path: Path) -> None:
    run_program("uv:gate", str(HARNESS / "samples/hardware_models.py"), "columns", str(tmp_path / "columns.onnx"))
    with stack.client() as client:
        for _ in range(3):
            client.import_model(tmp_path / "columns.onnx", name="columns")
        client.set_visibility("local/columns@1", Visibility.PUBLIC)
        client.revoke("local/columns@3", "wrong columns", same_files="this")
    answer = {"twice": [2, 4], "same": ["a", ""]}
    absent = "RESOURCE_DOES_NOT_EXIST: there is no asset 'local/{}' that you can read"
    revoked = f"INVALID_STATE: local/columns@3 is revoked (wrong columns): use another version, or {FETCH_ANYWAY}"
    uris = ["polyshare:/local/columns@2", "models:/local.columns/1", "models:/columns/latest", "models:/columns/3"]
    registry = {"MLFLOW_REGISTRY_URI": "polyshare:"}
    found = run(stack, tmp_path, LOAD, *uris, "polyshare:/local/nothing", "models:/columns/9", **registry)
    assert found == [answer, answer, answer, revoked, absent.format("nothing"), absent.format("columns@9")]
    anonymous = tmp_path / "anonymous.json"
    anonymous.write_text(json.dumps(json.loads(stack.layout.profile.read_text()) | {"token": ""}))
    anonymous.chmod(0o600)
    found = run(stack, tmp_path, LOAD, *uris[:2], **registry, POLYSHARE_CONFIG=str(anonymous))
    assert found == [absent.format("columns@2"), answer]


def test_runs_are_registered_with_their_metadata(stack: Machine, tmp_path: Path) -> None:
    assert run(stack, tmp_path, REGISTER, MLFLOW_REGISTRY_URI="polyshare:") == [14, 21, 21, 14, 14]
    (best,) = stack.json("list", "--name", "times", "--where", "accuracy>0.6", "--show", "parameter_factor")["assets"]
    assert (best["kind"], best["version"]) == ("imported_model", 2)
    assert best["fields"] == {"accuracy": 0.75, "parameter_factor": 3}


@pytest.mark.exhaustive
def test_a_registry_is_imported_with_versions_and_aliases(stack: Machine, tmp_path: Path) -> None:
    assert run(stack, tmp_path, REGISTER) == [14, 21, 21, 14, 14]
    other = {"MLFLOW_TRACKING_URI": f"sqlite:///{tmp_path}/mlflow.db"}
    stack.polyshare("model", "import", "mlflow://Times.two/1", environ=other)
    assert "2 versions imported" in stack.polyshare("model", "import", "mlflow://", environ=other).stdout
    assert (
        "has no mlflow://other" in stack.polyshare("model", "import", "mlflow://other", environ=other, expect=1).stderr
    )
    with stack.client() as client:
        document = client.document("local/times.two@best")
        fields = {field["name"]: field["value"] for field in document.metadata["fields"]}
    assert document.version == 1
    assert fields["origin"].endswith("/mlflow.db/#/models/Times.two/versions/1")
    assert (fields["metric_accuracy"], fields["metric_loss"], fields["tag_team"]) == (0.5, "nan", "fish")
    assert (fields["parameter_python"], fields["parameter_commit"]) == ("3.10", "1234e56")
    assert fields["metric_flos"] == "3.2e+17"


@pytest.mark.exhaustive
def test_trained_models_are_loaded_as_their_translation(stack: Machine, tmp_path: Path) -> None:
    rows = [f"{index},{'ab'[index % 2]},2024-0{1 + index % 6}-11,{index % 2}" for index in range(80)]
    (tmp_path / "data.csv").write_text("\n".join(["number,word,day,kind", *rows]))
    dataset = stack.json("dataset", "add", str(tmp_path / "data.csv"))["id"]
    stack.polyshare("model", "add", "--dataset", dataset, "--image", "uv:sklearn", "--name", "words", "--follow")
    stack.polyshare("translate", "local/words", "--wait")
    program = "import json, mlflow, pandas; model = mlflow.pyfunc.load_model('polyshare:/local/words')\n"
    program += "print(json.dumps(model.predict(pandas.read_csv('data.csv'))['label'].tolist()))"
    assert run(stack, tmp_path, program) == [index % 2 for index in range(80)]
    (tmp_path / "config.json").write_text("{}")
    stack.polyshare("model", "import", str(tmp_path / "config.json"), "--name", "victim")

    import mlflow  # noqa: F401 - it loads the plugin

    from polyshare.client.integrations.mlflow.plugins.artifacts import _Loadable

    other = stack.json("status", "local/words")["translation"]
    with lying_registry(stack.client().profile) as liar, Client(liar.profile) as client:
        liar.edits["query_status"] = lambda status: status | {"translation": other}
        with pytest.raises(Mismatch, match="made from another model"):
            _Loadable(client, "local/victim")
