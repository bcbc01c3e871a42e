"""SQLite before 3.46 can't parse deeply nested statements. The system's Python often has such a version."""

import json
import subprocess
from pathlib import Path

import pytest
import sqlalchemy as sa

from harness.worlds import scored_models
from harness.worlds.world import ADMIN, World
from polyshare.registry.operations.governance.impact import full_impact
from polyshare.registry.operations.reading.listing import listing
from polyshare.registry.operations.reading.overview import View

SYSTEM_PYTHON = Path("/usr/bin/python3")
PARSE = """
import json, sqlite3, sys
for statement in json.load(sys.stdin):
    try:
        sqlite3.connect(":memory:").execute(statement)
    except sqlite3.Error as error:
        if not str(error).startswith("no such table"):
            print(error, "in", statement[:300])
"""


@pytest.mark.skipif(not SYSTEM_PYTHON.exists(), reason="the system has no Python")
def test_the_deepest_statements_can_be_parsed():
    world, statements = World(), set()
    rows = scored_models.add_rows(world).id
    model = world.imported(scored_models.translation(), name="late", metadata={"framework": "onnx"})
    world.post("translate", "/", {"model": model.id})
    world.settle()
    world.govern("alias", model.id, {"alias": "live"})
    sa.event.listen(world.catalogue._engine, "before_cursor_execute", lambda *call: statements.add(call[2]))

    world.post("evaluate", "/", {"model": model.id, "dataset": rows})
    world.get("evaluate", f"/{rows}/evaluations")
    conditions = ["release=1.10", "licence!=MIT", "ROC AUC>0.9", "Name!=late"]
    view = View(per_name=True, translations=False, state="usable")
    listing(world.ports, ADMIN, where=conditions, sort="ROC AUC", view=view)
    for reference in (model.address, "acme/late@live", "acme/late"):
        full_impact(world.ports, ADMIN, reference)
    world.govern("prune", "acme%2Flate", {"keep": 1}, ADMIN)
    world.govern("revoke", model.id, {"reason": "backdoor", "descendants": True})

    queries = json.dumps([statement for statement in statements if statement.startswith(("SELECT", "WITH"))])
    done = subprocess.run([SYSTEM_PYTHON, "-I", "-c", PARSE], input=queries, capture_output=True, text=True, check=True)
    assert len(statements) > 30
    assert done.stdout == ""
