"""The alert rules pass promtool's tests, use metrics that exist, and have their remedies in the manual."""

import re
import shutil
import subprocess

import pytest
import yaml

from harness.paths import ROOT
from polyshare.core.telemetry.metrics import STATE
from polyshare.core.telemetry.prometheus import prometheus_name
from tools.references import anchor

FOLDER = ROOT / "infra/prometheus"
RULES = yaml.safe_load((FOLDER / "alerts.yml").read_text())["groups"][0]["rules"]
ALERTS = {rule["alert"]: rule for rule in RULES if "alert" in rule}


def test_promtool_sees_each_alert_fire():
    assert set(re.findall(r'alertname="(\w+)"', (FOLDER / "alerts.test.yml").read_text())) == ALERTS.keys()
    if shutil.which("promtool") is None:
        pytest.skip("there is no promtool: install your system's package prometheus")
    command = ["promtool", "test", "rules", "alerts.test.yml"]
    done = subprocess.run(command, cwd=FOLDER, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_rules_use_only_metrics_that_exist():
    used = {name for rule in RULES for name in re.findall(r"polyshare_\w+", rule["expr"])}
    assert len(used) > 5
    assert used <= set(map(prometheus_name, STATE))


def test_each_alert_has_a_remedy_in_the_manual():
    table = (ROOT / "docs/monitoring.md").read_text().partition("## Alerts")[2]
    assert {f"Polyshare{name}" for name in re.findall(r"`([A-Z]\w+)`(?=,| \|)", table)} == ALERTS.keys()
    for rule in ALERTS.values():
        page, _, section = rule["annotations"]["remedy"].partition("#")
        assert section in map(anchor, re.findall(r"(?m)^#+ (.*)", (ROOT / page).read_text()))
