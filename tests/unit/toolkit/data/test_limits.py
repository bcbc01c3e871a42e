"""Files past the limits are refused within a few seconds of CPU time and 512 MiB; large ones within them are read."""

import gzip
import os
import subprocess
import sys

import pytest

from harness.samples.parcels import parcels, read, text, write, zipped

MIB = 1024**2
CAPPED = """
import pathlib, resource, sys
from polyshare.toolkit.data.training.dataset import Dataset, Unreadable
resource.setrlimit(resource.RLIMIT_DATA, (512 << 20, 512 << 20))
resource.setrlimit(resource.RLIMIT_CPU, (15, 15))
try:
    Dataset(pathlib.Path(sys.argv[1]), {})
except Unreadable as error:
    print(error)
"""
FILES = {
    "wide.csv": (lambda: ("1," * 3_000_000 + "1\n") * 3, "3,000,001 columns; the limit is 100,000"),
    "quoted.csv": (lambda: ('"a",' * 1_000_000 + "1\n") * 3, "1,000,001 columns; the limit is 100,000"),
    "wide.json": (lambda: "[{" + ",".join(f'"c{n}": 1' for n in range(200_000)) + "}]", "the limit is 100,000"),
    "line.csv": (lambda: text(parcels(300)) + "x" * 40 * MIB + ",,,,no\n", "line 302 is longer than 16 MiB"),
    "cell.csv": (lambda: 'a,b\n1,"' + ("x" * 1023 + "\n") * 20_000, "line 2: a quotation mark is not closed within 16"),
    "bomb.csv.gz": (lambda: gzip.compress(b"1,2\n" * MIB) * 5000, "more than 500 times its size"),
    "bomb.zip": (lambda: zipped({"a.csv": b"1,2\n" * 40 * MIB}), "more than 500 times its size"),
    "bomb.xlsx": (lambda: zipped({"xl/sharedStrings.xml": b"    " * 40 * MIB}), "more than 500 times its size"),
    "deep.json": (lambda: "[" * MIB, "deep.json can't be read"),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", FILES)
def test_file_past_a_limit_is_refused_under_a_cap(name, tmp_path):
    make, message = FILES[name]
    write(tmp_path, {f"train/{name}": make()})
    environ = {**os.environ, "OMP_NUM_THREADS": "1", "ARROW_DEFAULT_MEMORY_POOL": "system"}
    done = subprocess.run([sys.executable, "-c", CAPPED, tmp_path], env=environ, capture_output=True, text=True)
    assert message in done.stdout, done.stderr


@pytest.mark.slow
def test_wide_table_and_long_cell_are_read(tmp_path):
    rows = [["x" * 2 * MIB if n == 1 else "y", *[n + 0.5] * 5000, n % 2] for n in range(4)]
    found, _ = read(tmp_path, text(rows, [f"gene {n}" for n in range(5002)]), drop="gene 0")
    assert found.train.x.tolist() == [row[1:-1] for row in rows]


WIDE = 20_000
WIDE_BODIES = {
    "names": [",".join(f"c{at}" for at in range(WIDE)), ",".join("1" * WIDE)],
    "one name": [",".join("c" * WIDE), ",".join("1" * WIDE)],
    "blank lines": [",".join(f"c{at}" for at in range(WIDE)), ",".join("1" * WIDE), *[""] * 5000, ",".join("1" * WIDE)],
}
CAPPED_BODY = """
import resource, sys
from polyshare.toolkit.data.files import header, parts, sources
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport
def read(body):
    source, expected = sources.Source.in_memory("a.csv", body), header.Expected(names=["c"], every_row=True)
    return list(parts.read(source, Options(), ReadingReport(), expected))
def peak():
    return next(int(line.split()[1]) for line in open("/proc/self/status") if line.startswith("VmHWM")) >> 10
resource.setrlimit(resource.RLIMIT_CPU, (10, 10))
read(b"a,b\\n1,2\\n")
before = peak()
print(len(read(sys.stdin.buffer.read())[0].columns), peak() - before)
"""


@pytest.mark.slow
@pytest.mark.parametrize("name", WIDE_BODIES)
def test_short_file_with_many_columns_takes_little_time_and_memory(name):
    body = "\n".join(WIDE_BODIES[name])
    done = subprocess.run([sys.executable, "-c", CAPPED_BODY], input=body, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    columns, mebibytes = map(int, done.stdout.split())
    assert (columns, mebibytes < 64) == (WIDE, True), mebibytes
