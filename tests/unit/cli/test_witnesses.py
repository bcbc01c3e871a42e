from polyshare.cli import main
from polyshare.registry.ledger import NodeFolder
from polyshare.stack.ledger import WitnessSigner


def test_a_witness_is_removed_by_the_url_that_added_it(tmp_path, capsys):
    log = NodeFolder.of(tmp_path).log
    key = WitnessSigner(tmp_path / "witness", "partner", []).key.text
    url, data = "http://127.0.0.1:1/add-checkpoint", ["--data", str(tmp_path)]
    assert main(["witness", "add", url, key, *data]) == 0
    assert main(["witness", "remove", url, *data]) == 0
    assert log.witnesses() == []
    assert main(["witness", "remove", url, *data]) != 0
    assert "is not a witness" in capsys.readouterr().err
