"""The sandbox for container images, tested with a locally built image, so that no registry is needed."""

from __future__ import annotations

import functools
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from harness.paths import CACHE, ROOT
from polyshare.errors import Invalid, NotFound, Unavailable
from polyshare.runner.sandbox import environment
from polyshare.runner.sandbox.isolation import bubblewrap, container
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Finished, Mount, Prepared, Run

pytestmark = pytest.mark.slow

MIB = 1024**2
LIMITS = Limits(memory_bytes=200 * MIB, processes=40, wall_seconds=20, disk_bytes=64 * MIB, files=1000)
SCRIPT = "/opt/ml/input/run.sh"


@functools.cache
def image() -> str:
    """An image with busybox whose entry point is a mounted script; built once."""
    try:
        engine = container.probe_engine().engine
    except Unavailable as error:
        pytest.skip(error.message)
    busybox = shutil.which("busybox")
    if busybox is None or b"statically" not in subprocess.run(["file", "-L", busybox], capture_output=True).stdout:
        pytest.skip("no static busybox to build an image of: install busybox-static")
    folder = Path(busybox).parent
    recipe = f'FROM scratch\nCOPY busybox /bin/busybox\nENTRYPOINT ["/bin/busybox", "sh", "{SCRIPT}"]\n'
    built = subprocess.run(
        [*engine[:1], "build", "-q", "-t", "polyshare-test:1", "-f", "-", str(folder)],
        input=recipe,
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
    assert built.returncode == 0, built.stderr
    return "oci:localhost/polyshare-test:1"


def prepared(tmp_path: Path) -> Prepared:
    return environment.prepare_environment(environment.resolve_environment(image()), tmp_path)


def run(tmp_path: Path, script: str, limits: Limits = LIMITS) -> tuple[Finished, str]:
    ready = prepared(tmp_path)
    model, given = tmp_path / "model", tmp_path / "input"
    model.mkdir()
    given.mkdir()
    (given / "run.sh").write_text("b=/bin/busybox\n" + script)
    mounts = (Mount(model, "/opt/ml/model", True), Mount(given, "/opt/ml/input"))
    log = tmp_path / "run.log"
    finished = container.probe_engine("test").run(Run(ready, ("train",), mounts, {"SM_HP_X": "a b"}, limits, log))
    return finished, log.read_text(errors="replace")


def test_image_tag_is_resolved_to_a_digest(tmp_path: Path) -> None:
    pinned = environment.resolve_environment(image())
    assert pinned.startswith("oci:localhost/polyshare-test@sha256:")
    assert environment.resolve_environment(pinned) == pinned
    assert environment.prepare_environment(pinned, tmp_path).image


def test_unknown_image_tag_is_rejected() -> None:
    image()
    with pytest.raises(NotFound, match="can't be resolved"):
        environment.resolve_environment("oci:localhost/polyshare-nothing:9")


def test_image_without_digest_is_rejected(tmp_path: Path) -> None:
    with pytest.raises(Invalid, match="not pinned"):
        environment.prepare_environment("oci:localhost/polyshare-test:1", tmp_path)


def test_entry_point_gets_the_documented_arguments_mounts_and_variables(tmp_path: Path) -> None:
    finished, log = run(tmp_path, 'echo "arg $1 $SM_HP_X"; echo done > /opt/ml/model/m; $b id -u')
    assert finished.status == "done", log
    assert "arg train a b" in log
    assert log.split()[-1] != "0"
    assert (tmp_path / "model" / "m").read_text() == "done\n"


def test_container_has_no_network_writable_root_or_capabilities(tmp_path: Path) -> None:
    finished, log = run(
        tmp_path,
        """
$b wget -T 2 -q -O - http://192.0.2.1/ && echo ESCAPED
$b ip link | $b grep -v LOOPBACK | $b grep -q UP && echo ESCAPED
echo x > /x && echo ESCAPED
echo x > /opt/ml/input/run.sh && echo ESCAPED
$b mount -t tmpfs none /tmp && echo ESCAPED
$b grep CapEff /proc/self/status
$b grep NoNewPrivs /proc/self/status
echo fine > /tmp/x && echo fine > $HOME/x && echo scratch
""",
    )
    assert finished.status == "done", log
    assert "ESCAPED" not in log
    assert "CapEff:\t0000000000000000" in log
    assert "NoNewPrivs:\t1" in log
    assert "scratch" in log


def test_shared_memory_is_writable_and_half_of_the_memory(tmp_path: Path) -> None:
    finished, log = run(tmp_path, "echo x > /dev/shm/x && $b stat -f -c '%b %S' /dev/shm")
    assert finished.status == "done", log
    blocks, block_bytes = map(int, log.split())
    assert blocks * block_bytes == LIMITS.memory_bytes // 2


@pytest.mark.parametrize(
    ("script", "status"),
    [
        ("(while true; do $b sleep 60 & done); while true; do $b sleep 1; done", "processes"),
        ('while true; do s=$s$s; [ -z "$s" ] && s=xxxxxxxxxxxxxxxx; done', "memory"),
        ("exit 137", "failed"),  # as after a kill for lack of memory
        ("$b dd if=/dev/zero of=/opt/ml/model/x bs=1M count=500; $b sleep 60", "disk"),
        ("i=0; while true; do echo > /tmp/$i; i=$((i+1)); done", "files"),
    ],
)
def test_run_over_a_limit_is_stopped_with_a_reason(tmp_path: Path, script: str, status: str) -> None:
    finished, log = run(tmp_path, script)
    assert finished.status == status, f"{finished.reason}\n{log}"
    assert not Path("oom").exists()


def test_endless_run_is_stopped_and_its_container_removed(tmp_path: Path) -> None:
    finished, _ = run(tmp_path, "trap '' 1 2 3 15; while true; do $b sleep 1; done", Limits(wall_seconds=2))
    assert finished.status == "time"
    engine = container.probe_engine().engine
    left = subprocess.run([*engine[:1], "ps", "-aq", "--filter", "label=polyshare.job=test"], capture_output=True)
    assert left.stdout == b""


@pytest.mark.exhaustive
def test_python_environment_runs_isolated_in_the_engine(tmp_path: Path) -> None:
    image()
    (tmp_path / "secret").write_text("key")
    program = f"""
import os, pwd, socket, subprocess, sklearn
assert [name for _, name in socket.if_nameindex()] == ["lo"]
assert pwd.getpwuid(os.getuid()).pw_name == "job" and os.getuid() != 0
assert not os.path.exists("{tmp_path}/secret") and not os.path.exists("/etc/shadow")
assert all(os.statvfs(folder).f_flag & os.ST_RDONLY for folder in ("/", "/usr", sklearn.__path__[0]))
subprocess.run("echo works > /tmp/file && cat /tmp/file", shell=True)
"""
    ready, log = environment.prepare_environment(environment.resolve_environment("uv:sklearn"), CACHE), tmp_path / "log"
    finished = container.probe_engine("test").run(Run(ready, ("python", "-c", program), log=log))
    assert (finished.status, log.read_text()) == ("done", "works\n")


@pytest.mark.exhaustive
@pytest.mark.skipif(os.geteuid() != 0, reason="only root can hide bubblewrap from a process")
def test_demo_runs_in_the_engine_where_bubblewrap_fails() -> None:
    image()
    hide = f'mount --bind /bin/false {bubblewrap.find_bubblewrap()} && exec "$@"'
    demo = ROOT / "examples/demo.sh", ROOT / "examples/quickstart.sh"
    done = subprocess.run(["unshare", "--mount", "sh", "-c", hide, "sh", *demo], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    assert f"jobs run in {container.probe_engine().engine[0]}" in done.stderr
    assert "identical" in done.stdout


def test_new_runner_removes_containers_of_a_killed_runner(tmp_path: Path) -> None:
    image()
    engine = container.probe_engine().engine
    (tmp_path / "run.sh").write_text("/bin/busybox sleep 60")
    command = [*engine, "run", "-d", "--network=none", "--ulimit", "nofile=1024:1024", "--ulimit", "nproc=4096:4096"]
    command += ["--label", "polyshare.job=killed", "-v", f"{tmp_path}:/opt/ml/input:ro", "localhost/polyshare-test:1"]
    subprocess.run(command, check=True, capture_output=True, timeout=60)
    container.remove_leftovers("killed")
    left = subprocess.run([*engine[:1], "ps", "-aq", "--filter", "label=polyshare.job=killed"], capture_output=True)
    assert left.stdout == b""
