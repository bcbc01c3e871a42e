"""Lets another module add options to a command without the command importing it, such as --watch to `fetch`."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable
from typing import Any

import click

Plain = Callable[[], int | None]  # runs the command as it is without the extension


def extend(command: click.Command, extension: click.Command) -> None:
    """Add the options and the help of `extension` to `command`, and run the extension in the command's place.

    The extension gets the arguments of both, and the argument `plain`, which it calls if it has nothing to do.
    """
    run_command, run_extension = command.callback, extension.callback
    assert run_command is not None
    assert run_extension is not None
    own = {parameter.name for parameter in command.params}

    @functools.wraps(run_command)
    def run(**arguments: Any) -> Any:
        own_arguments = {name: value for name, value in arguments.items() if name in own}
        return run_extension(plain=functools.partial(run_command, **own_arguments), **arguments)

    *before, json_option = command.params
    added = [parameter for parameter in extension.params if parameter.name not in own]
    command.params = [*before, *added, json_option]
    command.help = "\n\n".join(inspect.cleandoc(text) for text in (command.help, extension.help) if text)
    command.callback = run
