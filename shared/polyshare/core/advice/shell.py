"""Writes commands that a user can paste into a shell.

Where possible, a command uses a spelling that suits a POSIX shell, PowerShell and cmd alike.
"""

from __future__ import annotations

import re
import shlex
import sys
from collections.abc import Iterable

_PLAIN = re.compile(r"(?!@)[\w@%+=:./-]+", re.ASCII)  # PowerShell reads @name as a variable
_PLAIN_PATH_ON_WINDOWS = re.compile(r"[\w:./\\-]+", re.ASCII)
_ACTIVE_IN_DOUBLE_QUOTES = re.compile(r'[$`"“”„!\\]')  # PowerShell takes curly quotes for straight ones
_ACTIVE_IN_DOUBLE_QUOTES_ON_WINDOWS = re.compile(r'[$`"“”„]|\\$')


def quote(argument: object) -> str:
    """Quotes one argument of a command.

    If the argument needs single quotes, the result suits this machine's shell, but not cmd.
    """
    text = str(argument)
    if _PLAIN.fullmatch(text):
        return text
    if sys.platform == "win32":
        return _quote_on_windows(text)
    return shlex.quote(text) if _ACTIVE_IN_DOUBLE_QUOTES.search(text) else f'"{text}"'


def join(arguments: Iterable[object]) -> str:
    """Quotes the arguments, and joins them into a command line."""
    program, *rest = map(quote, arguments)
    if sys.platform == "win32" and program.startswith(("'", '"')):
        program = f"& {program}"  # PowerShell would print the string
    return " ".join([program, *rest])


def set_variable(name: str, value: object) -> str:
    """The command that sets an environment variable. On Windows, there is one for PowerShell and one for cmd."""
    if sys.platform == "win32":
        return f'$env:{name} = {_powershell_string(str(value))}  # in cmd:  set "{name}={value}"'
    return f"export {name}={quote(value)}"


def _quote_on_windows(text: str) -> str:
    if _PLAIN_PATH_ON_WINDOWS.fullmatch(text):
        return text
    return _powershell_string(text) if _ACTIVE_IN_DOUBLE_QUOTES_ON_WINDOWS.search(text) else f'"{text}"'


def _powershell_string(text: str) -> str:
    doubled = re.sub("['‘’‚‛]", r"\g<0>\g<0>", text)
    return f"'{doubled}'"
