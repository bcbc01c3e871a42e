"""The sandbox of container images, with a program in place of the engine."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from polyshare.runner.sandbox.isolation.container import Container
from polyshare.runner.sandbox.run import Prepared, Run


def test_a_run_gets_variables_with_several_lines_and_a_name_that_resolves(tmp_path: Path) -> None:
    engine = tmp_path / "engine"
    engine.write_text('#!/bin/sh\n[ "$1" != run ] || printf "%s|" "$@"\n[ "$1" != inspect ]\n')
    engine.chmod(0o755)
    run = Run(Prepared("oci:image", image="image"), ("train",), environ={"A": "1\n2"}, log=tmp_path / "log")
    Container((str(engine),), "1", capped=False).run(run)
    assert "|--env|A=1\n2|" in run.log.read_text()
    assert "|--env|NVIDIA_VISIBLE_DEVICES=void|" in run.log.read_text()
    assert "|--hostname|localhost|" in run.log.read_text()


def test_run_closes_each_descriptor_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A second close would hit a file or connection that another thread has opened since."""
    engine = tmp_path / "engine"
    engine.write_text('#!/bin/sh\n[ "$1" != run ] || echo ran\n[ "$1" != inspect ]\n')
    engine.chmod(0o755)
    close, failed = os.close, []

    def checked(fd: int) -> None:
        try:
            close(fd)
        except OSError:
            failed.append(fd)
            raise

    monkeypatch.setattr(os, "close", checked)
    run = Run(Prepared("oci:image", image="image"), ("train",), log=tmp_path / "log")
    finished = Container((str(engine),), "1", capped=False).run(run)
    assert (finished.status, run.log.read_text()) == ("done", "ran\n")
    assert not failed
