"""Defines the layout of a job's folders on the host. A *channel* is the folder of one of the job's inputs."""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import Path
from types import ModuleType

from polyshare.core.domain.channels import CODE, PACKAGES
from polyshare.errors import Invalid
from polyshare.runner.jobs.launcher import install
from polyshare.runner.sandbox import definitions, sources

_CHANNEL = re.compile(r"[A-Za-z0-9_-]{1,64}")


@dataclass(frozen=True, slots=True)
class JobFolders:
    work: Path
    lasting: Path | None = None  # the folder of checkpoints, if it outlasts `work`

    @property
    def data(self) -> Path:
        return self.work / "input" / "data"

    @property
    def config(self) -> Path:
        return self.work / "input" / "config"

    @property
    def code(self) -> Path:
        return self.work / "code"

    @property
    def model(self) -> Path:
        return (self.state if self.has_state else self.work) / "model"

    @property
    def state(self) -> Path:
        """The parent of a training's working folder, outputs and log. It lasts as long as the checkpoints."""
        return self.lasting.with_suffix(".state") if self.lasting else self.work

    @property
    def source_stamps(self) -> Path:
        """The file with the size and time of each file of the unchanged source. See `working_state`."""
        return self.state / "source.json"

    @property
    def has_state(self) -> bool:
        return self.source_stamps.exists()

    @property
    def working(self) -> Path:
        """The folder in which a source's program runs. After a lost attempt, its content is untrusted."""
        return self.state / "code" if self.has_state else self.code

    @property
    def unpacked(self) -> Path:
        """The files of the job's wheels, if the runner supplies them."""
        return self.work / "unpacked"

    @property
    def shadowed(self) -> Path:
        """The file that names the dataset's files which train/ has replaced. See `results.note_shadowed`."""
        return self.work / "shadowed.txt"

    @property
    def output(self) -> Path:
        return (self.state if self.has_state else self.work) / "output"

    @property
    def checkpoints(self) -> Path:
        return self.lasting or self.work / "checkpoints"

    @property
    def has_packages(self) -> bool:
        return self.has_lock or any(self.channel(PACKAGES).rglob("*.whl"))

    @property
    def has_lock(self) -> bool:
        """Whether a client resolved the packages. pip's wheels have no lock, and stay a channel of the program."""
        return (self.channel(PACKAGES) / install.LOCK).is_file()

    def channel(self, name: str) -> Path:
        """The folder of a channel. Raises Invalid for an invalid name."""
        if not _CHANNEL.fullmatch(name):
            raise Invalid(f"invalid channel {name[:100]!r}: use 1 to 64 letters, digits, _ or -")
        return self.code if name == CODE else self.data / name

    def make(self) -> None:
        """Create the folders."""
        for folder in (self.data, self.config, self.work / "model", self.work / "output/data", self.checkpoints):
            folder.mkdir(parents=True, exist_ok=True)
        # On a cluster, a run can mount only the job's folders.
        launcher = Path(install.__file__).parent
        texts = {str(file.relative_to(launcher)): file.read_text("utf-8") for file in launcher.rglob("*.py")}
        sources.write(texts, self.work / "launcher")
        self.supply("polyshare.toolkit.model_files")
        self.supply("polyshare.toolkit.import_hook")

    def supply(self, package: str) -> None:
        """Copy a package of this release's library to the launcher."""
        self.supply_files({path: data.decode() for path, data in definitions.library_files(package).items()})

    def supply_dependency(self, module: ModuleType) -> None:
        """Copy an installed package of pure Python, without subpackages, to the launcher."""
        folder = Path(module.__path__[0])
        self.supply_files({f"{folder.name}/{file.name}": file.read_text("utf-8") for file in folder.glob("*.py")})

    def supply_files(self, texts: sources.Files) -> None:
        """Write files of a library, such as `polyshare/toolkit/data/table.py`, to the launcher."""
        sources.write({**texts, "polyshare/__init__.py": ""}, self.work / "launcher" / "library")
