"""A probe of the sandbox on a machine that is slow for a while."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import httpx
import pytest

from harness.servers.job_platform import Platform
from polyshare.core.domain.assets import Action
from polyshare.errors import Unavailable
from polyshare.runner.jobs.steps import Workspace, perform
from polyshare.runner.sandbox import environment
from polyshare.runner.sandbox.isolation import bubblewrap
from polyshare.runner.sandbox.isolation.probe import try_out
from polyshare.runner.sandbox.run import Sandbox


@pytest.fixture
def hangs_once(slow: None, tmp_path: Path) -> bubblewrap.Bubblewrap:
    real, script = bubblewrap.probe(), tmp_path / "bwrap"
    script.write_text(f'#!/bin/sh\n[ -e "$0.ran" ] || exec sleep 60 3> "$0.ran"\nexec {real.binary} "$@"\n')
    script.chmod(0o755)
    return replace(real, binary=script)


def test_probe_that_times_out_is_repeated(hangs_once: bubblewrap.Bubblewrap) -> None:
    try_out(hangs_once, (2, 60))
    assert hangs_once.binary.with_suffix(".ran").exists(), "the first probe did not hang"


def test_job_waits_if_all_probes_time_out(
    hangs_once: bubblewrap.Bubblewrap, platform: Platform, client: httpx.Client, place: Workspace
) -> None:
    timeouts = iter((2, 60))

    def probe(_reference: str) -> Sandbox:
        try_out(hangs_once, (next(timeouts),))
        return hangs_once

    channels = {"train": {"d": b"1"}, "code": {"train.py": b"open('/opt/ml/model/m', 'w').write('1')"}}
    job = platform.add(Action.TRAIN, channels, environment=environment.resolve_environment("uv:sklearn"))
    with pytest.raises(Unavailable, match="too busy"):
        perform(job, client, replace(place, sandbox=probe))
    assert platform.reports[job.id][-1][0] == "waiting"
    perform(job, client, replace(place, sandbox=probe))
    assert platform.completions[job.id]["outcome"] == "trained"
