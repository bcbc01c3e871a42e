"""Files written to a delegated cgroup, simulated by a folder. Enforcement needs a machine with cgroup v2."""

from __future__ import annotations

from pathlib import Path

from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.supervision.cgroup import Cgroup


def delegated(root: Path, controllers: str) -> Path:
    parent = root / "user.slice" / "app.slice"
    (parent / "shell.scope").mkdir(parents=True)
    (parent / "cgroup.subtree_control").write_text(controllers)
    (parent / "cgroup.procs").write_text("")
    (root / "own").write_text("1:name=systemd:/\n0::/user.slice/app.slice/shell.scope\n")
    return parent


def test_parent_cgroup_is_used_if_memory_and_pids_are_delegated(tmp_path: Path) -> None:
    parent = delegated(tmp_path, "cpu memory pids\n")
    assert Cgroup.available(tmp_path, tmp_path / "own") == parent


def test_no_cgroup_is_used_without_the_controllers(tmp_path: Path) -> None:
    delegated(tmp_path, "cpuset\n")
    assert Cgroup.available(tmp_path, tmp_path / "own") is None


def test_missing_cgroup_is_a_no_op(tmp_path: Path) -> None:
    with Cgroup.make(Limits(), tmp_path / "gone") as group:
        assert group.entry == ""
        group.kill()


def test_limits_are_written_before_processes_enter(tmp_path: Path) -> None:
    parent = delegated(tmp_path, "memory pids\n")
    with Cgroup.make(Limits(memory_bytes=800, processes=10), parent) as group:
        assert group.folder is not None
        assert (group.folder / "memory.max").read_text() == "900"
        assert (group.folder / "pids.max").read_text() == "36"
        assert group.entry == str(group.folder / "cgroup.procs")
        for file in group.folder.iterdir():  # the kernel would remove these files with the folder
            file.unlink()
    assert not list(parent.glob("polyshare-*"))


def test_kernel_reports_a_group_that_ran_out_of_memory(tmp_path: Path) -> None:
    events = tmp_path / "memory.events"
    events.write_text("low 0\nhigh 0\nmax 7\noom 0\noom_kill 1\n")
    assert not Cgroup(tmp_path).out_of_memory, "the machine's memory ran out, not the group's"
    events.write_text("low 0\nhigh 0\nmax 7\noom 1\noom_kill 3\n")
    assert Cgroup(tmp_path).out_of_memory
    assert not Cgroup(None).out_of_memory
