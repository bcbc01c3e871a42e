"""The command line on Windows and macOS, without a registry. tests.txt lists all tests for these systems.

GitHub's workflow runs them with `pytest @tests/systems/portable/tests.txt`, and `make test-windows` does so under Wine.
"""

import csv
import json
import shlex
import shutil
import subprocess
import sys
import threading

import numpy as np
import pytest

import polyshare
from harness.paths import VECTORS
from harness.samples.parcels import HEADER, parcels, text
from polyshare.cli import main, table
from polyshare.cli.examples import examples_of
from polyshare.client.profile import save_profile
from polyshare.core.disk.private_files import write_private
from polyshare.core.disk.scan import scan
from polyshare.toolkit.inference.files import Given

# The client's unit tests need these fixtures. tests.txt turns every conftest.py off, because some of them need Linux.
pytest_plugins = ["harness.servers.scripted_registry"]
pytestmark = pytest.mark.skipif(sys.platform == "linux", reason="is for Windows and macOS")
on_windows = pytest.mark.skipif(sys.platform != "win32", reason="is for Windows")

FOLDER = "Łódź model"  # no old code page of western Europe has these letters
LABELS = np.load(VECTORS / "translation-format-2/answers.npz")["label"].tolist()


@pytest.fixture(autouse=True)
def fetched(tmp_path, monkeypatch):
    """A folder from `fetch --onnx`, a profile that trusts its ledger, and rows to predict for."""
    stored = VECTORS / "fetched-translation"
    shutil.copytree(VECTORS / "translation-format-2", tmp_path / FOLDER, ignore=shutil.ignore_patterns("*.npz"))
    shutil.copy(stored / "polyshare.json", tmp_path / FOLDER)
    save_profile(tmp_path / "profile.json", {"ledger": json.loads((stored / "trust.json").read_bytes())})
    (tmp_path / "rows.csv").write_text(text(parcels(5, 1, whole_year=False), HEADER), "utf-8", newline="")
    monkeypatch.setenv("POLYSHARE_CONFIG", str(tmp_path / "profile.json"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)


def piped(*arguments):
    command = [sys.executable, "-m", "polyshare.cli", *arguments]
    return subprocess.run(command, input=b"", capture_output=True, timeout=120)


def test_every_command_has_its_help():
    assert [name for name in table.PLACES if main([name, "--help"]) != 0] == []


def test_a_pipe_gets_readable_marks_and_whole_names():
    report = piped("verify", FOLDER, "--offline").stdout.decode("utf-8")
    assert report.startswith("VERIFIED")
    assert ("  + " if sys.platform == "win32" else "  ✓ ") in report
    assert "\\u" not in report
    assert "Łódź does not exist" in piped("verify", "Łódź").stderr.decode("utf-8")


def test_a_reader_that_leaves_causes_no_message():
    command = [sys.executable, "-m", "polyshare.cli", "verify", FOLDER, "--offline"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        process.stdout.close()
        assert process.stderr.read() == b""


@on_windows
def test_json_in_a_pipe_survives_the_code_page_of_powershell():
    answer = json.loads(piped("verify", "Łódź", "--json").stdout.decode("cp437"))
    assert answer["error"]["detail"] == "Łódź does not exist"


def test_run_and_load_give_the_answers_of_linux(tmp_path):
    assert main(["run", FOLDER, "--input", "rows.csv", "--output", "answers.csv"]) == 0
    with (tmp_path / "answers.csv").open(encoding="utf-8") as answers:
        assert [row["label"] for row in csv.DictReader(answers)] == LABELS
    assert polyshare.load(FOLDER).predict("rows.csv").outputs["label"].tolist() == LABELS


def test_run_names_the_mistake_in_its_input(tmp_path, capsys):
    (tmp_path / "bad.csv").write_text("town,shipped,weight,price\nAshby,2024-01-01,heavy,500\n")
    assert main(["run", FOLDER, "--input", "bad.csv"]) == 1
    assert "column 'weight'" in capsys.readouterr().err


def test_run_leaves_the_search_for_a_gpu_to_onnx_runtime(capsys):
    assert main(["run", FOLDER, "--input", "rows.csv", "--provider", "cuda"]) == 1
    assert "has no CUDAExecutionProvider" in capsys.readouterr().err


def test_files_of_an_input_folder_have_the_order_of_linux(tmp_path):
    (tmp_path / "parts").mkdir()
    for name in ("a.csv", "B.csv"):
        (tmp_path / "parts" / name).touch()
    assert [file.name for file in Given.at(tmp_path / "parts").files] == ["parts/B.csv", "parts/a.csv"]


@pytest.mark.parametrize("command", ["up", "doctor", "login"])
def test_commands_for_a_local_registry_say_how_to_use_another(command, capsys):
    assert main([command]) == 2
    message = capsys.readouterr().err
    assert "needs Linux" in message
    assert "polyshare join" in message
    assert "pip install" not in message


@on_windows
@pytest.mark.parametrize(
    "example",
    [
        *(example for name in table.NOT_PORTABLE for example in examples_of(name)),
        "polyshare doctor --cluster",
        "polyshare usage --all",
        "polyshare fetch acme/late@production --watch",
    ],
)
def test_what_needs_linux_is_refused_at_once(example, tmp_path, capsys):
    for folder in ("backups", "old-data"):
        (tmp_path / folder).mkdir()
    assert main(shlex.split(example)[1:]) == 2
    assert "needs Linux, and this is Windows" in capsys.readouterr().err


def test_a_profile_is_saved_while_another_program_reads_it(tmp_path):
    with (tmp_path / "profile.json").open("rb") as reader:
        threading.Timer(0.3, reader.close).start()
        write_private(tmp_path / "profile.json", "new")
    assert (tmp_path / "profile.json").read_text() == "new"


@on_windows
def test_a_junction_to_another_folder_is_not_registered(tmp_path):
    import _winapi

    (tmp_path / "data").mkdir()
    try:
        _winapi.CreateJunction(str(tmp_path / FOLDER), str(tmp_path / "data/outside"))
    except OSError:
        pytest.skip("Wine makes no junctions")
    with pytest.raises(polyshare.Invalid, match="--follow-links"):
        scan(tmp_path / "data")
