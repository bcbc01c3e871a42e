"""Doctor tries the filter of cells in a process of its own."""

import socket
import sys

from polyshare.stack.doctor.job_shape import check_shape


def test_a_machine_with_seccomp_runs_cells():
    finding = check_shape()
    assert (finding.found.startswith("one pod with cells"), finding.warning) == (True, False)
    socket.socket().close()


def test_a_machine_that_the_filter_does_not_know_runs_closed_pods(monkeypatch, tmp_path):
    python = tmp_path / "python"
    python.write_text(f'#!/bin/sh\nexec setarch linux32 {sys.executable} "$@"\n')
    python.chmod(0o755)
    monkeypatch.setattr(sys, "executable", str(python))
    finding = check_shape()
    assert (finding.found.startswith("closed pods for all jobs"), finding.well, finding.warning) == (True, True, True)
