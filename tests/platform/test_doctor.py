"""`doctor --cluster --end-to-end` on the deployed platform."""

import json
import os

from tests.platform.deployment import NAMESPACE
from tests.platform.user import User


def test_doctor_trains_and_translates(user: User) -> None:
    environ = {name: os.environ[name] for name in ("KUBECONFIG", "PATH")}
    command = ("doctor", "--cluster", "--namespace", NAMESPACE, "--end-to-end", "--json")
    report = json.loads(user.polyshare(*command, expect=None, timeout=3600, environ=environ).stdout)
    assert [finding for finding in report["findings"] if not finding["well"]] == []
    found = {finding["what"]: finding["found"] for finding in report["findings"]}
    assert "is trained and verified" in found["end to end: training"]
    assert "is translated and verified" in found["end to end: translation"]
    assert found["NetworkPolicy steps"].startswith("allows the API server")
