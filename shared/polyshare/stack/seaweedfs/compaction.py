"""Removes deleted objects from SeaweedFS's files, with its own tools.

A deleted object stays in three places: its bytes in a volume, its name in the filer's LevelDB, and its name in the
filer's change log, which is stored in volumes too. After a crash, volumes also have chunks that no object refers to.
"""

from __future__ import annotations

import json
import os
import re
import tempfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace

from polyshare.core.disk.private_files import sync, write_private
from polyshare.core.waiting import polls
from polyshare.errors import Unavailable
from polyshare.registry.store import Volume, list_volumes
from polyshare.stack.folder.layout import Layout
from polyshare.stack.seaweedfs import weed
from polyshare.stack.seaweedfs.program import find_weed
from polyshare.stack.supervision import listening
from polyshare.stack.supervision.processes import Supervisor, start_child

_SECONDS = 1800.0  # for one command
_LOADING_SECONDS = 60.0  # until a new master knows all volumes
_FAILED = re.compile(r"^(error:|unknown command|WARNING|skip purging|purge error|flag provided).*", re.MULTILINE)
_FOLLOWS = re.compile(r"\nI\d{4} \S+ filer_meta_backup\.go:\d+ streaming from .*\n(?!\+ )")
_TAIL = 1024 * 1024  # bytes of output to read
_CHANGE_LOG = "/topics/.system/log"


@dataclass(frozen=True, slots=True)
class Compaction:
    """The compaction of a running store. It can be interrupted at any point, and repeated."""

    layout: Layout
    ports: Mapping[str, int]
    supervisor: Supervisor

    def run(self) -> None:
        """Removes all deleted objects from the store's index and volumes.

        Clients can't reach the store while its index is copied. Raises Unavailable.
        """
        with self.supervisor.paused("store"):
            self._rewrite_index()
            dirty = {one: one.revision() for one in list_volumes(self.layout.volumes) if not one.is_clean()}
        for volume, revision in dirty.items():
            self.vacuum(volume)
            if volume.path.exists() and volume.revision() == revision:  # the command reports no failures
                raise Unavailable(f"the store did not compact {volume.path}: it needs free space for a copy of it")
        sync(self.layout.volumes)

    def vacuum(self, volume: Volume) -> None:
        """Rewrite one volume without its deleted chunks. The store keeps serving. Raises Unavailable."""
        self._shell(f"volume.vacuum -garbageThreshold=0 -volumeId={volume.number}")

    def _rewrite_index(self) -> None:
        """Delete the change log and unused chunks, and replace the index by a copy of its live entries.

        S3 has another port meanwhile: a write would be lost, or its chunks would look unused.
        """
        hidden = {**self.ports, "weed_s3": listening.unused_port(self.ports.values())}
        alone = Supervisor(self.layout.log)  # it has no ticks, so it restarts nothing
        try:
            alone.start(replace(weed.configured_service(self.layout, hidden), stop_seconds=0))
            self._shell(f"fs.rm -r {_CHANGE_LOG}")
            numbers = ",".join(volume.number for volume in list_volumes(self.layout.volumes))
            self._shell(f"volume.fsck -reallyDeleteFromVolume -cutoffTimeAgo=0s -volumeId={numbers}")
            self._copy_index()
        finally:
            alone.stop("store")
        weed.replace_index(self.layout)

    def _copy_index(self) -> None:
        """Copies the live entries of the filer's index into a new index.

        SeaweedFS's tool filer.meta.backup copies all entries, and then follows changes until it is killed.
        """
        draft, config = weed.index_draft(self.layout), self.layout.store / "conf" / "index-copy.toml"
        write_private(config, f"[leveldb2]\nenabled = true\ndir = {json.dumps(str(draft), ensure_ascii=False)}\n")
        copy = "filer.meta.backup", self._address("filer"), f"-config={config}"
        self._weed(*copy, until=_FOLLOWS.search)
        # The tool prints keys, which can look like its messages. On a complete copy, a second run prints none.
        if re.search(r"^\+ /", self._weed(*copy, until=_FOLLOWS.search), re.MULTILINE):
            raise Unavailable("the copy of the store's index is incomplete: the next purge repeats it")

    def _shell(self, command: str) -> None:
        shell = "shell", self._address("master"), self._address("filer")
        for _ in polls(_LOADING_SECONDS, pause=0.5):
            failed = _FAILED.search(self._weed(*shell, typed=f"lock\n{command}\nunlock\n"))
            if not failed:
                return
            problem = failed[0]
            if "not found on master" not in problem:
                break
        raise Unavailable(f"the store's {command.split()[0]} failed: {problem}")

    def _address(self, part: str) -> str:
        return f"-{part}={listening.HOST}:{self.ports[f'weed_{part}']}.{self.ports[f'weed_{part}_grpc']}"

    def _weed(self, *arguments: str, typed: str = "", until: Callable[[str], object] | None = None) -> str:
        """The output of a tool, when it has ended or `until` accepts it. Other services stay supervised."""
        command = [find_weed(self.layout), "-logtostderr=true", *arguments]
        conf, environ = self.layout.store / "conf", weed.environ(self.layout)
        with tempfile.TemporaryFile("a+b", 0) as output, tempfile.TemporaryFile("w+b", 0) as script:
            script.write(typed.encode())
            script.seek(0)
            process = start_child(command, environ, folder=conf, output=output.fileno(), stdin=script.fileno())
            try:
                for _ in polls(_SECONDS, pause=0.05):
                    code = process.poll()
                    start = max(0, os.fstat(output.fileno()).st_size - _TAIL)
                    text = os.pread(output.fileno(), _TAIL, start).decode(errors="replace")
                    if until(text) if until else code == 0 or (code and _FAILED.search(text)):
                        return text
                    if code is not None:
                        break
                    self.supervisor.tick()
                raise Unavailable(f"weed {arguments[0]} did not finish: {text[-300:].strip()}")
            finally:
                process.kill()
                process.wait()
