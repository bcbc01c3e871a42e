"""Resolves and downloads requirements with uv, for the platform of a job.

No package's code runs here, except the builds of the releases in `sdists`.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import sysconfig
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from msgspec.structs import replace

from polyshare.client.packages import sdists, wheels
from polyshare.core.advice import installing
from polyshare.core.api import Environment
from polyshare.core.domain.requirements import without_passwords
from polyshare.errors import Invalid

_SECONDS = 1800
_LARGE = ("torch", "tensorflow", "jaxlib")  # an older version of their dependents is better than replacing these
_NEEDS_BUILD = re.compile(r"-e|--editable|--no-binary|(.*@\s*)?(git|hg|svn|bzr)\+")
_BUILD_IT = "Only wheels are installed: build one with `pip wheel --no-deps -w wheels …`, and list its path instead"


class Unresolvable(Invalid):
    """The requirements can't be installed in this environment."""


def for_gpus(environment: Environment, gpus: int | None) -> Environment:
    """The environment without its `-cpu` packages if the job has GPUs: xgboost-cpu then can't stand in for xgboost."""
    if not gpus:
        return environment
    usable = {name: version for name, version in environment.packages.items() if not name.endswith("-cpu")}
    return replace(environment, packages=usable)


@dataclass(frozen=True, slots=True)
class _Pin:
    line: str  # name==version, or name @ URL
    required_by: frozenset[str]  # packages, and "-r FILE"


