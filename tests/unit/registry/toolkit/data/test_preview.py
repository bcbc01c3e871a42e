"""The page shows the table that a trainer reads."""

import gzip

import pytest

from harness.samples.parcels import HEADER, parcels, parquet, text, xlsx, zipped
from harness.worlds.http_world import HttpWorld
from harness.worlds.world import ALICE

ROWS = parcels()
FILES = {
    "title.csv": lambda: ("Parcels\n" + text(ROWS, delimiter=";")).encode(),
    "large.tsv": lambda: text(ROWS * 150, delimiter="\t").encode("utf-16"),
    "large.csv.gz": lambda: gzip.compress(text(parcels(120_000)).encode(), 1),
    "a.parquet": lambda: parquet(ROWS),
    "a.xlsx": lambda: xlsx(Data=[HEADER, *ROWS]),
    "a.zip": lambda: zipped({"README.txt": "Hello", "test.csv": "a,b\n1,2\n", "train.csv": text(ROWS)}),
}


def page(folder, files, **query):
    http = HttpWorld(folder)
    path = f"/assets/{http.world.dataset(files).id}"
    reply = http.call("page", "GET", path, caller=ALICE, query=query, headers={"accept": "text/html"})
    assert reply.status == 200
    return reply.body.decode()


@pytest.mark.parametrize("name", FILES)
def test_first_rows_are_shown(name, tmp_path):
    html = page(tmp_path, {name: FILES[name]()})
    assert "".join(f"<th>{one}</th>" for one in HEADER) in html
    assert all("".join(f"<td>{cell}</td>" for cell in row) in html for row in ROWS[:8])


def test_revoked_dataset_has_no_preview(tmp_path):
    http = HttpWorld(tmp_path)
    dataset = http.world.dataset({"a.csv": b"size,town\n1,Brno\n2,Kiel\n"}).id
    http.world.govern("revoke", dataset, {"reason": "poisoned"})
    reply = http.call("page", "GET", f"/assets/{dataset}", caller=ALICE, headers={"accept": "text/html"})
    assert b"poisoned" in reply.body
    assert b"Brno" not in reply.body


def test_page_asks_for_the_character_set(tmp_path_factory):
    files = {"a.csv": "size,town\n1,Brno\n2,Třebíč\n".encode("cp1250")}
    refused = page(tmp_path_factory.mktemp("refused"), files)
    assert "a.csv, line 3 is not UTF-8" in refused
    assert "use cp1252 in western Europe" in refused
    assert '<input name="charset"' in refused
    assert "<td>Třebíč</td>" in page(tmp_path_factory.mktemp("stated"), files, charset="cp1250")


def test_unreadable_table_shows_the_cause(tmp_path):
    assert "a.csv, line 3 has 3 cells" in page(tmp_path, {"a.csv": b"a,b\n1,2\n1,2,3\n3,4\n"})


@pytest.mark.slow
def test_file_that_takes_too_much_memory_does_not_harm_the_next(tmp_path_factory):
    hungry = {"a.json.gz": gzip.compress(b"[" + b"{}," * 20_000_000 + b"{}]", 1)}
    assert "within the time and memory of a preview" in page(tmp_path_factory.mktemp("a"), hungry)
    assert "<td>17</td>" in page(tmp_path_factory.mktemp("b"), {"a.csv": b"a,b\n17,2\n"})
