"""The keyword arguments of `Client.add_model` and `Client.trial`: the request's fields, and options for local files."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable, Sequence
from os import PathLike
from typing import Any, Concatenate, ParamSpec, TypeVar

from polyshare.core.api import TrainingOptions
from polyshare.core.disk.progress import Progress

_Keywords = ParamSpec("_Keywords")
_Options = TypeVar("_Options")
_Self = TypeVar("_Self")
_Result = TypeVar("_Result")


class Training(TrainingOptions, kw_only=True):
    """The docstring of `Client` explains the fields without a description."""

    signature: dict[str, Any] | str | PathLike[str] | None = None  # type: ignore[assignment]
    """The model's description, or a JSON file with it, as for `translate`."""
    source: str | PathLike[str] | None = None
    """A folder with your training code, or a .tar.gz archive of it. Default: the image's own trainer. Files that its
    .gitignore files list, and copies of an input's files, are left out unless they are in `include`."""
    requirements: str | PathLike[str] | None = None
    """A file with packages to install. Raises Invalid if they can't be resolved. Default: `requirements.txt` in
    `source`, with a warning instead."""
    include: Sequence[str] = ()
    exclude: Sequence[str] = ()
    follow_links: bool = False
    sign: str | PathLike[str] | None = None
    progress: Progress | None = None


class LocalTraining(Training, kw_only=True):
    folder: str | PathLike[str] | None = None
    """A new folder for `run.log`, `model`, `output` and `checkpoints`. Default: a temporary one."""


def keywords_of(
    kind: Callable[_Keywords, _Options],
) -> Callable[[Callable[[_Self, _Options], _Result]], Callable[Concatenate[_Self, _Keywords], _Result]]:
    """Let a method's callers pass the fields of its one argument as keywords. None stands for a field's default."""

    def decorate(method: Callable[[_Self, _Options], _Result]) -> Callable[Concatenate[_Self, _Keywords], _Result]:
        @functools.wraps(method)
        def call(self: _Self, /, *arguments: _Keywords.args, **keywords: _Keywords.kwargs) -> _Result:
            for name in [name for name, value in keywords.items() if value is None and name in fields]:
                del keywords[name]
            return method(self, kind(*arguments, **keywords))

        fields = inspect.signature(kind).parameters
        signature = inspect.signature(method)
        vars(call)["__signature__"] = signature.replace(parameters=[signature.parameters["self"], *fields.values()])
        return call

    return decorate
