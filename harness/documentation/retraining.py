"""Follows the tutorial of retraining, on one machine or on a cluster."""

import json
import subprocess

from harness.documentation.manual import blocks
from harness.paths import ROOT
from harness.waiting import wait_until
from harness.worlds.served_model import served


def follow_tutorial(machine, organisation="local", page="docs/tutorials/bucket-to-fleet.md"):
    """Asserts the server's answers after each upload. Returns the output of `alias list`."""
    texts = [text.replace("local/", f"{organisation}/") for _, text in blocks(page)]
    first_model, rule, serve, ask, better, worse, outcomes, rollback = texts
    key = machine.json("inbox", "credentials")
    environ = machine.environ | {
        "AWS_ENDPOINT_URL": key["endpoint"],
        "AWS_DEFAULT_REGION": key["region"],
        "AWS_ACCESS_KEY_ID": key["access_key"],
        "AWS_SECRET_ACCESS_KEY": key["secret_key"],
        "AWS_SESSION_TOKEN": key["session_token"],
        "AWS_EC2_METADATA_DISABLED": "true",
    }

    def run(script):
        script = script.replace("examples/", f"{ROOT}/examples/").replace("polyshare-inbox", key["bucket"])
        done = subprocess.run(["sh", "-euc", script], cwd=machine.home, env=environ, capture_output=True, text=True)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def answer():
        found = json.loads(run(ask.replace("localhost:8000", f"--silent --noproxy '*' {server.url}")))
        return found["predictions"][0]["label"] == "Chinstrap", int(found["model"].partition("@")[2])

    def ended():
        rounds = machine.json("alias", "list", f"{organisation}/penguin")["rules"][0]["rounds"]
        return [one["outcome"] for one in rounds if one["outcome"] != "running"]

    run(first_model + rule)
    with served(machine.environ, *serve.replace("--port 8000", "").split()[2:]) as server:
        wait_until(lambda: server.http.get("/v2/health/ready").is_success)
        assert answer() == (False, 1)
        run(better)
        wait_until(ended, 900)
        assert ended() == ["promoted"]
        wait_until(lambda: answer() == (True, 2))
        run(worse)
        wait_until(lambda: answer() != (True, 2) or len(ended()) == 2, 900)
        assert (ended(), answer()) == (["not good enough", "promoted"], (True, 2))
        shown = run(outcomes)
        run(rollback)
        wait_until(lambda: answer() == (False, 1))
    return shown
