"""MLflow's downloads succeed in any folder, and destroy nothing."""

import pytest

from harness.samples.folders import read, write
from polyshare.client.integrations.mlflow.destination import Destination
from polyshare.errors import Conflict


@pytest.fixture
def model(alice, tmp_path):
    files = write(tmp_path / "source", {"weights": "1", "code/a.py": "2"})
    return alice.document(alice.import_model(files, name="model").id)


@pytest.mark.parametrize("path", ["", "weights"])
def test_a_users_file_is_moved_aside_once(alice, model, tmp_path, caplog, path):
    out = write(tmp_path / "out", {"weights": "mine"})
    for _ in range(2):
        if path:
            Destination(out).add(alice, model, path)
        else:
            Destination(out).fetch(alice, model)
    assert (out / "weights").read_text() == "1"
    assert list(read(out / ".polyshare-replaced").values()) == ["mine"]
    assert "replaces weights" in caplog.text


def test_no_link_is_followed(alice, model, tmp_path):
    elsewhere, destination = write(tmp_path / "elsewhere", {"a.py": "mine"}), Destination(tmp_path / "out")
    (tmp_path / "out/code").symlink_to(elsewhere)
    (tmp_path / "out/MLmodel").symlink_to(elsewhere / "a.py")
    with pytest.raises(Conflict, match="symbolic link"):
        destination.add(alice, model, "code")
    destination.write("MLmodel", "generated", is_generated=lambda text: False)
    assert read(elsewhere) == {"a.py": "mine"}
