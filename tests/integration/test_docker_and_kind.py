"""The scripts for Docker and kind, with stand-ins for both programs. The stand-ins follow their makers' sources."""

import os
import subprocess

import pytest
import yaml

from harness.paths import ROOT

DOCKER = """#!/bin/bash
echo "$*" >>"$CALLS"
[ "$1" != info ] || exec echo "$SERVER"
[ "$1" = buildx ] || exit 0
if [[ $SERVER == *snapshotter* && $* == *rewrite-timestamp=true* && ($* != *unpack=false* || $SERVER == 28*) ]]; then
  echo 'exporter option "rewrite-timestamp" conflicts with "unpack"' >&2
  exit 1
fi
while [ "$1" != --metadata-file ]; do shift; done
echo '{"containerimage.digest": "sha256:abc"}' >"$2"
"""
KIND = """#!/bin/bash
echo "$*" >>"$CALLS"
[ "$1" != version ] || echo "kind v$KIND go1.26.8 linux/amd64"
[ "$1 $2" != "get nodes" ] || printf 'polyshare-control-plane\\npolyshare-worker\\n'
"""
CONTAINERD = "[[driver-type io.containerd.snapshotter.v1]]"


@pytest.fixture
def run(tmp_path):
    for name, script in {"docker": DOCKER, "kind": KIND}.items():
        (tmp_path / name).write_text(script)
        (tmp_path / name).chmod(0o755)
    environ = {"PATH": f"{tmp_path}:{os.environ['PATH']}", "CALLS": str(tmp_path / "calls"), "ENGINE": "docker"}

    def run(script, *arguments, **variables):
        done = subprocess.run([ROOT / script, *arguments], env=environ | variables, capture_output=True, text=True)
        return done, (tmp_path / "calls").read_text()

    return run


@pytest.mark.parametrize(
    ("server", "is_reproducible"),
    [(f"29.4.0 {CONTAINERD}", True), (f"28.5.1 {CONTAINERD}", False), ("28.5.1 [[Backing Filesystem extfs]]", True)],
)
def test_docker_pushes_an_image(server, is_reproducible, run):
    done, calls = run("infra/images/build.sh", "job-base", "localhost:5001/job-base:1", SERVER=server)
    assert done.stdout == "localhost:5001/job-base@sha256:abc\n", done.stderr
    assert ("rewrite-timestamp=true" in calls) == is_reproducible
    assert ("each build has another digest" in done.stderr) != is_reproducible


def test_a_kind_that_cannot_isolate_trainings_creates_nothing(run):
    done, calls = run("infra/demo/kind.sh", KIND="0.31.0")
    assert done.returncode == 1
    assert "install kind 0.32" in done.stderr
    assert calls == "version\n"


def test_every_node_of_kind_pulls_from_the_registry(run):
    done, calls = run("infra/demo/kind.sh", KIND="0.32.0")
    assert done.returncode == 0, done.stderr
    for node in yaml.safe_load((ROOT / "infra/demo/kind.yaml").read_text())["nodes"]:
        assert f"polyshare-{node['role']} tee /etc/containerd/certs.d/localhost:5001/hosts.toml" in calls
    assert "polyshare-worker tee" in calls
