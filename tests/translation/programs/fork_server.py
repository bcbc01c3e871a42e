"""Runs each training program in a fork of this process, so that its framework is imported only once.

`fork_server.py PROGRAMS observed|plain MODULE…` reads a job's folder from each line, and answers with the exit code.
"""

import atexit
import importlib
import os
import runpy
import sys
import traceback
from pathlib import Path


def train(root, is_observed):
    os.environ.update(SM_MODEL_DIR=f"{root}/model", SM_MODULE_DIR=f"{root}/code", SM_INPUT_DIR=f"{root}/input")
    os.environ.update(SM_CHANNELS='["train"]', SM_CHANNEL_TRAIN=f"{root}/input/data/train")
    os.chdir(root / "code")
    main = sys.modules["__main__"] = type(sys)("__main__")
    exec(compile(Path("train.py").read_text(), "train.py", "exec"), vars(main))
    if is_observed:
        atexit._run_exitfuncs()  # in their real order
        sys.argv[1:] = [str(root)]
        runpy.run_module("polyshare.toolkit.observer", run_name="__main__")


def serve(programs, mode, *modules):
    sys.path[0] = programs
    if mode == "observed":
        observer = importlib.import_module("polyshare.toolkit.observer")
        observer._finish = lambda *_: observer.session.finish(Path(os.environ["SM_INPUT_DIR"]).parent)  # in a fork
        observer.start(os.devnull)
        modules += ("polyshare.toolkit.observer.check.description",)
    for name in modules:
        importlib.import_module(name)
    for line in sys.stdin:
        if child := os.fork():
            print(os.waitpid(child, 0)[1], flush=True)
            continue
        root = Path(line.strip())
        with (root / "log").open("w") as log:
            os.dup2(log.fileno(), 1)
            os.dup2(log.fileno(), 2)
        try:
            train(root, mode == "observed")
        except BaseException:
            traceback.print_exc()
            os._exit(1)
        os._exit(0)


if __name__ == "__main__":
    serve(*sys.argv[1:])
