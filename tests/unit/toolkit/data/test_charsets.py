"""Text is UTF-8, or Unicode with a byte order mark, or in the stated character set. Nothing is guessed."""

import random

import pytest

from harness.samples.parcels import read, text
from polyshare.toolkit.data.files import charsets
from polyshare.toolkit.data.files.sources import BEGINNING, Source
from polyshare.toolkit.data.report import Unreadable

TOWNS = {
    "cp1252": ["Århus", "Besançon", "São Paulo"],
    "cp1250": ["Třebíč", "Plzeň", "Łódź"],
    "cp1254": ["İzmir", "Muğla", "Şile"],
    "cp1257": ["Šiauliai", "Panevėžys", "Klaipėda"],
    "mac_roman": ["Zürich", "Genève", "Orléans"],
    "cp1251": ["Москва", "Казань", "Нижний Новгород"],
    "cp932": ["東京都", "さいたま市", "大阪府"],
    "utf-16le": ["Graz", "Linz", "Wels"],
    "utf-16be": ["Graz", "Linz", "Wels"],
}


def table(towns):
    return text([[number, towns[number % 3]] for number in range(60)], ["size", "town"])


def whole(data, stated):
    return bytes(charsets.utf8("a.csv", data, stated)).decode()


def in_pieces(data, stated):
    with charsets.Text.of(Source.in_memory("a.csv", data), stated).open() as file:
        return file.read()


def short(data, stated):
    return charsets.decode_text("a.csv", data, stated)


@pytest.mark.parametrize(("charset", "towns"), TOWNS.items())
def test_training_needs_the_character_set(charset, towns, tmp_path):
    data = table(towns).encode(charset)
    with pytest.raises(Unreadable, match=r"a.csv, line [12] .*--param charset="):
        read(tmp_path, data)
    found, _ = read(tmp_path, data, charset=charset)
    assert found.train.y[:3].tolist() == towns


@pytest.mark.parametrize("name", ["klingon", "zlib", "punycode", "unicode_escape", "a\0"])
def test_only_character_sets_can_be_stated(name, tmp_path):
    with pytest.raises(Unreadable, match="charset is a character set, such as cp1252"):
        read(tmp_path, table(TOWNS["cp1252"]), charset=name)


@pytest.mark.parametrize("decode", [whole, in_pieces, short])
@pytest.mark.parametrize("seed", range(12))
def test_any_text_is_read_as_written_or_refused_at_its_line(decode, seed):
    chance = random.Random(seed)
    charset = chance.choice([name for name in TOWNS if not name.startswith("utf")])
    end = chance.choice(["\n", "\r\n", "\r"])
    plain = chance.choice([0, 3, BEGINNING // 100 + chance.randrange(-2, 300)])  # lines, up to the second chunk
    written = end.join(["x" * 99] * plain + chance.choices(TOWNS[charset], k=200))

    assert decode(written.encode(charset), charset) == written
    assert decode(written.encode(), None) == written
    for marked in ("utf-8", "utf-16le", "utf-16be"):
        assert decode(f"\ufeff{written}".encode(marked), chance.choice([None, charset])) == written
    with pytest.raises(Unreadable, match=f"a.csv, line {plain + 1} is not UTF-8"):
        decode(written.encode(charset), None)


@pytest.mark.parametrize("decode", [whole, in_pieces])
def test_utf_32_is_refused(decode):
    with pytest.raises(Unreadable, match="save it as UTF-8"):
        decode(table(TOWNS["cp1252"]).encode("utf-32"), None)


@pytest.mark.parametrize("charset", ["utf-8", "utf-16"])
def test_beginning_of_a_file_can_end_inside_a_character(charset):
    data = "town\nPlzeň\nTřebíč".encode(charset)[:-1]
    assert bytes(charsets.utf8("a.csv", data, None, partial=True)).decode() == "town\nPlzeň\n"
