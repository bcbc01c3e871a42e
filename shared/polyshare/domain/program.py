"""The program of a training: the file of its source that runs."""

from __future__ import annotations

from collections.abc import Collection

from polyshare.advice import shell
from polyshare.errors import Invalid

_NOTEBOOK = ".ipynb"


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
    problem = f"the source has no file {program!r}: set program to the file to run"
    module = program.rstrip("/").replace(".", "/")  # as in python -m pkg.train
    for path in (f"{module}.py", f"{module}/__main__.py", f"src/{module}.py", f"src/{module}/__main__.py"):
        if path in paths:
            raise Invalid(f"{problem}, such as {path}")
    raise Invalid(problem)


def _notebook(path: str) -> Invalid:
    script = path[: -len(_NOTEBOOK)] + ".py"
    # Unlike nbconvert, jupytext turns %magics and !commands into comments, so the script needs no IPython.
    command = f"jupytext --to py {shell.quote(path)}"
    return Invalid(
        f"{path} is a notebook, and a training runs a Python or .sh file. In the source's folder, convert it with "
        f"`pip install jupytext` and `{command}`, and set program to {script}"
    )
