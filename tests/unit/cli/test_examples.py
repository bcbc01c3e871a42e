"""Each command's help has an example that the command accepts."""

import re
import shlex

import click
import pytest

from polyshare.cli import main, polyshare
from polyshare.cli.examples import _EXAMPLES, examples_of

FILES = ("parcels.csv", "model.onnx", "parcels.proof", "trust.json", "alice.pub", "owner.key")
ACCOUNT = "0x" + "11" * 20
FOLDERS = ("photos", "late", "backups", "old-data")


def walk(group, path=()):
    context = click.Context(group)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        yield " ".join((*path, name)), command
        if isinstance(command, click.Group):
            yield from walk(command, (*path, name))


COMMANDS = dict(walk(polyshare))
LEAVES = {name: command for name, command in COMMANDS.items() if not isinstance(command, click.Group)}


def test_help_shows_whole_examples_on_a_narrow_terminal(capsys, monkeypatch):
    monkeypatch.setenv("COLUMNS", "50")
    for name in COMMANDS:
        assert main([*name.split(), "--help"]) == 0
        lines = {line.strip() for line in capsys.readouterr().out.splitlines()}
        assert examples_of(name), f"{name} has no example in cli/examples.py"
        assert set(examples_of(name)) <= lines


def test_examples_parse(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for file in FILES:
        (tmp_path / file).touch()
    for folder in FOLDERS:
        (tmp_path / folder).mkdir()
    for name, command in LEAVES.items():
        for example in examples_of(name):
            arguments = re.sub("WRITER|NEW_OWNER", ACCOUNT, example.removeprefix(f"polyshare {name}"))
            try:
                command.make_context(name, shlex.split(arguments)).close()
            except click.UsageError as error:
                pytest.fail(f"{example}: {error.format_message()}")


def test_every_example_belongs_to_a_command():
    shown = {example for name in LEAVES for example in examples_of(name)}
    assert shown == {f"polyshare {line}" for line in _EXAMPLES.splitlines() if line}


def test_every_option_is_explained():
    for name, command in LEAVES.items():
        for option in (one for one in command.params if isinstance(one, click.Option)):
            assert (option.help or "").partition("[default")[0].strip(), f"{name} {option.opts}"
