"""A sandbox that runs each command in a podman or docker container. Also finds a working engine, and pulls images.

It runs `oci:` environments, and `uv:` environments where bubblewrap doesn't work. A `uv:` environment gets an empty
image with the host's /usr.
"""

from __future__ import annotations

import hashlib
import itertools
import json
import os
import re
import secrets
import shutil
import subprocess
import tarfile
import tempfile
import time
from collections.abc import Callable, Collection, Iterator
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path

from polyshare.core.domain.sizes import show_bytes
from polyshare.errors import NotFound, TooLarge, Unavailable
from polyshare.runner.sandbox import gpus
from polyshare.runner.sandbox.isolation import host
from polyshare.runner.sandbox.isolation.rlimits import open_files
from polyshare.runner.sandbox.isolation.uids import hand_over, nobodys_uid
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import (
    HOME,
    NO_GPUS,
    NO_PROGRAM,
    Finished,
    Mount,
    Overloaded,
    Prepared,
    Run,
    ignore_log,
    never,
)
from polyshare.runner.sandbox.supervision import scratch
from polyshare.runner.sandbox.supervision.supervise import Watched, supervise

LABEL = "polyshare.job"
_JOB_LABEL = "polyshare.job.id"
_LARGEST_IMAGE = 64 * 1024**3  # bytes, unpacked
_LEAST_SPACE = 1024**3  # bytes that a pull leaves free
_TIMEOUT = 60  # seconds, for commands that neither run a job nor pull an image
_PULL_TIMEOUT = 1800
_NOT_STARTED = (126, 127)  # exit codes of an engine that can't run the command

Engine = tuple[str, ...]  # the program, and options for another runtime if the default one fails


def probe_engine(owner: str = "none") -> Container:
    """The first engine that can run a container, preferably with limits.

    Raises errors.Unavailable with the error of each, and how to get one; Overloaded if one did not answer.
    """
    found = _probe()
    if isinstance(found, Container):
        return replace(found, owner=owner)
    raise Unavailable(
        f"no container engine works on this machine, so no oci: image can be run: {found.rstrip('.?')}. "
        "Install podman from the system's packages, or use a uv: environment such as uv:sklearn."
    )


def resolve(image: str) -> str:
    """The digest of an image, as sha256:…; the engine pulls the image if it is not here.

    Raises NotFound if there is no such image, Unavailable if no engine works.
    """
    engine = probe_engine().engine
    digest = _local_digest(engine, image)
    if digest is None:
        answer = pull(engine, image)
        digest = _local_digest(engine, image) if answer.returncode == 0 else None
        if digest is None:
            message = " ".join(answer.stderr.split())[-300:]
            raise NotFound(
                f"image {image} can't be resolved to a digest: {message}. Build or pull it, or name it by digest"
            )
    return digest


def has(image: str) -> bool:
    """Whether an engine has an image, so that it needs no pull."""
    try:
        return _find(probe_engine().engine, image) is not None
    except Unavailable:
        return False


def prepare(reference: str, progress: Callable[[str], None]) -> Prepared:
    """Pull a pinned image if needed. Raises Unavailable if that fails now, or no engine works."""
    engine = probe_engine().engine
    image = reference.removeprefix("oci:")
    found = _find(engine, image)
    if found is None:
        progress(f"pulling {image}")
        answer = pull(engine, image)
        if answer.returncode:
            raise Unavailable(f"image {image} can't be pulled: {' '.join(answer.stderr.split())[-300:]}")
    return Prepared(reference, image=found or image, python="python")


def pull(engine: Engine, image: str, limit: int = _LARGEST_IMAGE) -> subprocess.CompletedProcess[str]:
    """Pull an image. Raises TooLarge if it has more than `limit` bytes, or fills the disk.

    Engines have no such option, and manifests state only compressed sizes. So the engine's disk is watched: a pull can
    use twice the limit, for the download and its unpacked layers.
    """
    form = "{{.DockerRootDir}}" if engine[0] == "docker" else "{{.Store.GraphRoot}}"
    storage = _call(engine, "info", "--format", form).stdout.strip()
    least, deadline = max(_LEAST_SPACE, (_free(storage) or 0) - 2 * limit), time.monotonic() + _PULL_TIMEOUT
    too_large = TooLarge(
        f"image {image} needs more than {show_bytes(limit)}, or than the disk has free: use a smaller one,"
        f" or ask the operator to run {engine[0]} pull"
    )
    command, quiet = [*engine, "pull", "--quiet", image], subprocess.DEVNULL
    with subprocess.Popen(command, stdin=quiet, stdout=quiet, stderr=subprocess.PIPE, text=True) as process:
        try:
            while True:
                with suppress(subprocess.TimeoutExpired):
                    errors = process.communicate(timeout=0.5)[1]
                    break
                if (free := _free(storage)) is not None and free < least:
                    raise too_large
                if time.monotonic() > deadline:
                    raise Overloaded(f"{engine[0]} did not pull {image} within {_PULL_TIMEOUT} s")
        finally:
            process.kill()
    size = _call(engine, "image", "inspect", "--format", "{{.Size}}", image).stdout.strip()
    if size.isdigit() and int(size) > limit:
        _call(engine, "rmi", image)
        raise too_large
    return subprocess.CompletedProcess(command, process.returncode, "", errors)


