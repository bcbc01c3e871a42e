"""A trial predicts the cluster: tests/infra/images and tests/infra/platform run the same suite."""

from dataclasses import replace

import pytest

from harness import contract
from polyshare.errors import Unavailable
from polyshare.runner.jobs.steps import perform
from polyshare.runner.sandbox import environment
from polyshare.runner.sandbox.isolation import bubblewrap, container, landlock
from polyshare.runner.sandbox.isolation.process import PlainProcess


def engine():
    try:
        return container.probe_engine()
    except Unavailable as error:
        pytest.skip(error.message)


@pytest.mark.parametrize("make", [bubblewrap.probe, engine, PlainProcess])
def test_a_sandbox_keeps_the_contract(make, platform, client, place):
    sandbox = make()
    job = platform.add(
        "train", contract.CHANNELS, environment=environment.resolve_environment("uv:sklearn"), **contract.REQUEST
    )
    perform(job, client, replace(place, sandbox=lambda _: sandbox))
    assert platform.completions[job.id]["outcome"] != "failed", platform.completions[job.id]["reason"]

    failures = contract.failures(platform.result(job))
    if make is PlainProcess:  # its documented gaps
        assert "Address family not supported" in failures.pop("loopback")
        if not landlock.version():
            failures.pop("read-only", None)
    assert failures == {}
