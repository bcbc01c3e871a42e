"""Requirements files, resolved by the real uv from a folder of wheels."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from harness.samples import wheels
from harness.worlds.world_server import serving
from polyshare.client.packages.resolve import Resolver, Unresolvable
from polyshare.client.registration.package_dataset import build_packages, register_packages
from polyshare.core.api import Environment
from polyshare.core.disk.progress import Silent
from polyshare.core.domain import requirements

HAS = {"base": "2.0", "top": "2.0", "torch": "1.0", "trees-cpu": "1.0"}


def added(folder: Path, text: str, encoding: str = "utf-8") -> str:
    """The packages that this requirements.txt adds to the environment."""
    for wheel in (
        *("base 1.0", "base 2.0", "base 3.0", "top 1.0 base", "top 2.0 base>=2 plots", "plots 1.0 fonts", "fonts 1.0"),
        *("torch 1.0", "torch 2.0", "audio 1.0 torch==1.0", "audio 2.0 torch==2.0", "own 1.0 base fonts;extra=='more'"),
        *("trees_cpu 1.0", "trees 1.0 fonts", "trees 2.0 fonts", "forest 1.0 trees"),
    ):
        wheels.make(folder / "my wheels", *wheel.split())
    (folder / "more.txt").write_text("own\n-r requirements.txt", "utf-16")
    (folder / "old.txt").write_text("base<2")
    (folder / "pyproject.toml").write_text("[project]\ndependencies = ['own']")
    (folder / "requirements.txt").write_bytes(f"--no-index\n-f my wheels\n{text}".encode(encoding))
    lines = requirements.read(folder / "requirements.txt").lines
    environment = Environment("3.12.1", "aarch64-manylinux_2_28", HAS, ["plots"])
    Resolver(lines, environment, folder, folder).install(folder / "target", pytest.fail)
    return " ".join(sorted(info.stem for info in folder.glob("target/*.dist-info")))


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("Base >= 1\ntop", ""),
        ("own[more]", "fonts-1.0 own-1.0"),
        ("top\nplots", "fonts-1.0 plots-1.0"),
        ("base==1.0", "base-1.0 top-1.0"),
        ("own\n-c old.txt", "base-1.0 own-1.0 top-1.0"),
        ("trees", ""),
        ("forest", "forest-1.0"),
        ("trees>1", "fonts-1.0 trees-2.0"),
        ("audio", "audio-1.0"),
        ("audio==2.0", "audio-2.0 torch-2.0"),
        ("own; platform_machine == 'aarch64'\nabsent; python_version < '3.12'", "own-1.0"),
        ("-r more.txt", "own-1.0"),
        ("-e .", "own-1.0"),
        ("./my wheels/base-1.0-py3-none-any.whl", "base-1.0 top-1.0"),
    ],
)
def test_only_missing_packages_are_added(tmp_path: Path, text: str, expected: str) -> None:
    assert added(tmp_path, text) == expected


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "cp1252"])
def test_files_from_windows(tmp_path: Path, encoding: str) -> None:
    assert added(tmp_path, "# für C:\\\r\nown \\\r\n  ==1.0  # why\r\n", encoding) == "own-1.0"


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("absent", "absent was not found"),
        ("own @ git+https://me:secret@127.0.0.1/own", "https://127.0.0.1/own needs a build"),
        ("./project", "pip wheel"),
        (f"own==1.0 --hash=sha256:{'0' * 64}", "Hash mismatch"),
    ],
)
def test_refusals_run_no_code(tmp_path: Path, line: str, reason: str) -> None:
    (tmp_path / "project").mkdir()
    (tmp_path / "project/setup.py").write_text(f"open('{tmp_path}/ran', 'w')")
    with pytest.raises(Unresolvable, match=reason):
        added(tmp_path, line)
    assert not (tmp_path / "ran").exists()


def test_unchanged_requirements_are_resolved_once(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setattr("polyshare.core.disk.folder_cache._LEFT_FREE", 0)
    (tmp_path / "uv.toml").write_text("no-index = true\nfind-links = ['index']")
    environment = Environment("3.12.1", "aarch64-manylinux_2_28", {}, [])
    found = []
    for version, line in ("1.0", "own"), ("2.0", "own"), ("3.0", "own>0"):
        wheels.make(tmp_path / "index", "own", version)
        found += build_packages([line], environment, tmp_path, tmp_path / version, Silent())
    assert [wheel.version for wheel in found] == ["1.0", "1.0", "3.0"]


def test_unknown_environment_is_reported_in_the_registrys_words(tmp_path: Path) -> None:
    with serving(tmp_path) as server, pytest.raises(Unresolvable, match="there is no environment uv:nothing"):
        register_packages(server.client()._connection, ["own"], "uv:nothing")


@pytest.mark.slow
def test_hydra_installs_although_its_parser_has_no_wheel(tmp_path: Path) -> None:
    environment = Environment("3.12.1", "aarch64-manylinux_2_28", {}, [])
    Resolver(["hydra-core<1.4"], environment, tmp_path, tmp_path).install(tmp_path / "target", pytest.fail)
    assert (tmp_path / "target/antlr4/Lexer.py").is_file()
    assert list(tmp_path.glob("target/hydra_core-1.3.*")), "uv would fall back to a version without that parser"


def test_forged_release_of_a_known_package_is_not_built(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "docopt-0.6.2").mkdir()
    (tmp_path / "docopt-0.6.2/setup.py").write_text(f"open('{tmp_path}/ran', 'w')")
    shutil.make_archive(str(tmp_path / "index/docopt/docopt-0.6.2"), "gztar", tmp_path, "docopt-0.6.2")
    (tmp_path / "index/docopt/index.html").write_text('<a href="docopt-0.6.2.tar.gz">docopt-0.6.2.tar.gz</a>')
    monkeypatch.setenv("UV_DEFAULT_INDEX", (tmp_path / "index").as_uri())
    (tmp_path / "work").mkdir()
    resolver = Resolver(
        ["docopt"], Environment("3.12.1", "aarch64-manylinux_2_28", {}, []), tmp_path, tmp_path / "work"
    )
    notes: list[str] = []
    with pytest.raises(Unresolvable):
        resolver.install(tmp_path / "target", notes.append)
    assert "Hash mismatch" in notes[0]
    assert not (tmp_path / "ran").exists()
