"""The readers of zip archives stay under a cap on memory, whatever an archive states about itself."""

import io
import struct
import zipfile
from functools import cache

import pytest

from harness.machines.memory import last_line_under_cap
from polyshare.toolkit.data.files import sources

MIB = 1024**2
MEMBER = "[Content_Types].xml"  # openpyxl reads it first
SOURCES = "from polyshare.toolkit.data.files import sources"
READERS = {
    "zip": (SOURCES, "sources.find_sources(path)[0].read()"),
    "npz": (f"{SOURCES}, formats", "formats.arrays(sources.find_sources(path)[0])"),
    "xlsx": (f"{SOURCES}, sheets", "sheets.read('a', path.read_bytes(), None, None, None, None)"),
    "pt": (
        "from polyshare.runner.local.repetition.stamps import Stamps",
        "Stamps(0, 0).are_only_difference(path, path)",
    ),
}


def zipped(content, method):
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w", method) as archive:
        archive.writestr(MEMBER, content)
    return bytearray(file.getvalue())


def long_directory():
    data = zipped(b"1", zipfile.ZIP_STORED)
    start, end = data.rindex(b"PK\x01\x02"), data.rindex(b"PK\x05\x06")
    directory = data[start:end] * 270_000
    struct.pack_into("<I", data, end + 12, len(directory))
    return data[:start] + directory + data[end:]


@cache
def false_size(method=zipfile.ZIP_DEFLATED):
    data = zipped(bytes(56 * MIB), method)
    struct.pack_into("<I", data, data.rindex(b"PK\x01\x02") + 24, 100_000)
    return data


def large_dictionary():
    data = zipped(b"1", zipfile.ZIP_LZMA)
    struct.pack_into("<I", data, 30 + len(MEMBER) + 5, 2**31)
    return data


@pytest.mark.slow
@pytest.mark.parametrize(
    ("suffix", "make", "outcome"),
    [
        ("zip", long_directory, "has a directory of"),
        ("npz", long_directory, "has a directory of"),
        ("xlsx", long_directory, "has a directory of"),
        ("pt", long_directory, "False"),
        ("zip", lambda: false_size(zipfile.ZIP_BZIP2), "larger than the archive states"),
        ("npz", false_size, "larger than the archive states"),
        ("xlsx", false_size, "larger than the archive states"),
        ("pt", false_size, "False"),
        ("zip", large_dictionary, "dictionary of more than 256 MiB"),
    ],
)
def test_an_archive_past_a_limit_is_refused_under_a_cap(suffix, make, outcome, tmp_path):
    path = tmp_path / f"a.{suffix}"
    path.write_bytes(make())
    imports, call = READERS[suffix]
    assert outcome in last_line_under_cap(imports, f"import pathlib; path = pathlib.Path('{path}'); print({call})")


@pytest.mark.parametrize("method", [zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED, zipfile.ZIP_BZIP2, zipfile.ZIP_LZMA])
@pytest.mark.parametrize("size", [0, 2 * MIB + 1])
def test_each_compression_is_read(method, size):
    data = bytes(zipped(bytes(size), method))
    assert [source.read() for source in sources.of_bytes("a.zip", data)] == [bytes(size)]
    sources.check_container("a.xlsx", io.BytesIO(data), len(data))
