"""The tests of stack/test_doctor_decisions.py on the command line."""

from __future__ import annotations

import pytest

from polyshare.cli import main


@pytest.mark.parametrize("option", ["--end-to-end", "--probe-image=busybox", "--namespace=polyshare"])
def test_options_need_cluster(option: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["doctor", option]) != 0
    assert "goes with --cluster" in capsys.readouterr().err