@dataclass(frozen=True, slots=True)
class Resolver:
    """Resolves the requirements in `lines` for a job's environment, and installs the missing packages.

    Paths in `lines` are relative to `base`. `work` is a temporary folder.
    """

    lines: Sequence[str]
    environment: Environment
    base: Path
    work: Path

    def install(self, target: Path, note: Callable[[str], None]) -> dict[str, str]:
        """Install the packages that the environment lacks in `target`.

        Returns the versions of the required packages that the environment already provides.
        """
        if line := next(filter(_NEEDS_BUILD.match, self.lines), None):
            raise Unresolvable(f"{without_passwords(line)} needs a build. {_BUILD_IT}")
        has = self.environment.packages
        wanted = self._file("wanted", self.lines)
        inputs, own = self._compile_with_builds(wanted, note)
        pins = own
        if replaced := [name for name in own if name in has and not self._is_provided(name, own[name])]:
            try:
                pins = self._compile_with_environment(inputs, own)
            except Unresolvable:
                note(f"warning: other packages of the environment may not work with this {', '.join(replaced)}")
        provided = [name for name, pin in pins.items() if self._is_provided(name, pin)]
        if missing := [pin.line for name, pin in pins.items() if name not in provided]:
            files = "-r", wanted, "-r", self._file("missing", missing), "--excludes", self._file("provided", provided)
            self._uv("install", *files, "--no-deps", "--target", str(target))  # `wanted` has indexes and hashes
        return {name: has[name] for name in provided if name in own}

    def _compile_with_builds(self, wanted: str, note: Callable[[str], None]) -> tuple[list[str], dict[str, _Pin]]:
        """Resolve the requirements, and again after each build of a wheel that they may need."""
        while True:
            try:
                inputs, pins = self._compile_wanted(wanted)
            except Unresolvable as error:
                if not self._build_missing(error.message, note):
                    raise
            else:
                if not self._build_missing(" ".join(pins), note):
                    return inputs, pins

    def _build_missing(self, outcome: str, note: Callable[[str], None]) -> bool:
        """Build wheels of the `sdists` that uv's result or error (`outcome`) mentions. Returns whether it built any."""
        if "--no-index" in self.lines:
            return False
        is_new = False
        for sdist in sdists.mentioned_in(outcome):
            target = self.work / f"{sdist.name}-{sdist.version}"
            if target.exists():
                continue
            target.mkdir()
            pinned = self._file("sdist", [sdist.requirement])
            try:  # not in `base`, whose uv.toml could choose the build's tools
                self._run(["install", "-r", pinned, "--require-hashes", "--no-deps", f"--target={target}"], self.work)
            except Unresolvable as error:
                note(f"warning: {sdist.name} {sdist.version} has no wheel, and can't be built: {error.message}")
                continue
            self._built.mkdir(exist_ok=True)
            wheels.pack(next(target.glob("*.dist-info")), self._built)
            is_new = True
        return is_new

    @property
    def _built(self) -> Path:
        return self.work / "built"

    def _compile_wanted(self, wanted: str) -> tuple[list[str], dict[str, _Pin]]:
        """Resolve the requirements, if possible with the environment's large packages. Also returns uv's inputs."""
        has = self.environment.packages
        inputs = [wanted, "-c", self._file("large", (f"{name}=={has[name]}" for name in _LARGE if name in has))]
        try:
            return inputs, self._compile(inputs)
        except Unresolvable:
            return [wanted], self._compile([wanted])

    def _compile_with_environment(self, inputs: Sequence[str], own: dict[str, _Pin]) -> dict[str, _Pin]:
        """Resolve the environment's packages too: an older numpy needs an older pandas."""
        has = self.environment.packages
        bounds = [pin.line for name, pin in own.items() if name not in has]
        if any(pin.line.startswith("numpy==1.") for pin in own.values()):
            bounds.append("pyarrow<22")  # the newest ones need numpy 2, and don't declare it
        return self._compile([*inputs, self._file("environment", has), "-c", self._file("bounds", bounds)])

    def _is_provided(self, name: str, pin: _Pin) -> bool:
        public, plus, build = pin.line.partition("+")  # PyTorch's index has 2.13.0+cpu
        is_chosen = plus and any(plus + build in line for line in self.lines)
        return public == f"{name}=={self.environment.packages.get(name)}" and not is_chosen

    def _compile(self, inputs: Sequence[str]) -> dict[str, _Pin]:
        has = self.environment.packages
        preferred = [f"{name}=={version}" for name, version in has.items()]
        of_cpu_builds = [line.replace("-cpu==", "==") for line in preferred if "-cpu==" in line]  # such as xgboost
        output = self._file("pins", preferred + of_cpu_builds)  # uv keeps these versions if it can
        self._uv("compile", *inputs, "-o", output, "--no-header", "--annotation-style", "line")
        pins = {}
        for line in Path(output).read_text("utf-8").splitlines():
            pin, _, via = line.partition(" # via ")
            if pin and not pin.startswith(("-", "#")):
                name = re.split("==| @ ", pin)[0].strip()
                if name.endswith(".whl"):  # a bare path
                    name = re.sub("[_.]+", "-", Path(name).name.partition("-")[0]).lower()
                pins[name] = _Pin(pin.strip(), frozenset(one for one in via.split(", ") if not one.startswith("-c ")))
        unused = {name for name in self.environment.omitted if name in pins and pins[name].required_by <= has.keys()}
        unused |= {name for name, pin in pins.items() if pin.line in of_cpu_builds}
        while more := {name for name, pin in pins.items() if pin.required_by <= unused} - unused:
            unused |= more
        return {name: pin for name, pin in pins.items() if name not in unused}

    def _file(self, name: str, lines: Iterable[str]) -> str:
        path = self.work / f"{name}.txt"
        path.write_text("".join(f"{line}\n" for line in lines), "utf-8")
        return str(path)

    def _uv(self, *arguments: str) -> None:
        links = [f"--find-links={self._built}"] if self._built.is_dir() else []
        self._run([*arguments, *links, "--only-binary=:all:"], self.base)

    def _run(self, arguments: Sequence[str], folder: Path) -> None:
        uv = shutil.which("uv", path=sysconfig.get_path("scripts")) or shutil.which("uv")
        if uv is None:
            raise Unresolvable(f"uv is not installed: {installing.install('uv')}")
        target = self.environment
        command = [uv, "pip", *arguments, "--quiet", "--color=never", "--python", sys.executable]
        command += [f"--python-version={target.python}", f"--python-platform={target.platform}"]
        # As pip does: use the machine's certificates, and the next index if the first has no fitting version.
        environ = {"UV_SYSTEM_CERTS": "1", "UV_INDEX_STRATEGY": "unsafe-first-match", **os.environ}
        try:
            subprocess.run(command, cwd=folder, env=environ, capture_output=True, timeout=_SECONDS, check=True)
        except subprocess.TimeoutExpired as error:
            raise Unresolvable(f"uv took over {_SECONDS} s: is the package index slow?") from error
        except subprocess.CalledProcessError as error:
            text = " ".join(without_passwords(error.stderr.decode(errors="replace")).split()).removeprefix("error: ")
            text = text.replace(f" in `{self.work / 'wanted.txt'}`", "")
            advice = f". {_BUILD_IT}" if re.search("building.* is disabled", text, re.IGNORECASE) else ""
            text = text.partition(" hint: Wheels are required")[0][:1500].rstrip(".")
            raise Unresolvable(f"for Python {target.python} on Linux, uv says: {text}{advice}") from error
