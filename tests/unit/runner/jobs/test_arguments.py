"""Scripts get their parameters in the form that their parser accepts."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from polyshare.runner.jobs.launcher.arguments import choose, misspelt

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


@pytest.mark.parametrize(
    ("script", "parameters", "expected"),
    [
        (PARSER + EPOCHS, ["epohcs"], {"epohcs": "epochs"}),
        (PARSER + EPOCHS, ["Epoch"], {"Epoch": "epochs"}),
        ("json.loads(os.environ['SM_HPS']).get('alpha', 1)", ["alhpa"], {"alhpa": "alpha"}),
        ("os.getenv('SM_HP_ALPHA', 1)", ["alhpa"], {"alhpa": "alpha"}),
        (PARSER + EPOCHS, ["epochs", "colour"], {}),
        (PARSER + EPOCHS, ["epohcs", "epochs"], {}),  # --like keeps the mistake beside its correction
        (f"{PARSER}{EPOCHS}; json.loads(os.environ['SM_HPS'])['epoch']", ["epoch"], {}),
        ("Ridge(**json.loads(os.environ['SM_HPS'])).fit(table['speed'])", ["seed"], {}),
    ],
)
def test_misspelt_parameters_are_found(tmp_path: Path, script: str, parameters: list[str], expected: object) -> None:
    (tmp_path / "train.py").write_text(script)
    assert misspelt([tmp_path], tmp_path / "train.py", dict.fromkeys(parameters, 1)) == expected


@pytest.mark.parametrize("value", [True, False])
@pytest.mark.parametrize(
    "declaration",
    [
        "'--shuffle', action='store_true'",
        "'--shuffle', action='store_false'",
        "'--no-shuffle', dest='shuffle', action='store_false'",
        "'--shuffle', action='store_const', const=False, default=True",
        "'--shuffle', action='store_true', default=True",
    ],
)
def test_switch_gets_the_recorded_value_or_is_named(tmp_path, declaration, value):
    (tmp_path / "train.py").write_text(script := f"{PARSER}p.add_argument({declaration})")
    arguments, unused = choose([tmp_path], tmp_path / "train.py", {"shuffle": value}, revision=4)
    exec(script, variables := {})
    is_stuck = declaration.endswith("'store_true', default=True") and not value
    assert (variables["p"].parse_args(arguments).shuffle == value, bool(unused)) == (not is_stuck, is_stuck)


HYDRA = "import hydra\n@hydra.main()\ndef train(settings): pass"


@pytest.mark.parametrize(
    ("script", "relies"),
    [
        ("LightningCLI(Net)", False),
        ("OmegaConf.from_dotlist(sys.argv[1:])", False),
        ("root = sys.argv[1] if len(sys.argv) > 1 else '.'; open(join(root, 'train'))", False),
        (f"{PARSER}p.add_argument('data', nargs='?', default='images')", False),
        (HYDRA, False),
        ("assert sys.argv[1:] == ['train']", True),
        ("mode = sys.argv[1] if len(sys.argv) > 1 else 'serve'\nif mode == 'train': fit()", True),
        ("def train(): pass\nif len(sys.argv) > 1: globals()[sys.argv[-1]]()", True),
        ("match sys.argv:\n case [_, 'train']: fit()", True),
        ("from sys import argv; _, command = argv", True),
        (f"{PARSER}p.add_argument('word')", True),
        (f"{PARSER}p.add_argument('command', nargs='?', default='serve')", True),
        (f"{PARSER}p.add_subparsers().add_parser('train')", True),
    ],
)
def test_only_programs_that_rely_on_train_still_get_it(tmp_path: Path, script: str, relies: bool) -> None:
    program = tmp_path / "train.py"
    program.write_text(script)
    assert choose([tmp_path], program, {}, revision=2)[0] == ["train"]
    assert choose([tmp_path], program, {}, revision=3)[0] == (["train"] if relies else [])
    assert choose([tmp_path], program, {}, ["fit"], revision=3)[0] == ["fit"]


def test_hydra_gets_parameters_as_overrides(tmp_path: Path) -> None:
    (tmp_path / "train.py").write_text(HYDRA)
    parameters = {"a.b": None, "code": "007", "layers": "[8, 4]", "model": "resnet", "note": "it's, ok"}
    words, _ = choose([tmp_path], tmp_path / "train.py", parameters, ["x=1", "-cn", "big"], revision=3)
    assert words == [
        "x=1",
        "a.b=null",
        "code='007'",
        "layers=[8, 4]",
        "model=resnet",
        r"note='it\'s, ok'",
        "-cn",
        "big",
    ]
