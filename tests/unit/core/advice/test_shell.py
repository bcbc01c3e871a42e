"""Advised commands give a program the intended arguments, in each shell that this machine has."""

import json
import random
import shutil
import subprocess
import sys

import pytest

from harness.seed import SEED
from polyshare.core.advice import shell
from polyshare.toolkit.data.report import as_typed

ORDINARY = ["plain", "two words", "f1>=0.9", "a,b", "a&b", "(x)", "it's", "@name", "*.csv", "#1"]
PATHS = ["C:\\data\\new", "C:\\my data\\new", "C:\\Users\\ALICE~1"]
ALPHABET = "a1 '$`!&|;<>(){}[]#*~@,=%^’“é"
SHELLS = [name for name in (["pwsh", "cmd"] if sys.platform == "win32" else ["sh", "pwsh"]) if shutil.which(name)]


@pytest.fixture(params=SHELLS)
def name(request, monkeypatch):
    """A shell. PowerShell gets the advice for Windows on every system."""
    if request.param == "pwsh":
        monkeypatch.setattr(sys, "platform", "win32")
    return request.param


def printed(name, folder, expression, arguments="", before=""):
    """The value of a Python expression in a program that the shell starts."""
    (folder / "show.py").write_text(f"import json, os, sys; print(json.dumps({expression}))")
    script = folder / {"sh": "script.sh", "pwsh": "script.ps1", "cmd": "script.cmd"}[name]
    script.write_text(f"{before}\n{shell.join([sys.executable, 'show.py'])} {arguments}\n", "utf-8")
    command = [name, "/c", script] if name == "cmd" else [name, script]
    done = subprocess.run(command, cwd=folder, input=b"", capture_output=True, timeout=60, check=True)
    return json.loads(done.stdout.splitlines()[-1])


def generated():
    chance = random.Random(SEED or 0)
    return ["".join(chance.choices(ALPHABET, k=chance.randint(1, 6))) for _ in range(300)]


def test_quoted_arguments_arrive_unchanged(name, tmp_path):
    arguments = ORDINARY + PATHS
    if name != "cmd":  # a batch file reads other characters than the prompt does, and can't quote them all
        arguments += ["Köln", "50% off", *generated()]
    assert printed(name, tmp_path, "sys.argv[1:]", " ".join(map(shell.quote, arguments))) == arguments


def test_advice_from_a_training_on_linux_works_in_every_shell(name, tmp_path):
    advice = " ".join(f"drop={as_typed(column)}" for column in ORDINARY)
    assert printed(name, tmp_path, "sys.argv[1:]", advice) == [f"drop={column}" for column in ORDINARY]


def test_a_variable_is_set(name, tmp_path):
    value = "C:\\Alice's $ files\\profile.json"
    advice = shell.set_variable("ADVISED", value)
    command = advice.partition("in cmd:")[2] if name == "cmd" else advice
    assert printed(name, tmp_path, "os.environ['ADVISED']", before=command) == value
