"""During a rolling upgrade, functions of two releases send events to each other."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest

from polyshare import events
from tests.support.machines.releases import RELEASES, environ

pytestmark = pytest.mark.slow

ECHO = """
import sys
from polyshare import events
assert "releases" in events.__file__
event = events.parse({"content-type": "application/cloudevents+json"}, sys.stdin.buffer.read(), "there")
sys.stdout.buffer.write(event.structured("back")[1])
"""


def test_signed_events_pass_in_both_directions() -> None:
    event = events.Event(events.ASSET_ANCHORED, "1", "é", {"assets": ["a", "é"], "n": 1.5}, traceparent="00-1")
    headers, body = event.structured("there")
    released = {**os.environ, **environ(RELEASES[2])}
    echoed = subprocess.check_output([sys.executable, "-c", ECHO], input=body, env=released, timeout=60)
    assert events.parse(headers, echoed, "back") == event
