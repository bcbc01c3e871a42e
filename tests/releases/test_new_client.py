"""This checkout's client registers trainings on the registry of release 0.5.0, which refuses later fields."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.machines import releases
from tests.support.machines.machine import Machine

pytestmark = pytest.mark.exhaustive


def test_new_client_trains_on_a_released_registry(tmp_path: Path) -> None:
    server = Machine(tmp_path, **releases.environ(releases.RELEASES[5]))
    new = Machine(tmp_path)
    code = tmp_path / "code"
    code.mkdir()
    (code / "train.py").write_text("import humanize\nopen('/opt/ml/model/a', 'w').write(humanize.intcomma(1000))\n")
    (code / "requirements.txt").write_text("humanize\n")
    (tmp_path / "rows.csv").write_text("1,2\n")
    with server.running(), new.client() as client:
        client.add_dataset(tmp_path / "rows.csv", name="rows")
        training = "--dataset", "local/rows", "--image", "uv:sklearn", "--source", "code", "--memory", "1G"
        new.polyshare("model", "add", *training, "--name", "own", "--no-translate", "--follow")
        new.polyshare("model", "add", "--like", "local/own", "--param", "rate=2", "--no-translate", "--follow")
        third = client.add_model(like="local/own", source=code, parameters={"layers": [8, 4]}, translate=False)
        assert [*client.follow(third.id)][-1].state == "trained"
        assert client.document(third.id).request.request["parameters"] == {"rate": 2, "layers": "[8, 4]"}
