"""A job in temporary folders of this machine, with verified inputs from the registry."""

from __future__ import annotations

import os
import random
import shutil
import tempfile
import threading
from collections.abc import Callable, Collection, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

from polyshare.core.api import AssetDocument
from polyshare.core.domain.assets import Kind
from polyshare.core.domain.channels import CODE, PACKAGES, channel_files
from polyshare.core.domain.job import PERSONAL_USER
from polyshare.core.domain.manifest import LIST
from polyshare.core.domain.origin import Origin, author_digest, is_own_code, is_own_source
from polyshare.core.domain.saved import RESUMED, RESUMED_WORK, restored_files
from polyshare.errors import Conflict, Forbidden, Mismatch
from polyshare.runner.jobs import contract, imported_code, sizing, working_state
from polyshare.runner.jobs.record import checkpoints_of
from polyshare.runner.jobs.saved import checkpoints_root
from polyshare.runner.local.registry import RegistryClient
from polyshare.runner.sandbox import gpus, machine
from polyshare.runner.sandbox.choose import choose_sandbox
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Finished, Prepared, Run, Sandbox, ignore_log
from polyshare.runner.sandbox.supervision import scratch
from polyshare.verify.document import DOCUMENT, manifest_of


@contextmanager
def local_job(client: RegistryClient, *, allow_revoked: bool) -> Iterator[LocalJob]:
    """A job without inputs. Its folders are removed afterwards."""
    folder = Path(tempfile.mkdtemp(prefix="polyshare-"))
    try:
        yield LocalJob(client, folder, allow_revoked=allow_revoked)
    finally:
        scratch.remove_scratch(folder)


