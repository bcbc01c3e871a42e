"""Scripts get their parameters in the form that their parser accepts."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from polyshare.jobs.launcher.arguments import choose

PARAMETERS = {"epochs": 50, "batch_size": 8, "shift": -1e-05, "cuda": False, "layers": "[8, 4]", "seed": None}
PARSER = "import argparse; p = argparse.ArgumentParser(); "
SHOW = "; print(*vars(p.parse_args()).values())"
EPOCHS = "p.add_argument('-e', '--epochs')"


@pytest.mark.parametrize(
    ("script", "expected"),
    [
        ("import sys; print(*sys.argv[1:])", "train"),
        (f"{PARSER}p.add_argument('command'){SHOW}", "train"),
        (f"{PARSER}{EPOCHS}{SHOW}", "50"),
        (f"{PARSER}p.add_argument('command'); p.add_argument('--layers', nargs='+'){SHOW}", "train ['8', '4']"),
        (f"{PARSER}p.add_argument('--batch-size'); p.add_argument('--shift', type=float){SHOW}", "8 -1e-05"),
        (f"{PARSER}p.add_argument('--cuda', type=bool); p.add_argument('--seed', type=int){SHOW}", "False None"),
        (f"{PARSER}p.add_argument('--cuda', action='store_true'){SHOW}", "False"),
        (f"{PARSER}p.add_argument('--cuda', action=argparse.BooleanOptionalAction, default=True){SHOW}", "False"),
        (f"{PARSER}p.add_argument('--epochs-between-saves', default=1){SHOW}", "1"),
        (f"{PARSER}{EPOCHS}; p.add_subparsers().add_parser('train').add_argument('--batch-size'){SHOW}", "50 8"),
        (PARSER + "[p.add_argument(f'--{n}') for n in ['epochs']]; print(p.parse_known_args()[0].epochs)", "50"),
        (f"from lib.options import p{SHOW}", "50"),
        ("import sys; print(sys.argv[sys.argv.index('--epochs') + 1])", "50"),
        ("import sys; words = iter(sys.argv[1:]); print(dict(zip(words, words)).popitem()[0])", "--shift"),
        (f"{PARSER}p.add_argument('--batch_size', dest='a'); p.add_argument('--batch-size'){SHOW}", "8 None"),
        ("import click\n@click.command()\n@click.option('--epochs')\ndef main(epochs): print(epochs)\nmain()", "50"),
    ],
)
def test_script_sees_its_parameters(tmp_path: Path, script: str, expected: str) -> None:
    (tmp_path / "lib").mkdir()
    (tmp_path / "lib/options.py").write_text(f"{PARSER}{EPOCHS}\nif __name__ == '__main__': p.add_argument('file')")
    (tmp_path / "train.py").write_text(script)
    arguments, _ = choose([tmp_path], tmp_path / "train.py", PARAMETERS)
    assert subprocess.check_output([sys.executable, tmp_path / "train.py", *arguments], text=True).strip() == expected


@pytest.mark.parametrize(("more", "unused"), [("", ["epoch"]), ("; os.environ['SM_HPS']", [])])
def test_unused_parameters_are_named(tmp_path: Path, more: str, unused: list[str]) -> None:
    (tmp_path / "train.py").write_text(PARSER + EPOCHS + more)
    assert choose([tmp_path], tmp_path / "train.py", {"epoch": 5}) == ([], unused)
