"""Follows the tutorial of deliveries, with any registry as the lab."""

import json
import subprocess

from harness.documentation.manual import blocks
from harness.machines.machine import Machine
from harness.paths import ROOT
from harness.waiting import wait_until
from harness.worlds.served_model import served


def follow_tutorial(lab):
    """Asserts the server's answers before and after the recall. Returns the output of `verify` and of `show`."""
    texts = [text.replace("examples/", f"{ROOT}/examples/") for _, text in blocks("docs/tutorials/site-to-site.md")]
    *first_stick, serve, ask, recall, second_stick = texts
    with Machine(lab.home, lab.home / "factory", POLYSHARE_CONFIG=str(lab.home / "factory.json")).running() as factory:

        def run(script):
            site = lab if script.startswith("# lab") else factory
            done = subprocess.run(
                ["sh", "-euc", script], cwd=lab.home, env=site.environ, capture_output=True, text=True
            )
            assert done.returncode == 0, done.stdout + done.stderr
            return done.stdout

        def answer():
            return json.loads(run(ask.replace("localhost:8000", f"--silent --noproxy '*' {server.url}")))

        *_, verified, shown = map(run, first_stick)
        with served(factory.environ, *serve.replace("--port 8000", "").split()[4:]) as server:
            wait_until(lambda: server.http.get("/v2/health/ready").is_success)
            run(recall)
            assert answer()["predictions"][0]["label"] == "Gentoo"
            run(second_stick)
            wait_until(lambda: "the scale was not calibrated" in str(answer()))
            assert "predictions" not in answer()
        factory.polyshare("check")
    return verified, shown