class LocalJob:
    """A job on the user's machine. Add its inputs, run it, and then read its outputs in `layout`."""

    def __init__(self, client: RegistryClient, folder: Path, *, allow_revoked: bool) -> None:
        self._client = client
        self._fetch = partial(client.fetch, allow_revoked=allow_revoked)
        self._downloads = folder / "downloads"
        self.layout = contract.JobFolders(folder / "job")
        self.log = self.layout.work / "run.log"
        self.source = folder / "source"
        self.channels: list[str] = []
        self.sandbox_name = ""  # of the last run
        self._is_trusted = True  # whether all code so far is polyshare's or the user's
        self._restored: list[str] = []  # the paths of an earlier working folder
        self.layout.make()

    def note_code_of(self, asset: AssetDocument) -> None:
        """Record that the job runs an asset's code. Code that is not the user's own needs full isolation."""
        self._note_code(is_own=is_own_code(PERSONAL_USER, asset.registrant, _origin_of(asset)))

    def _note_code(self, *, is_own: bool) -> None:
        """Mark the job as untrusted, unless the code is the user's own according to a registry on this machine."""
        profile = self._client.profile
        is_personal = urlsplit(profile.url).hostname in ("127.0.0.1", "localhost") and profile.user == PERSONAL_USER
        if not (is_personal and is_own):
            self._is_trusted = False

    def sandbox(self, reference: str) -> Sandbox:
        """Returns a sandbox that isolates the job's code well enough. Raises Unavailable if there is none."""
        return choose_sandbox(reference, trusted=self._is_trusted)

    def download(self, ref: str | AssetDocument, name: str) -> Path:
        """A folder with only the verified files of an asset."""
        folder = self._downloads / name
        self._fetch(ref, folder)
        for own in (DOCUMENT, LIST):
            (folder / own).unlink(missing_ok=True)
        return folder

    def add_input(self, role: str, ref: str | AssetDocument, roles: Collection[str]) -> None:
        """Download and verify an asset, and move its files to its channels. `roles` are those of all inputs."""
        document = self._client.checked_document(ref, proven=False) if isinstance(ref, str) else ref
        folder = self.download(document, f"inputs/{self.layout.channel(role).name}")  # which checks the name
        if role in (CODE, PACKAGES) or document.kind == Kind.MODEL.label:
            self.note_code_of(document)
        elif document.kind == Kind.IMPORTED_MODEL.label and imported_code.in_folder(folder):
            self._is_trusted = False
        found = [path.relative_to(folder).as_posix() for path in folder.rglob("*") if path.is_file()]
        paths = sorted(found)  # in a manifest's order, which gives a job the order of its channels
        for channel, inner, path in channel_files(role, paths, str, roles):
            target = self.layout.channel(channel) / inner
            target.parent.mkdir(parents=True, exist_ok=True)
            (folder / path).rename(target)
            if channel not in self.channels:
                self.channels.append(channel)

    def add_source(self, model: AssetDocument) -> None:
        """Download the training code of a model, if it has any."""
        if model.source:
            self._note_code(is_own=is_own_source(PERSONAL_USER, _origin_of(model)))
            self._fetch(model, self.layout.code, part="source")

    def add_checkpoints(self, ref: str, *, with_work: bool = False) -> bool:
        """Download the state of a model's training. Returns whether its run record, and so the ledger, vouches for it.

        Raises Conflict if it has none, Mismatch if its run record names other checkpoints, and Forbidden.
        """
        model = self._client.checked_document(ref)
        self.note_code_of(model)
        run = model.result.run if model.result else {}
        parts = {"main": model.result.content.files if model.result else [], "report": model.report}
        if with_work:
            parts["work"] = list(self._client.work_files(model.id))
        wanted = restored_files(run, {part: [file.path for file in files] for part, files in parts.items()})
        self._restored = [file.target for file in wanted if file.channel == RESUMED_WORK]
        root, recorded = checkpoints_root(manifest_of(model.report).entries), checkpoints_of(run)
        if not model.report and recorded:
            raise Forbidden(f"the checkpoints of {ref} need read access to all its inputs, and are erased with them")
        if not root and not self._restored:
            raise Conflict(f"{ref} left no checkpoints in {contract.CHECKPOINTS} or in its working folder")
        if recorded not in ("", root):
            raise Mismatch(f"the checkpoints of {ref} differ from those in its run record")
        for part in {file.part for file in wanted}:
            self._fetch(model, self._downloads / "earlier" / part, part=part)
        for file in wanted:
            os.renames(
                self._downloads / "earlier" / file.part / file.path, self._downloads / file.channel / file.target
            )
        working_state.place_saved(self.layout, self._downloads / RESUMED)
        return bool(recorded) and not self._restored

    def estimates(self) -> dict[str, int]:
        """The limits that suit the inputs."""
        return sizing.estimate_limits(
            sum(path.stat().st_size for path in self.layout.data.rglob("*") if path.is_file())
        )

    def capacity(self) -> sizing.Capacity:
        return sizing.Capacity(machine.usable_memory(), shutil.disk_usage(self.layout.work).free)

    def run(
        self,
        prepared: Prepared,
        invocation: contract.Invocation,
        limits: Limits,
        cores: int,
        on_log: Callable[[str], None] = ignore_log,
    ) -> Finished:
        """Run the training on this many cores, as `execute` does. Afterwards, `source` has the unchanged code."""
        if self.layout.code.is_dir():
            shutil.copytree(self.layout.code, self.source)
            if invocation.revision >= working_state.FIRST_REVISION:
                working_state.begin(self.layout, self._downloads / RESUMED_WORK, self._restored)
        chosen = some_cores(cores)
        devices = first_gpus(limits.gpus)
        run = contract.training(
            prepared, self.layout, invocation, self.channels, limits, self.log, cores=chosen, devices=devices
        )
        finished = self.execute(run, on_log)
        if finished.status != "done":
            working_state.reopen(self.layout)
        return finished

    def execute(self, run: Run, on_log: Callable[[str], None] = ignore_log) -> Finished:
        """Run a program to its end. Ctrl-C cancels it: it then gets SIGTERM, as in a registry."""
        sandbox = self.sandbox(run.environment.reference)
        self.sandbox_name = sandbox.name
        interrupted = threading.Event()
        with ThreadPoolExecutor(1) as pool:
            running = pool.submit(sandbox.run, run, cancelled=interrupted.is_set, on_log=on_log)
            while not running.done():
                try:
                    wait([running])
                except KeyboardInterrupt:  # also a second one: the run's grace is short, and its files would be lost
                    interrupted.set()
        return running.result()


def _origin_of(asset: AssetDocument) -> Origin:
    """Returns who wrote an asset's code, and whether it had inputs of other users.

    The registry states this only to its machine's user, and a stored request may not record it. The
    registrant is then assumed to be the only author.
    """
    assumed = Origin(author=author_digest(asset.registrant), foreign_inputs=False)
    request = asset.request.request if asset.request else {}
    return asset.origin or request.get("origin") or assumed


def some_cores(count: int) -> frozenset[int]:
    """Returns `count` cores, or all if there are fewer. They are random, so that several commands share few of them."""
    available = sorted(os.sched_getaffinity(0))
    return frozenset(random.sample(available, min(count, len(available))))


def first_gpus(count: int) -> tuple[Path, ...]:
    """Returns the device files of the first `count` GPUs. Raises Conflict if this machine has fewer."""
    found = gpus.gpus() if count else ()
    if len(found) < count:
        raise Conflict(f"this machine has {len(found)} GPUs, but the training needs {count}")
    return found[:count]
