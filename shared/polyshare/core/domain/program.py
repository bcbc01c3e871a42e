"""Validates a training's program (the file of its source that runs), and the program's arguments and seed."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from polyshare.core.advice import shell
from polyshare.core.domain.job_request import MAX_SEED
from polyshare.errors import Invalid

DEFAULT_PROGRAM = "train.py"
_NOTEBOOK = ".ipynb"
_MOST_ARGUMENTS = 1000
_MOST_ARGUMENT_BYTES = 32 * 1024


def check_program(program: str, paths: Collection[str] | None) -> None:
    """Raises Invalid unless the program can run. `paths` are the source's files, or None if they are not known."""
    if program.lower().endswith(_NOTEBOOK):
        raise _notebook(program)
    if paths is None or program in paths:
        return
    notebook = program.removesuffix(".py") + _NOTEBOOK
    if notebook in paths:
        raise _notebook(notebook)
    if len(paths) == 1 and (only := next(iter(paths))).lower().endswith(_NOTEBOOK):
        raise _notebook(only)
    if len(paths) == 1 and (only := next(iter(paths))).endswith(".tar.gz"):
        raise Invalid(f"the source is only the archive {only}: to unpack it, send it in a form, as archive=@{only}")
    problem = f"the source has no file {program!r}: set program to the file to run"
    module = program.rstrip("/").replace(".", "/")  # as in python -m pkg.train
    for path in (f"{module}.py", f"{module}/__main__.py", f"src/{module}.py", f"src/{module}/__main__.py"):
        if path in paths:
            raise Invalid(f"{problem}, such as {path}")
    raise Invalid(problem)


def check_arguments(arguments: Sequence[str], image: str, *, has_source: bool) -> None:
    """Raises Invalid unless a training can take these literal arguments."""
    if not isinstance(arguments, list | tuple) or not all(isinstance(word, str) for word in arguments):
        raise Invalid('arguments must be a list of texts, such as ["--epochs", "5"]')
    if arguments and not has_source and not image.startswith("oci:"):
        raise Invalid("a built-in trainer takes no arguments: use --param NAME=VALUE, or add --source")
    try:
        data = "".join(arguments).encode()
    except UnicodeError as error:
        raise Invalid("an argument is not valid Unicode") from error
    if b"\0" in data:
        raise Invalid("an argument contains a NUL character")
    if len(arguments) > _MOST_ARGUMENTS or len(data) > _MOST_ARGUMENT_BYTES:
        limit = f"{_MOST_ARGUMENTS} arguments of {_MOST_ARGUMENT_BYTES} bytes together"
        raise Invalid(f"a training has at most {limit}: move long values to a file of the source")


def check_seed(seed: object, image: str, *, has_source: bool) -> None:
    """Raises Invalid unless a training can take this seed. None lets the registry choose one."""
    if seed is None:
        return
    if type(seed) is not int or not 0 <= seed <= MAX_SEED:
        raise Invalid(f"the seed must be an integer from 0 to {MAX_SEED}")
    if not has_source and not image.startswith("oci:"):
        raise Invalid(f"a built-in trainer takes its seed as a parameter: use --param seed={seed}")


def _notebook(path: str) -> Invalid:
    script = path[: -len(_NOTEBOOK)] + ".py"
    # Unlike nbconvert, jupytext turns %magics and !commands into comments, so the script needs no IPython.
    command = f"jupytext --to py {shell.quote(path)}"
    return Invalid(
        f"{path} is a notebook, and a training runs a Python or .sh file. In the source's folder, convert it with "
        f"`pip install jupytext` and `{command}`, and set program to {script}"
    )
