"""Lets a program that calls `torch.compile` train where there is no compiler.

The launcher copies this module to the training's packages, so it can import only the standard library.
"""

from __future__ import annotations

import functools
import os
import sys
from types import ModuleType
from typing import Any

_NOTICE = (
    "polyshare: this environment has no C++ compiler with Python's headers, so torch.compile runs the model uncompiled"
)


def watch(torch: ModuleType) -> None:
    """Patch `torch.compile`, so that the model runs uncompiled if there is no compiler.

    The program still gets PyTorch's own wrapper, so its files have the same keys as with a compiler.
    """
    if not hasattr(torch, "compile"):  # a user's own module, or PyTorch 1
        return
    original = torch.compile

    @functools.wraps(original)
    def compile_if_possible(*args: Any, **kwargs: Any) -> Any:
        _choose_stance(torch)
        return original(*args, **kwargs)

    vars(torch)["compile"] = compile_if_possible


@functools.cache
def _choose_stance(torch: ModuleType) -> None:
    import shutil  # late: each process of a training loads this module
    import sysconfig

    has_headers = os.path.isfile(os.path.join(sysconfig.get_path("include"), "Python.h"))
    if not (has_headers and shutil.which(os.environ.get("CXX", "g++"))):
        torch.compiler.set_stance("force_eager")
        print(_NOTICE, file=sys.stderr)
