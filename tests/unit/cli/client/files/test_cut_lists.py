"""A list that stops at a limit says so."""

from itertools import pairwise

import sqlalchemy as sa

from polyshare.cli import main
from polyshare.registry.catalogue.tables import aliases, parents


def is_cut(capsys, *command):
    assert main(command) == 0
    return "not complete" in capsys.readouterr().err


def page(server, path, query=""):
    return server.call("page", "GET", path, query=query, headers={"accept": "text/html"}).body.decode()


def test_a_sorted_list(server, capsys):
    for rows in (1, 2):
        server.world.dataset(metadata={"rows": rows})
    assert is_cut(capsys, "list", "--sort", "rows", "--limit", "1")
    assert not is_cut(capsys, "list", "--sort", "rows", "--limit", "2")


def test_a_deep_lineage_and_many_versions(server, capsys):
    chain = [server.world.imported(name="tuned").id for _ in range(66)]
    with server.world.catalogue.transaction() as connection:
        for parent, child in pairwise(chain):
            connection.execute(parents.insert().values(asset=child, position=0, parent=parent, role="base"))
    assert is_cut(capsys, "lineage", chain[-1])
    assert not is_cut(capsys, "lineage", chain[-2])
    shown = page(server, f"/assets/{chain[-1]}", "tab=lineage")
    assert "It has more sources" in shown
    assert "the newest 50 versions" in shown


def test_the_history_of_aliases(server, alice, capsys):
    alice.set_alias(server.world.dataset(name="data").id, "production")
    assert not is_cut(capsys, "alias", "list", "acme/data")
    with server.world.catalogue.transaction() as connection:
        move = connection.execute(sa.select(aliases)).one()._asdict()
        move.pop("row", None)
        connection.execute(aliases.insert(), [move | {"at": at} for at in range(1000)])
    assert is_cut(capsys, "alias", "list", "acme/data")


def test_a_long_card(server):
    asset = server.world.dataset({"README.md": b"word " * 10_000}).id
    assert "only the beginning of the card" in page(server, f"/assets/{asset}")
