"""Only the runner decides that a job waits."""

from __future__ import annotations

from dataclasses import replace

from polyshare.runner.jobs.steps import perform
from polyshare.runner.sandbox import environment
from polyshare.runner.sandbox.choose import choose_sandbox
from polyshare.runner.translation.runs import is_public


def test_program_that_prints_waiting_does_not_set_the_stage(platform, client, place):
    class OtherProgram:
        """The real sandbox, with a program that prints what a user's model may print."""

        name, gaps = "bubblewrap", ()

        def run(self, run, **options):
            command = (run.command[0], "-c", "print('waiting: for the weights'); raise SystemExit(1)")
            return choose_sandbox("uv:").run(replace(run, command=command) if is_public(run.log) else run, **options)

    translator, gate = (
        environment.resolve_environment("uv:translator-sklearn"),
        environment.resolve_environment("uv:gate"),
    )
    model = {"model.pkl": b"\x80\x04csklearn.dummy\nDummyClassifier\n."}
    job = platform.add("translate", {"model": model}, environment=translator, gate=gate, translate={"opset": None})
    perform(job, client, replace(place, sandbox=lambda _: OtherProgram()))
    stages, tails = zip(*platform.reports[job.id], strict=True)
    assert "waiting: for the weights\n" in tails
    assert "waiting" not in stages
