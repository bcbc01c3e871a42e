"""What `polyshare export` writes, read and verified by each format's own tool; and KServe's download of a model."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
import yaml
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from harness.machines.machine import Machine
from harness.machines.packages import python

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def tools() -> Path:
    return python("formats")


@pytest.fixture(scope="module")
def model(stack: Machine, tmp_path_factory: pytest.TempPathFactory) -> str:
    """A trained model with a translation, made from a public dataset."""
    rows = tmp_path_factory.mktemp("rows") / "rows.csv"
    rows.write_text("a,b,label\n" + "".join(f"{n},{n % 7},{'high' if n > 70 else 'low'}\n" for n in range(150)))
    stack.json("dataset", "add", str(rows), "--name", "export-rows", "--visibility", "public", "--meta", "licence=CC0")
    train = ("model", "add", "--dataset", "local/export-rows", "--image", "uv:sklearn", "--name", "export-model")
    stack.polyshare(*train, "--param", "target=label", "--follow")
    stack.polyshare("translate", "local/export-model", "--wait")
    return "local/export-model"


@pytest.fixture(scope="module")
def key(tmp_path_factory: pytest.TempPathFactory) -> Path:
    private = ec.generate_private_key(ec.SECP256R1())
    folder = tmp_path_factory.mktemp("key")
    form = serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    (folder / "key.pem").write_bytes(private.private_bytes(serialization.Encoding.PEM, *form))
    public = serialization.PublicFormat.SubjectPublicKeyInfo
    (folder / "key.pub").write_bytes(private.public_key().public_bytes(serialization.Encoding.PEM, public))
    return folder / "key.pem"


def run(interpreter: Path, program: str, *arguments: str | Path, expect: int = 0, **environ: str) -> str:
    """Run a program with the tools; returns what it prints."""
    command = [interpreter, *(["-m", "model_signing"] if program == "model_signing" else ["-c", program])]
    done = subprocess.run(
        [*command, *map(str, arguments)],
        env=os.environ | environ,
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
    assert done.returncode == expect, done.stdout + done.stderr
    return done.stdout


@pytest.mark.exhaustive
def test_model_signing_verifies_a_fetched_folder(
    stack: Machine, tools: Path, model: str, key: Path, tmp_path: Path
) -> None:
    folder, signature = tmp_path / "model", tmp_path / "model.sig"
    stack.polyshare("fetch", model, "-o", str(folder))
    stack.polyshare("export", model, "--as", "model-signing", "--key", str(key), "-o", str(signature))
    verify = ("verify", "key", folder, "--signature", signature, "--public_key", key.with_suffix(".pub"))
    run(tools, "model_signing", *verify)
    (folder / "README.md").write_text("more")
    run(tools, "model_signing", *verify, expect=1)


def test_provenance_is_a_signed_statement_whose_hash_is_on_the_ledger(
    stack: Machine, tools: Path, model: str, key: Path, tmp_path: Path
) -> None:
    file = tmp_path / "provenance.json"
    stack.polyshare("export", model, "--as", "provenance", "--key", str(key), "-o", str(file))
    program = """
import json, sys
from hashlib import sha256
from google.protobuf.json_format import Parse
from in_toto_attestation.v1.statement import Statement
from in_toto_attestation.v1.statement_pb2 import Statement as Message
from securesystemslib.dsse import Envelope
from securesystemslib.signer import SSlibKey
from cryptography.hazmat.primitives.serialization import load_pem_public_key
envelope = Envelope.from_dict(json.load(open(sys.argv[1])))
public = load_pem_public_key(open(sys.argv[2], "rb").read())
key = SSlibKey.from_crypto(public, next(iter(envelope.signatures)))
assert envelope.verify([key], 1)
statement = Parse(envelope.payload, Message())
Statement.copy_from_pb(statement).validate()
print(json.dumps([sha256(envelope.payload).hexdigest(), statement.predicate_type]))
"""
    found = json.loads(run(tools, program, file, key.with_suffix(".pub")))
    document = stack.client().document(model)
    assert document.result is not None
    assert found == [document.result.provenance, "https://slsa.dev/provenance/v1"]


def test_cyclonedx_names_dataset_environment_and_files(stack: Machine, tools: Path, model: str) -> None:
    text = stack.polyshare("export", model, "--as", "cyclonedx").stdout
    program = """
