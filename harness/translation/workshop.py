"""Real translations for tests: models trained in the translator's environment, steps run in this machine's sandbox."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path

from harness.paths import CACHE, ROOT, TRANSLATION
from harness.translation import declared
from harness.translation.models import real_data
from polyshare.runner.sandbox import environment
from polyshare.runner.sandbox.choose import choose_sandbox
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import NO_TELEMETRY, PROGRAMS, Finished, Mount, Prepared, Run, never
from polyshare.runner.translation import model_search, pipeline
from polyshare.runner.translation.options import ConversionOptions
from polyshare.runner.translation.pipeline import Translated
from polyshare.runner.translation.runs import Execute

LIMITS = Limits(wall_seconds=240)


def prepare(reference: str) -> Prepared:
    return environment.prepare_environment(environment.resolve_environment(reference), CACHE)


def python(reference: str) -> Path:
    return prepare(reference).programs.parent / "venv" / "bin" / "python"


def run(reference: str, *command: str, hash_seed: str = "0") -> str:
    """Run trusted test code with an environment's packages and programs, outside any sandbox. Returns its output."""
    environ = {"PATH": "/usr/bin:/bin", "PYTHONHASHSEED": hash_seed, "OMP_NUM_THREADS": "1", "PYTHONWARNINGS": "ignore"}
    environ |= {"PYTHONPATH": f"{ROOT}:{prepare(reference).programs}", **NO_TELEMETRY}
    return subprocess.run(
        [python(reference), *command], check=True, timeout=900, env=environ, stdout=subprocess.PIPE
    ).stdout.decode()


def train(name: str, folder: Path) -> Path:
    """Train a model declared in harness/translation/models; returns a folder with model/ and maybe test/."""
    if not folder.exists():
        model = declared.models(declared.MODULES + declared.REAL)[name]
        if name in declared.models(declared.REAL):
            real_data.install()
        run(model.environment, "-P", "-m", model.module, name, str(folder))
    return folder


def _in_sandbox(run: Run, ended: Callable[[], bool] = never) -> Finished:
    return choose_sandbox(run.environment.reference).run(run, cancelled=ended)


@dataclass
class Workshop:
    """Translates models and records the runs of the steps. `tamper` may change a step's output, to simulate a fault."""

    folder: Path
    runs: list[Run] = field(default_factory=list)
    finished: list[Finished] = field(default_factory=list)
    tamper: Callable[[str, Path], None] | None = None
    converted: Path | None = None  # an earlier conversion to reuse
    limits: Limits = LIMITS
    beside: bool = True
    find: Callable[..., model_search.NativeModel] = model_search.find_model
    prepare: Callable[[str], Prepared] = prepare
    execute: Execute = _in_sandbox

    def translate(self, trained: Path, options: ConversionOptions | None = None, *, test: bool = True) -> Translated:
        self.folder.mkdir(parents=True, exist_ok=True)
        for path in (trained / "model").rglob("*"):
            path.chmod(path.stat().st_mode | 0o444)  # as a job's fetch step does; safetensors files are private
        return pipeline.translate(
            self._execute,
            work=self.folder,
            model=trained / "model",
            data=trained / "test" if test and (trained / "test").is_dir() else None,
            code=trained / "code" if (trained / "code").is_dir() else None,
            options=options,
            prepare=self.prepare,
            limits=self.limits,
            concurrent=self.beside,
            find=self.find,
        )

    def _execute(self, run: Run, ended: Callable[[], bool] = never) -> Finished:
        self.runs.append(run)
        program = Path(run.command[1]).name
        out = next(mount.host for mount in run.mounts if mount.writable)
        if program == "translate.py" and self.converted is not None:
            for name in {"candidate.onnx", "model.onnx.data", "signature.json"} & set(os.listdir(self.converted)):
                shutil.copy(self.converted / name, out / name)
            finished = Finished("done", "", 0, 0.0, 0.0, 0)
        else:
            finished = self.execute(run, ended)
        self.finished.append(finished)
        if self.tamper is not None:
            self.tamper(program, out)
        return finished


def handmade_translator(folder: Path) -> Prepared:
    """The translator of handmade.py in this new folder, with the packages of the gate's environment."""
    environment.copy_files("translator-onnx", folder)
    shutil.copy(TRANSLATION / "faults.py", folder)
    shutil.copy(TRANSLATION / "handmade.py", folder)
    (folder / "translate.py").write_text("import handmade\nhandmade.harness.translate(handmade.convert)\n")
    (folder / "predict.py").write_text("import handmade\nhandmade.harness.predict(handmade.load, handmade.stages)\n")
    gate = prepare("uv:gate")
    mounts = tuple(mount for mount in gate.mounts if mount.inside != PROGRAMS)
    return replace(gate, mounts=(*mounts, Mount(folder, PROGRAMS)), programs=folder)
