"""The main job with the unconfigured HTTP clients of Java, Go and Node, and with a generated Java client.

    python -m harness.standard_clients.runner URL TOKEN [CA_FILE]

Each program registers `rows.csv`, trains a model, follows its status, and saves `model.tar` and `onnx.tar`. It gets
the registry's URL as its argument, and the token in the variable TOKEN. It needs a JDK 17, Maven and Go.
"""

import hashlib
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

import onnxruntime

from harness.paths import BIN, ROOT

CLIENTS = ("java", "go", "node", "generated-java")
_HERE = Path(__file__).parent
_BUILT = ROOT / ".make/openapi-generator"
_DOCUMENT = ROOT / "docs/openapi.json"
_ROWS = 300  # few enough to be sent inside a JSON request
_GENERATOR = "7.27.0"
_GENERATOR_SHA256 = "db9c4b738727698748746144394cb7ee96512fe50166555baaeeca9311ee1dba"
# Without this option, the generator imports the classes of forms, but doesn't write them.
_GENERATE = ("generate", "-g", "java", "--global-property", "skipFormModel=false")


def run(client, url, token, authority=None):
    """Run one client, and check its downloads. `authority` is the file of the registry's certificate authority."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        rows = (ROOT / "examples/digits/test/digits.csv").read_text().splitlines(keepends=True)
        (folder / "rows.csv").write_text("".join(rows[:_ROWS]))
        environ = {"TOKEN": token} | (_trusting(Path(authority).resolve(), folder) if authority else {})
        _call(*_command(client), url, cwd=folder, env=os.environ | environ)
        with tarfile.open(folder / "model.tar") as model, tarfile.open(folder / "onnx.tar") as translation:
            assert {"polyshare.json", "signature.json"} <= set(model.getnames())
            assert onnxruntime.InferenceSession(translation.extractfile("model.onnx").read()).get_outputs()


def generated_client():
    """The class path of the client that openapi-generator makes. It is built once."""
    digest = hashlib.sha256(_DOCUMENT.read_bytes()).hexdigest()[:16]
    project = _BUILT / f"client-{_GENERATOR}-{digest}"
    if not (project / "ready").exists():
        shutil.rmtree(project, ignore_errors=True)
        _call("java", "-jar", _generator(), *_GENERATE, "-i", _DOCUMENT, "-o", project)
        _call("mvn", "-B", "-q", "compile", "dependency:copy-dependencies", "-DincludeScope=compile", cwd=project)
        (project / "ready").touch()
    return f"{project}/target/classes:{project}/target/dependency/*"


def _generator():
    jar = _BUILT / f"openapi-generator-cli-{_GENERATOR}.jar"
    if not jar.exists():
        _BUILT.mkdir(parents=True, exist_ok=True)
        artifact = f"-Dartifact=org.openapitools:openapi-generator-cli:{_GENERATOR}"
        _call("mvn", "-B", "-q", "dependency:copy", artifact, "-DoutputDirectory=.", cwd=_BUILT)
    assert hashlib.sha256(jar.read_bytes()).hexdigest() == _GENERATOR_SHA256, f"{jar} has another checksum"
    return jar


def _command(client):
    if client == "generated-java":
        return "java", "-cp", generated_client(), _HERE / "Generated.java"
    commands = {
        "java": ("java", _HERE / "Standard.java"),
        "go": ("go", "run", _HERE / "main.go"),
        "node": (BIN / "node", _HERE / "main.mjs"),
    }
    return commands[client]


def _trusting(authority, folder):
    """The variables with which the three runtimes trust a certificate authority."""
    store = folder / "trust.p12"
    _call("keytool", "-importcert", "-noprompt", "-file", authority, "-keystore", store, "-storepass", "public")
    java = f"-Djavax.net.ssl.trustStore={store} -Djavax.net.ssl.trustStorePassword=public"
    return {"JDK_JAVA_OPTIONS": java, "SSL_CERT_FILE": str(authority), "NODE_EXTRA_CA_CERTS": str(authority)}


def _call(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, timeout=1800, check=False, **options)
    assert done.returncode == 0, (done.stdout + done.stderr)[-5000:]


if __name__ == "__main__":
    for each in CLIENTS:
        run(each, *sys.argv[1:])
        print(f"{each}: passed")