import sys
from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator
problem = JsonStrictValidator(SchemaVersion.V1_6).validate_str(sys.argv[1])
sys.exit(str(problem) if problem else 0)
"""
    run(tools, program, text)
    bom = json.loads(text)
    names = {one["name"]: one["type"] for one in bom["components"]}
    assert names["export-rows"] == "data"
    assert names["scikit-learn"] == "library"
    assert bom["metadata"]["component"]["components"]


def test_croissant_names_files_that_anyone_can_download(
    stack: Machine, tools: Path, model: str, tmp_path: Path
) -> None:
    file = tmp_path / "croissant.json"
    stack.polyshare("export", "local/export-rows", "--as", "croissant", "-o", str(file))
    program = """
import hashlib, mlcroissant, sys, urllib.request
dataset = mlcroissant.Dataset(sys.argv[1])
assert not dataset.metadata.ctx.issues.errors, dataset.metadata.ctx.issues.report()
for file in dataset.metadata.distribution:
    data = urllib.request.urlopen(file.content_url).read()
    assert hashlib.sha256(data).hexdigest() == file.sha256
    print(file.name, len(data))
"""
    assert run(tools, program, file).startswith("rows.csv ")
    stack.polyshare("export", model, "--as", "croissant", expect=1)


def test_mlflow_loads_the_translation_with_the_exported_mlmodel(
    stack: Machine, tools: Path, model: str, tmp_path: Path
) -> None:
    translation = stack.json("status", model)["translation"]
    stack.polyshare("fetch", translation, "-o", str(tmp_path / "onnx"))
    stack.polyshare("export", model, "--as", "mlmodel", "-o", str(tmp_path / "onnx" / "MLmodel"))
    program = """
import sys
from mlflow.models import Model
print(sorted(Model.load(sys.argv[1]).flavors))
import mlflow.onnx
print(mlflow.onnx.load_model(sys.argv[1]).ir_version > 0)
"""
    assert run(tools, program, tmp_path / "onnx").split("\n")[:2] == ["['onnx', 'python_function']", "True"]


@pytest.mark.skipif(sys.version_info < (3, 11, 4), reason="kserve-storage fails to unpack archives on Python 3.11.3")
def test_kserve_downloads_the_model_that_its_manifest_names(
    stack: Machine, tools: Path, model: str, tmp_path: Path
) -> None:
    manifest: Any = yaml.safe_load(stack.polyshare("show", model, "--kserve").stdout)
    assert (manifest["kind"], manifest["metadata"]["name"]) == ("InferenceService", "export-model")
    served = manifest["spec"]["predictor"]["model"]
    program = """
import sys
from kserve_storage import Storage
Storage.download(sys.argv[1], sys.argv[2])
"""
    headers = json.dumps({"Authorization": f"Bearer {stack.client().profile.token}"})
    run(tools, program, served["storageUri"], tmp_path / "models", **{"127.0.0.1-headers": headers})
    folder = tmp_path / "models" / "export-model"
    found = {path.relative_to(folder).as_posix() for path in folder.glob("**/*.*")}
    assert found == {"labels.txt", "1/model.onnx", "1/certificate.json", "1/polyshare.json"}
    assert stack.client().verify(folder / "1", partial=True).verdict == "verified"
    run(tools, program, served["storageUri"], tmp_path / "none", expect=1)
    stack.polyshare("revoke", served["storageUri"].split("/")[-3], "--reason", "wrong labels")
    run(tools, program, served["storageUri"], tmp_path / "none", expect=1, **{"127.0.0.1-headers": headers})
