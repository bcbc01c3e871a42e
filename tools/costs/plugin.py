"""A plugin for pytest-xdist's workers. It notes when each test ran, and which branches its processes took."""

import builtins
import json
import os
import re
import resource
import time

import pytest

from tools.costs.probes import FOLDER, MAP_BYTES, OPEN_MAP, WORKERS


def pytest_configure(config):
    if not hasattr(config, "workerinput"):
        return
    number = int(config.workerinput["workerid"].removeprefix("gw")) + 1
    _, limit = resource.getrlimit(resource.RLIMIT_MSGQUEUE)
    resource.setrlimit(resource.RLIMIT_MSGQUEUE, ((limit // WORKERS - 1) * WORKERS + number, limit))
    imported = bytes(getattr(builtins, "__hits__", bytes(MAP_BYTES)))
    (FOLDER / f"map-{number}").write_bytes(imported)
    exec(OPEN_MAP, {})
    config.pluginmanager.register(_Recorder(number))


class _Recorder:
    def __init__(self, worker):
        self._worker = worker

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item):
        began = time.time()
        try:
            return (yield)
        finally:
            branches = [hit.start() for hit in re.finditer(b"\1", bytes(builtins.__hits__))]
            builtins.__hits__[:] = bytes(MAP_BYTES)
            test = {"id": item.nodeid, "worker": self._worker, "began": began, "ended": time.time()}
            with (FOLDER / f"tests-{os.getpid()}.jsonl").open("a") as file:
                print(json.dumps(test | {"branches": branches}), file=file)
