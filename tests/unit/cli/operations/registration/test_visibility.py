"""The tests of registry/operations/registration/test_visibility.py on the command line."""

from harness.worlds.world import IMAGE
from polyshare.cli import main
from polyshare.client import Client


def data(world, visibility, name="data"):
    return world.dataset({"rows.csv": str(world.clock.time).encode()}, name=name, visibility=visibility).id


def test_the_clients_say_it_in_one_line_and_keep_a_choice(late, capsys, caplog):
    with late.server.lock:
        rows = data(late.world, "private", "staff")
    assert main(["model", "add", "--dataset", rows, "--image", IMAGE, "--name", "pay"]) == 0
    assert "".join(capsys.readouterr()).count("acme/pay@1 is private, because its data are; to share it") == 1
    with Client() as client:
        client.add_model(like="acme/pay@1")
        assert "acme/pay@2 is private" in caplog.text
        client.set_visibility("acme/pay@2", "organisation")
        assert client.status(client.add_model(like="acme/pay@2").id).visibility == "organisation"


def test_the_command_moves_an_alias_to_fewer_readers_when_told(late, capsys):
    with late.server.lock:
        for visibility in ("organisation", "private"):
            late.world.imported({"a": visibility.encode()}, name="m", visibility=visibility)
    assert main(["alias", "set", "acme/m@1", "best"]) == 0
    assert main(["alias", "set", "acme/m@2", "best"]) == 1
    assert "polyshare visibility acme/m@2 organisation" in capsys.readouterr().err
    assert main(["alias", "set", "acme/m@2", "best", "--fewer-readers"]) == 0