def remove_leftovers(owner: str) -> None:
    """Remove the containers of a killed runner, or of one of its jobs: `owner` is RUNNER or RUNNER/JOB.

    Raises Overloaded if one remains.
    """
    listing = "ps", "--all", "--quiet", "--filter", f"label={_JOB_LABEL if '/' in owner else LABEL}={owner}"
    for name in filter(shutil.which, ("podman", "docker")):
        listed = _call((name,), *listing)
        found = listed.stdout.split() if listed.returncode == 0 else []
        for container in found:
            _call((name,), "kill", container)  # rm alone waits ten seconds
            _call((name,), "rm", "--force", "--volumes", container)
        if found and _call((name,), *listing).stdout.strip():
            raise Overloaded(f"{name} can't remove the container of an earlier attempt: see {name} ps --all")


@dataclass(frozen=True, slots=True)
class Container:
    """podman or docker. `owner` labels its containers, so that remove_leftovers finds them."""

    engine: Engine
    version: str
    capped: bool  # whether the engine can limit memory and processes with a cgroup
    pinned: bool = False  # whether it can keep a run on its cores: systemd does not delegate that to ordinary users
    owner: str = "none"

    @property
    def name(self) -> str:
        return f"{' '.join(self.engine)} {self.version}"

    @property
    def gaps(self) -> tuple[str, ...]:
        gaps = ["the kernel is shared with the host", "disk is sampled, not capped"]
        gaps.append("system calls are filtered by the engine's default profile, which may allow io_setup and semget")
        if not self.capped:
            gaps.append("memory and processes are sampled, not capped: the engine has no cgroup to cap them in")
        if not self.pinned:
            gaps.append("a job can use other cores than its own: the engine has no cpuset controller")
        return (*gaps, "in a uv: environment, the host's /usr can be read")

    def run(
        self,
        run: Run,
        *,
        cancelled: Callable[[], bool] = never,
        on_log: Callable[[str], None] = ignore_log,
        on_wait: Callable[[str], None] = ignore_log,
    ) -> Finished:
        """See sandbox.Sandbox."""
        name = f"polyshare-{secrets.token_hex(8)}"
        with ExitStack() as stack:
            own = Path(tempfile.mkdtemp(prefix="scratch-", dir=run.log.parent))
            stack.callback(scratch.remove_scratch, own)
            temporary, home = own / "tmp", own / "home"
            for folder in (temporary, home):
                folder.mkdir()
            uid = nobodys_uid() if os.geteuid() == 0 else 0
            writable = (*(mount.host for mount in run.mounts if mount.writable), temporary, home)
            if uid:
                for folder in writable:
                    hand_over(folder, uid)
            stack.callback(_call, self.engine, "rm", "--force", "--volumes", name)
            mounts = (*run.environment.mounts, *run.mounts, Mount(temporary, "/tmp", True), Mount(home, HOME, True))  # noqa: S108
            if run.environment.image is None:
                mounts += (*host.system_mounts(), *_accounts(own, uid or os.getuid()))
            command = self._command(run, name, mounts, uid)
            earlier_oom_kills = _oom_kills()
            readable_end, output = os.pipe2(os.O_CLOEXEC)
            with open(output, "wb") as pipe:  # podman can leave a file `oom` in its working folder
                process = subprocess.Popen(command, cwd=own, stdin=subprocess.DEVNULL, stdout=pipe, stderr=pipe)
            first = _First(self.engine, name)

            def kill() -> None:
                if process.poll() is None and _call(self.engine, "kill", name).returncode:
                    process.kill()

            def terminate(_handlers: list[int]) -> None:
                # The PIDs of the processes that handle SIGTERM are of no use: the engine may be on another machine.
                _call(self.engine, "kill", "--signal", "TERM", name)

            watched = Watched(process, readable_end, first, kill, writable, run.grace_seconds, terminate)
            finished = supervise(watched, run, cancelled=cancelled, on_log=on_log)
            if finished.status == "failed" and finished.exit_code in _NOT_STARTED and run.environment.image:
                return replace(finished, reason=f"{finished.reason}. {NO_PROGRAM}")
            if finished.status == "failed" and self.capped and finished.exit_code in (-9, 137):
                answer = _call(self.engine, "inspect", "--format", "{{.State.OOMKilled}}", name)
                # With cgroups v1, podman often misses the kernel's notice.
                if answer.stdout.strip() == "true" or _oom_kills() > earlier_oom_kills:
                    return finished.out_of_memory(run.limits)
            return finished

    def _command(self, run: Run, name: str, mounts: tuple[Mount, ...], uid: int) -> list[str]:
        limits = run.limits
        arguments = _started(self.engine, limits, run.cores if self.pinned else (), uid, capped=self.capped)
        arguments += ["--name", name, "--ipc=private"]
        arguments += ["--hostname", "localhost"]  # torchrun must resolve it, which fails for an engine's random name
        arguments += ["--label", f"{LABEL}={self.owner.partition('/')[0]}", "--label", f"{_JOB_LABEL}={self.owner}"]
        arguments += ["--workdir", HOME]
        # NO_GPUS keeps NVIDIA's runtime from adding all GPUs. A run gets its own GPUs through --device instead.
        for key, value in {**run.environ, **NO_GPUS, "HOME": HOME}.items():
            arguments += ["--env", f"{key}={value}"]
        arguments += _shared_memory(self.engine, limits.memory_bytes // 2)
        arguments += ["--ulimit", f"fsize={limits.disk_bytes}:{limits.disk_bytes}"]
        image = run.environment.image
        devices = gpus.for_image(run.devices) if image else map(str, run.devices)
        for device in devices:
            arguments += ["--device", device]
        for mount in mounts:
            if mount.inside != "/sys":  # the engine mounts it
                arguments += ["--volume", f"{mount.host.absolute()}:{mount.inside}:{'rw' if mount.writable else 'ro'}"]
        program, *rest = run.command
        if image is None and program == "python":
            program = run.environment.python
        return [*arguments, image or _empty_image(self.engine), program, *rest]


def _shared_memory(engine: Engine, size: int) -> list[str]:
    """The options for a writable /dev/shm of `size` bytes, which multiprocessing needs."""
    if engine[0] == "podman":  # with --read-only-tmpfs=false, podman 5 makes its own /dev/shm read-only
        return ["--tmpfs", f"/dev/shm:rw,nosuid,nodev,noexec,mode=1777,size={size}"]  # noqa: S108
    return ["--shm-size", str(size)]


def _accounts(folder: Path, uid: int) -> Iterator[Mount]:
    for name, text in host.accounts(uid).items():
        (folder / name).write_text(text)
        (folder / name).chmod(0o444)
        yield Mount(folder / name, f"/etc/{name}")


class _First:
    """The host's PID of the container's first process, once it has started."""

    def __init__(self, engine: Engine, name: str) -> None:
        self._engine = engine
        self._name = name
        self._pid: int | None = None

    def __call__(self) -> int | None:
        if self._pid is None:
            answer = _call(self._engine, "inspect", "--format", "{{.State.Pid}}", self._name)
            if answer.returncode == 0 and answer.stdout.strip().isdigit():
                self._pid = int(answer.stdout) or None
        return self._pid


def _oom_kills() -> int:
    """How many processes the kernel has killed for lack of memory since it started; 0 if it doesn't say."""
    try:
        counters = dict(line.split() for line in Path("/proc/vmstat").read_text().splitlines())
    except OSError:
        return 0
    return int(counters.get("oom_kill", 0))


def _free(folder: str) -> int | None:
    """Free bytes on a folder's disk; None if the engine is on another machine."""
    try:
        return shutil.disk_usage(folder).free
    except OSError:
        return None


def _local_digest(engine: Engine, image: str) -> str | None:
    """The digest of an image's manifest, or of its configuration if docker built and never pushed it."""
    answer = _call(engine, "image", "inspect", image)
    if answer.returncode:
        return None
    found = json.loads(answer.stdout)[0]
    repository = next(iter(found.get("RepoDigests") or ()), "")
    digest = str(found.get("Digest") or repository.rpartition("@")[2] or found.get("Id") or "")
    return digest if digest.startswith("sha256:") else None


def _find(engine: Engine, image: str) -> str | None:
    """The engine's name of a pinned image, also if it was built here and never pushed."""
    if _call(engine, "image", "inspect", image).returncode == 0:
        return image
    name, _, digest = image.partition("@")
    listed = _call(engine, "image", "ls", "--no-trunc", "--quiet", "--filter", f"reference={name}")
    if listed.returncode != 0:
        return None
    for identity in set(listed.stdout.split()):
        if _local_digest(engine, identity) == digest:
            return identity
    return None


@cache
def _probe() -> Container | str:
    """The first working engine, or the errors. Takes a second, so it runs once per process."""
    errors = []
    timeout: Overloaded | None = None
    for name in ("podman", "docker"):
        if shutil.which(name) is None:
            errors.append(f"{name} is not installed")
            continue
        errors.append(f"{name} does not work")
        runtimes = ["", "runc", "crun"] if name == "podman" else [""]
        engines = [(name, "--runtime", runtime) if runtime else (name,) for runtime in runtimes]
        for (capped, pinned), engine in itertools.product(((True, True), (True, False), (False, False)), engines):
            if len(engine) == 1 or shutil.which(engine[2]):
                try:
                    return Container(engine, _try_out(engine, capped=capped, pinned=pinned), capped, pinned)
                except Overloaded as error:  # no reason to run without caps
                    timeout = error
                    break
                except Unavailable as error:
                    errors[-1] = f"{name}: {error.message}"
    if timeout:
        raise timeout  # not cached, so the next call tries again
    return "; ".join(errors)


def _try_out(engine: Engine, *, capped: bool, pinned: bool) -> str:
    """Start a container of an empty image and return the engine's version; raises errors.Unavailable.

    A working engine returns 127, as the program does not exist. So does podman if a cgroup's file is missing.
    """
    form = "{{.Server.Version}}" if engine[0] == "docker" else "{{.Client.Version}}"
    version = _call(engine, "version", "--format", form)
    if version.returncode or not version.stdout.strip():
        raise Unavailable(" ".join(version.stderr.split())[-200:])
    uid, cores = nobodys_uid() if os.geteuid() == 0 else 0, os.sched_getaffinity(0) if pinned else ()
    arguments = _started(engine, Limits(), cores, uid, capped=capped)[len(engine) :]
    started = _call(engine, *arguments, "--rm", _empty_image(engine), "/nothing")
    ignores_limits = capped and re.search("limits? .*ignored|discarded", started.stderr)  # both engines only warn
    if started.returncode != 127 or "/nothing" not in started.stderr or ignores_limits:
        raise Unavailable(" ".join(started.stderr.split())[-200:])
    return version.stdout.strip()


def _empty_image(engine: Engine) -> str:
    """The name of an image that has only the links into /usr; it is made if needed. Raises errors.Unavailable."""
    links = host.system_links()
    name = f"localhost/polyshare-empty:{hashlib.sha256(json.dumps(links).encode()).hexdigest()[:12]}"
    if _call(engine, "image", "inspect", name).returncode == 0:
        return name
    with tempfile.NamedTemporaryFile(suffix=".tar") as file:
        with tarfile.open(file.name, "w") as archive:
            archive.addfile(tarfile.TarInfo("empty"))
            for path, target in links.items():
                link = tarfile.TarInfo(path.lstrip("/"))
                link.type, link.linkname = tarfile.SYMTYPE, target
                archive.addfile(link)
        imported = _call(engine, "import", file.name, name)
    if imported.returncode:
        raise Unavailable(" ".join(imported.stderr.split())[-200:])
    return name


def _started(engine: Engine, limits: Limits, cores: Collection[int], uid: int, *, capped: bool) -> list[str]:
    """The common options of all runs: no network, no capabilities, with limits. With uid 0, it runs as our user."""
    arguments = [*engine, "run", "--network=none", "--read-only", "--cap-drop=ALL", "--pull=never"]
    arguments += ["--security-opt=no-new-privileges", "--ulimit", "core=0", "--ulimit", f"nofile={open_files()}"]
    # nproc counts per uid: pids-limit is the real limit.
    arguments += ["--ulimit", "nproc=4096:4096", "--log-driver=none"]
    if engine[0] == "podman":
        arguments += ["--read-only-tmpfs=false", "--http-proxy=false"]
        if not uid:
            arguments.append("--userns=keep-id")
    arguments += ["--user", f"{uid}:{uid}" if uid else f"{os.getuid()}:{os.getgid()}"]
    if cores:
        arguments += ["--cpuset-cpus", ",".join(map(str, sorted(cores)))]
    if capped:
        # Higher than the supervisor's limit, so that the supervisor reports the reason.
        memory = str(limits.memory_bytes + limits.memory_bytes // 8)
        cpus = min(limits.cpus, os.cpu_count() or 1)  # docker refuses more
        arguments += ["--pids-limit", str(limits.most_tasks), "--cpus", str(cpus)]
        arguments += ["--memory", memory, "--memory-swap", memory]
    return arguments


def _call(engine: Engine, *arguments: str, seconds: float = _TIMEOUT) -> subprocess.CompletedProcess[str]:
    try:
        return subprocess.run(
            [*engine, *arguments],
            capture_output=True,
            text=True,
            timeout=seconds,
            stdin=subprocess.DEVNULL,
            check=False,
        )
    except subprocess.TimeoutExpired as error:
        raise Overloaded(f"{engine[0]} {arguments[0]} did not answer within {seconds:.0f} s: is it hung?") from error
