"""Runs the real programs of trainers, translators and the gate in long-lived processes instead of sandboxes.

A sandbox imports its framework again for each run, which takes longer than a small model's training and translation.
"""

from __future__ import annotations

import functools
import json
import os
import select
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from harness.translation import workshop
from polyshare.runner.sandbox.run import PROGRAMS, Finished, Prepared, Run, never
from polyshare.runner.translation import model_search, pipeline
from polyshare.runner.translation.runs import REPEATABLE

_LOOP = Path(__file__).with_name("resident_loop.py")
_TIME_LIMIT = 240  # seconds of one run
_PAUSE = 0.01  # seconds


class Residents:
    """A context manager with one process for each environment and role. It keeps the programs that it started with."""

    def __init__(self) -> None:
        self.prepare = functools.cache(workshop.prepare)
        self._processes: dict[tuple[str, str], subprocess.Popen[str]] = {}

    def __enter__(self) -> Residents:
        return self

    def __exit__(self, *_: object) -> None:
        for process in self._processes.values():
            process.kill()
            process.communicate()

    def translate(self, model: Path, data: Path | None, work: Path, **more: object) -> pipeline.Translated:
        """Translate a model as a job does. Raises TranslationFailed."""
        work.mkdir()
        return pipeline.translate(
            self._execute, work=work, model=model, data=data, prepare=self.prepare, find=model_search.find_model, **more
        )

    def workshop(self, folder: Path, **more: object) -> workshop.Workshop:
        """A workshop for tests that don't depend on the sandbox. It needs a fraction of the CPU time."""
        return workshop.Workshop(folder, execute=self._execute, prepare=self.prepare, **more)

    def run_code(self, reference: str, code: str, *arguments: str | Path) -> None:
        """Like `python -c`, but in the converter's process, so the code must not change its modules."""
        with tempfile.TemporaryDirectory() as folder:
            program, log = Path(folder, "program.py"), Path(folder, "log")
            program.write_text(code)
            command = [str(word) for word in (program, *arguments)]
            assert self.run(self.prepare(reference), command, log, role="convert"), log.read_text()

    def run(
        self,
        environment: Prepared,
        command: list[str],
        log: Path,
        *,
        role: str = "",
        root: Path | None = None,
        while_waiting: Callable[[], object] = never,
    ) -> bool:
        """Run a program, and return whether it succeeded. `root` is a trainer's /opt/ml.

        Programs that run at the same time need different roles.
        """
        process = self._process(environment, role)
        request = {"command": command, "log": str(log), "root": root and str(root)}
        print(json.dumps(request), file=process.stdin, flush=True)
        deadline = time.monotonic() + _TIME_LIMIT
        while not select.select([process.stdout], [], [], _PAUSE)[0]:
            while_waiting()
            if time.monotonic() > deadline:
                process.kill()
        answer = process.stdout.readline()
        if not answer:
            with log.open("a") as file:
                print(f"the process crashed or timed out: exit code {process.wait()}", file=file)
        return answer == "0\n"

    def _process(self, environment: Prepared, role: str) -> subprocess.Popen[str]:
        key = environment.reference, role
        if key not in self._processes or self._processes[key].poll() is not None:
            python = environment.programs.parent / "venv/bin/python"
            environ = {**REPEATABLE, "PATH": os.defpath, "ORT_DISABLE_TELEMETRY": "1"}
            command = [python, _LOOP, environment.programs]
            pipe = subprocess.PIPE
            self._processes[key] = subprocess.Popen(command, stdin=pipe, stdout=pipe, env=environ, text=True)
        return self._processes[key]

    def _execute(self, run: Run, ended: Callable[[], bool] = never) -> Finished:
        """Execute a run of a translation, with the host's paths in place of the mounted ones."""
        on_host = {mount.inside: str(mount.host) for mount in run.mounts}
        _, program, *arguments = run.command
        command = [program.replace(PROGRAMS, str(run.environment.programs))]
        command += [on_host.get(word, word) for word in arguments]

        def end_if_asked() -> None:
            if ended():
                _end_dialogue(next(mount.host for mount in run.mounts if mount.host.name.endswith("-requests")))

        role = _role(run)
        succeeded = self.run(run.environment, command, run.log, role=role, while_waiting=end_if_asked)
        return Finished("done" if succeeded else "failed", "", int(not succeeded), 0.0, 0.0, 0)


def _role(run: Run) -> str:
    """The converter, or the name of a session: gate, gate-again, native or stages."""
    return "convert" if run.command[1].endswith("/translate.py") else run.log.parent.name


def _end_dialogue(requests: Path) -> None:
    """Make a program return that waits for requests. The native run first waits for a signature."""
    (requests / "end").touch()
    (requests / "signature.json").touch()
