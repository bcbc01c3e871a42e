"""Terraform's wait for the Jobs of a deployment, with a script as kubectl. `make test-upgrade` uses a cluster."""

import os
import subprocess

from harness.paths import ROOT

KUBECTL = """#!/bin/sh
case "$*" in *app=probe-store*) echo job.batch/probe-store-1 && exit ;; esac
case "$3 $4" in
"get jobs") echo job.batch/buckets-1 job.batch/migrate-1 ;;
"wait "*) for job; do :; done; seen=$(dirname "$0")/${job#*/}; [ -e "$seen" ] || { touch "$seen"; exit 1; } ;;
esac
"""


def set_up(folder, step="set-up"):
    """Each Job is complete at the second look."""
    for name, script in {"kubectl": KUBECTL, "sleep": "#!/bin/sh\n"}.items():
        (folder / name).write_text(script)
        (folder / name).chmod(0o755)
    environ = {"PATH": f"{folder}:{os.defpath}", "NAMESPACE": "polyshare", "TIMEOUT": "60"}
    command = "sh", ROOT / "infra/terraform/modules/polyshare/wait.sh", step
    return subprocess.run(command, env=environ, capture_output=True, text=True, timeout=60, check=False)


def test_it_waits_for_a_late_database(tmp_path):
    done = set_up(tmp_path)
    assert (done.returncode, done.stdout.count("waiting for")) == (0, 2)


def test_it_waits_for_the_probe_of_a_store_with_roles(tmp_path):
    done = set_up(tmp_path, step="ready")
    assert (done.returncode, done.stdout) == (0, "waiting for job.batch/probe-store-1\n")
