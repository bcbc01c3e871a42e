"""Runs a module as `python -m` does, but starts it faster.

Usage: `python -m polyshare.stack.supervision.start_part MODULE ARGUMENT…`

The stack's processes import large libraries, whose objects the garbage collector would search again and again. So this
module makes the collector run less often.
"""

import atexit
import gc
import runpy
import sys

COMMAND = (sys.executable, "-m", "polyshare.stack.supervision.start_part")
_YOUNG_OBJECTS = 50_000  # between two collections; Python's default is 700


def main() -> None:
    gc.set_threshold(_YOUNG_OBJECTS)
    atexit.register(gc.freeze)
    sys.modules.setdefault("httpx._main", None)  # type: ignore[arg-type]  # as in polyshare.cli
    runpy.run_module(sys.argv.pop(1), run_name="__main__", alter_sys=True)


if __name__ == "__main__":
    main()
