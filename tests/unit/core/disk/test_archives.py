"""Users' .tar.gz archives, as SageMaker and tar make them, and as an attacker would."""

import gzip
import random
import tarfile

import pytest

from harness.machines.memory import last_line_under_cap
from harness.samples.archives import entry, tar_gz
from polyshare.core.disk import archives
from polyshare.core.domain.selection import Selection
from polyshare.errors import Invalid, TooLarge

LIMITS = archives.ArchiveLimits(files=3, size=2**30)
END = bytes(1024)


def read(data):
    pieces = (data[start : start + 999] for start in range(0, len(data), 999))
    return {
        path: b"".join(content) for path, content in archives.files_in("a.tar.gz", pieces, LIMITS, Selection().takes)
    }


@pytest.mark.parametrize("root", ["/", ".", ""])  # SageMaker's repack_model uses the first
@pytest.mark.parametrize("form", [tarfile.PAX_FORMAT, tarfile.GNU_FORMAT])
def test_a_folder_is_unpacked_without_hidden_files(tmp_path, root, form):
    files = {"model.joblib": random.Random(0).randbytes(200_000), f"code/{'é' * 90}.py": b"1", "empty": b""}
    (tmp_path / "model/code").mkdir(parents=True)
    for path, data in {**files, ".env": b"secret", "._model.joblib": b"macOS"}.items():
        (tmp_path / "model" / path).write_bytes(data)
    with tarfile.open(tmp_path / "model.tar.gz", "w:gz", format=form) as archive:
        archive.add(tmp_path / "model", arcname=root)
    assert read((tmp_path / "model.tar.gz").read_bytes()) == files
    with archives.unpacked(tmp_path / "model.tar.gz", Selection().takes) as folder:
        assert {path: (folder / path).read_bytes() for path in files} == files


REFUSED = {
    "'..'": lambda: tar_gz({"../a": b""}),
    "'/etc/a'": lambda: tar_gz({"/etc/a": b""}),
    "is a link": lambda: gzip.compress(entry("a", type=tarfile.SYMTYPE, linkname="/etc") + END),
    "hard-dereference": lambda: gzip.compress(entry("a", type=tarfile.LNKTYPE, linkname="b") + END),
    "a pipe": lambda: gzip.compress(entry("a", type=tarfile.FIFOTYPE) + END),
    "twice": lambda: tar_gz({"a": b"", "./a": b""}),
    "more than 3 files": lambda: tar_gz(dict.fromkeys("abcd", b"")),
    "unpacks to more than": lambda: gzip.compress(entry(".hidden", size=2**31)),
    "200 times": lambda: gzip.compress(entry(".hidden", size=2**29)) + gzip.compress(bytes(2**20)) * 512,
    "a header of more": lambda: tar_gz({"a" * 100_000: b""}),
    "damaged header": lambda: gzip.compress(entry("a") + b"x" * 512 + END),
    "no proper end": lambda: gzip.compress(entry("a")),
    "ended before": lambda: tar_gz({"a": b"1"})[:-4],
    "Not a gzipped": lambda: b"PK\x03\x04",
    "only hidden": lambda: tar_gz({".env": b""}),
}


@pytest.mark.parametrize("cause", REFUSED)
def test_a_refusal_names_the_cause(cause):
    with pytest.raises((Invalid, TooLarge), match=cause):
        read(REFUSED[cause]())


def test_a_git_archive_with_attributes_of_macos_is_unpacked():
    commit = tarfile.TarInfo.create_pax_global_header({"comment": "0" * 40})
    file = entry("a", b"1", pax_headers={"SCHILY.xattr.com.apple.ResourceFork": "x" * 30_000})
    objects = b"".join(entry(f".git/objects/{number:02x}/{'0' * 38}") for number in range(256))
    assert read(gzip.compress(commit + objects + entry("._a") + file + END)) == {"a": b"1"}


LONG = "a" * 60_000
NOISE = entry(".noise", random.Random(0).randbytes(512))  # keeps the expansion within its limit
UNPACKED = "1 files"


def repeated(member, count=1000):
    return gzip.compress(member + NOISE) * count


def numbered(member_of, count):
    return gzip.compress(b"".join(map(member_of, range(count))), compresslevel=1)


HEAVY = {
    "hidden names": (lambda: repeated(entry("." + LONG)), UNPACKED),
    "folders": (lambda: repeated(entry(LONG, type=tarfile.DIRTYPE)), UNPACKED),
    "link names": (lambda: repeated(entry(".a", type=tarfile.SYMTYPE, linkname=LONG)), UNPACKED),
    "sparse maps": (lambda: repeated(entry(".a", pax_headers={"GNU.sparse.map": "1," * 29_999 + "1"}), 80), UNPACKED),
    "global headers": (
        lambda: numbered(lambda n: tarfile.TarInfo.create_pax_global_header({f"k{n}": LONG}) + entry(".a"), 1000),
        "global headers of more than 4,096 characters",
    ),
    "deep paths": (lambda: numbered(lambda n: entry(str(n) + "/a" * 500), 210), "more than 100,000 folders"),
    "missing content": (lambda: gzip.compress(entry(".a", size=2**39)), "no proper end"),
}


@pytest.mark.slow
@pytest.mark.parametrize("kind", HEAVY)
def test_unpacking_stays_under_a_cap_on_memory(kind, tmp_path):
    make, outcome = HEAVY[kind]
    (tmp_path / "a").write_bytes(make() + tar_gz({"weights": b"1"}))
    imports = "from polyshare.core.disk.archives import *; from polyshare.core.domain.selection import Selection"
    files = f"files_in('a', open('{tmp_path}/a', 'rb'), ArchiveLimits(100_000, 2**40), Selection().takes)"
    assert outcome in last_line_under_cap(imports, f"print(sum(1 for _ in {files}), 'files')")


def test_long_paths_are_limited_in_total():
    paths = archives._Paths(
        "a", archives.ArchiveLimits(files=100_000, size=0)
    )  # a whole archive would take ten seconds
    for number in range(16_384):
        paths.add(f"{number:01024}")
    with pytest.raises(TooLarge, match="paths of more than 16"):
        paths.add("a")
