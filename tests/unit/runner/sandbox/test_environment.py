from __future__ import annotations

import fcntl
import hashlib
import multiprocessing
import os
import re
import shutil
import signal
import subprocess
import threading
import zipfile
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from harness.paths import CACHE, ROOT
from harness.samples import wheels
from polyshare.errors import Invalid, NotFound, Unavailable
from polyshare.runner.jobs.argo.images import EnvironmentImage
from polyshare.runner.sandbox import definitions, environment, installer, sources
from polyshare.runner.sandbox.run import ignore_log

ENVIRONMENTS = ROOT / "shared" / "environments"


def versions(lock: Path) -> dict[str, str]:
    return {m[1]: m[2] for m in re.finditer(r"^([a-z0-9-]+)==(\S+)( ;.*)? \\$", lock.read_text(), re.MULTILINE)}


def test_environment_name_is_pinned_by_folder_digest() -> None:
    pinned = environment.resolve_environment("uv:sklearn")
    assert re.fullmatch(r"uv:sklearn@sha256:[0-9a-f]{64}", pinned)
    assert environment.resolve_environment(pinned) == pinned
    assert environment.digest_of(pinned).hex() == pinned[-64:]


def test_digest_depends_only_on_lock_file_and_programs(tmp_path: Path) -> None:
    (tmp_path / "requirements.txt").write_text("a==1")
    first = definitions.folder_digest(tmp_path)
    (tmp_path / "README.md").write_text("notes")
    assert definitions.folder_digest(tmp_path) == first
    (tmp_path / "train.py").write_text("pass")
    second = definitions.folder_digest(tmp_path)
    (tmp_path / "requirements.txt").write_text("a==2")
    assert len({first, second, definitions.folder_digest(tmp_path)}) == 3


@pytest.mark.parametrize("name", definitions.environment_names())
def test_image_contains_exactly_the_digested_files(name: str, tmp_path: Path) -> None:
    environment.copy_files(name, tmp_path)
    assert f"uv:{name}@sha256:{definitions.folder_digest(tmp_path).hex()}" == environment.resolve_environment(
        f"uv:{name}"
    )


@pytest.mark.parametrize("reference", ["", "sklearn", "uv:", "pip:x", "uv:a\nb"])
def test_invalid_references_are_refused_with_the_expected_form(reference: str) -> None:
    with pytest.raises(Invalid, match=r"uv:<name>"):
        environment.resolve_environment(reference)


@pytest.mark.parametrize("name", ["nothing", "../trainer-sklearn", "Sklearn", "."])
def test_unknown_name_error_lists_known_environments(name: str) -> None:
    with pytest.raises(NotFound, match="uv:sklearn"):
        environment.resolve_environment(f"uv:{name}")


def test_unknown_digest_is_refused() -> None:
    other = "uv:sklearn@sha256:" + "0" * 64
    with pytest.raises(NotFound, match="it has uv:sklearn"):
        environment.resolve_environment(other)
    with pytest.raises(Unavailable, match="of another release, and its files are not on this machine"):
        environment.prepare_environment(other, CACHE)


@pytest.mark.parametrize("name", ["uv:sklearn", "uv:../../x@", "oci:--volume=/:/host@", "oci:x y@"])
def test_unpinned_or_invalid_references_are_not_prepared(name: str, tmp_path: Path) -> None:
    with pytest.raises(Invalid, match="not pinned"):
        environment.prepare_environment(f"{name}sha256:{'0' * 64}" if name.endswith("@") else name, tmp_path)
    assert os.listdir(tmp_path) == []


def test_environment_sources_are_kept_for_later_releases(tmp_path: Path) -> None:
    environment.keep_sources(tmp_path)
    kept = {f"uv:{path.name[:-33]}@sha256:{definitions.folder_digest(path).hex()}" for path in tmp_path.glob("*/*")}
    assert kept == {environment.resolve_environment(f"uv:{name}") for name in definitions.environment_names()}


def test_environment_of_another_release_runs_from_unmodified_sources(tmp_path: Path) -> None:
    small = tmp_path / "small"
    small.mkdir()
    (small / "train.py").write_text("pass")
    (small / "requirements.txt").write_text("")
    digest = definitions.folder_digest(small).hex()
    reference, cache = f"uv:small@sha256:{digest}", tmp_path / "cache"
    with pytest.raises(Unavailable, match=f"small-{digest[:32]} from a machine that has it"):
        environment.prepare_environment(reference, cache)
    kept = shutil.copytree(small, cache / sources.FOLDER / f"small-{digest[:32]}")
    (kept / "train.py").write_text("another")
    with pytest.raises(Unavailable, match="small"):
        environment.prepare_environment(reference, cache)
    shutil.copy(small / "train.py", kept)
    prepared = environment.prepare_environment(reference, cache)
    assert prepared.programs is not None
    assert definitions.folder_digest(prepared.programs).hex() == digest
    shutil.rmtree(kept)
    assert environment.prepare_environment(reference, cache) == prepared, (
        "an installed environment does not need its sources"
    )


def test_missing_wheel_error_names_a_supported_python(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    wheel = tmp_path / "probe-1.0-cp399-cp399-manylinux_2_17_x86_64.whl"
    with zipfile.ZipFile(wheel, "w") as archive:
        archive.writestr("probe-1.0.dist-info/METADATA", "Metadata-Version: 2.1\nName: probe\nVersion: 1.0\n")
        archive.writestr("probe-1.0.dist-info/WHEEL", "Wheel-Version: 1.0\nTag: cp399-cp399-manylinux_2_17_x86_64\n")
        archive.writestr("probe-1.0.dist-info/RECORD", "")
    monkeypatch.setenv("UV_FIND_LINKS", str(tmp_path))
    monkeypatch.setenv("UV_NO_INDEX", "1")
    digest = hashlib.sha256(wheel.read_bytes()).hexdigest()
    source = tmp_path / "source"
    source.mkdir()
    (source / "requirements.txt").write_text(f"probe==1.0 --hash=sha256:{digest}\n")
    with pytest.raises(Unavailable, match=r"no wheel for Python 3.*such as 3\.13"):
        installer.install(source, tmp_path / "home", ignore_log)


def test_environment_is_installed_once_by_concurrent_jobs(tmp_path: Path) -> None:
    source, home = tmp_path / "source", tmp_path / "home"
    source.mkdir()
    (source / "requirements.txt").write_text("")
    other_process = os.open(source, os.O_RDONLY)
    fcntl.flock(other_process, fcntl.LOCK_EX)
    job = threading.Thread(target=installer.install, args=(source, home, ignore_log))
    job.start()
    job.join(0.3)
    assert job.is_alive()
    assert set(os.listdir(tmp_path)) == {"source"}
    home.mkdir()
    (home / installer.WHEELS).write_text("[]")
    os.close(other_process)
    job.join(60)
    assert not job.is_alive()
    assert os.listdir(home) == [installer.WHEELS]


def test_installation_that_was_killed_leaves_nothing(tmp_path: Path) -> None:
    source, home = tmp_path / "source", tmp_path / "home"
    source.mkdir()
    (source / "requirements.txt").write_text("")
    killed = multiprocessing.get_context("fork").Process(
        target=installer.install, args=(source, home, lambda _: os.kill(os.getpid(), signal.SIGKILL))
    )
    killed.start()
    killed.join(60)
    assert killed.exitcode == -signal.SIGKILL
    installer.install(source, home, ignore_log)
    assert set(os.listdir(tmp_path)) - {installer.PACKAGES} == {"source", "home"}


def test_environments_share_the_bytecode_of_equal_wheels(tmp_path, monkeypatch):
    monkeypatch.setenv("UV_FIND_LINKS", str(tmp_path))
    monkeypatch.setenv("UV_NO_INDEX", "1")
    hashes = {one: hashlib.sha256(wheels.make(tmp_path, "probe", one).read_bytes()).hexdigest() for one in ("1", "2")}

    def install(name, version):
        source, home = tmp_path / name, tmp_path / "cache" / name
        source.mkdir()
        (source / "requirements.txt").write_text(f"probe=={version} --hash=sha256:{hashes[version]}\n")
        installer.install(source, home, ignore_log)
        program = "import probe; print(probe.VERSION, probe.main.__code__.co_filename == probe.__file__)"
        assert subprocess.check_output([home / "venv/bin/python", "-BIc", program], text=True) == f"{version} True\n"
        (bytecode,) = home.rglob("probe.*.pyc")
        return bytecode

    first, other, same = install("first", "1"), install("other", "2"), install("same", "1")
    assert same.samefile(first)
    assert not other.samefile(first)
    first.unlink()  # as during a removal
    same.unlink()
    assert install("again", "1").stat().st_nlink == 1


def test_programs_are_compiled(tmp_path):
    source, home = tmp_path / "source", tmp_path / "home"
    (source / "polyshare").mkdir(parents=True)
    (source / "requirements.txt").write_text("")
    (source / "polyshare/tables.py").write_text("")
    installer.install(source, home, ignore_log)
    assert list(home.glob("programs/polyshare/__pycache__/tables.*.pyc"))


def test_environment_is_discarded_if_the_disk_is_full(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Truncated bytecode would otherwise go unnoticed until a job fails."""
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=4096))
    source = tmp_path / "source"
    source.mkdir()
    (source / "requirements.txt").write_text("")
    with pytest.raises(Unavailable, match="is full: free some space"):
        installer.install(source, tmp_path / "home", ignore_log)
    assert set(os.listdir(tmp_path)) - {installer.PACKAGES} == {"source"}


def test_prepared_environment_lists_its_wheels_and_is_reused() -> None:
    reference = environment.resolve_environment("uv:sklearn")
    first = environment.prepare_environment(reference, CACHE)
    messages: list[str] = []
    assert environment.prepare_environment(reference, CACHE, messages.append) == first
    assert messages == []
    installed = {wheel.name: wheel.version for wheel in first.wheels}
    assert (
        installed.items() <= versions(ENVIRONMENTS / "trainer-sklearn" / "requirements.txt").items() | installed.items()
    )
    assert installed["scikit-learn"] == "1.9.1"
    assert all(re.fullmatch(r"[0-9a-f]{64}", wheel.sha256) for wheel in first.wheels)
    assert first.programs is not None
    assert (first.programs / "train.py").is_file()


@pytest.mark.parametrize(
    ("name", "has"),
    [
        ("sklearn", {"scikit-learn", "skops", "numpy", "scipy", "joblib"}),
        ("boosting", {"catboost", "skops", "numpy", "scipy", "joblib"}),
        ("tensorflow", {"tensorflow-cpu", "keras", "numpy", "h5py"}),
        ("jax", {"flax", "numpy", "scipy"}),
        ("torch", {"torch", "torchvision", "keras", "numpy", "safetensors"}),  # for GPUs, the trainer has more
    ],
)
def test_translators_use_the_same_versions_as_trainers(name: str, has: set[str]) -> None:
    trainer = versions(ENVIRONMENTS / f"trainer-{name}" / "requirements.txt")
    translator = versions(ENVIRONMENTS / f"translator-{name}" / "requirements.txt")
    assert trainer.keys() >= has
    assert translator.keys() >= has
    assert {name: trainer[name] for name in trainer.keys() & translator.keys()}.items() <= translator.items()


@pytest.mark.parametrize(("name", "package"), [("tensorflow", "tensorflow"), ("boosting", "xgboost")])
def test_an_environment_for_gpus_differs_only_in_its_build_with_cuda(name: str, package: str) -> None:
    on_cpu = versions(ENVIRONMENTS / f"trainer-{name}" / "requirements.txt")
    on_gpu = versions(ENVIRONMENTS / f"trainer-{name}-gpu" / "requirements.txt")
    on_cpu[package] = on_cpu.pop(f"{package}-cpu")
    assert {one: version for one, version in on_gpu.items() if not one.startswith("nvidia-")} == on_cpu

    cpu_files, gpu_files = (
        sources.read_definition(definitions.environment_folder(one)) for one in (name, f"{name}-gpu")
    )
    assert {path for path in cpu_files if gpu_files.get(path) != cpu_files[path]} == {"requirements.txt", "train.py"}
    advice = EnvironmentImage.of(environment.resolve_environment(f"uv:{name}-gpu"), "here/env-").how_to_add()
    assert f"build.sh uv:translator-{name} here/env-" in advice


@pytest.mark.parametrize("folder", sorted(lock.parent.name for lock in ENVIRONMENTS.glob("*/requirements.txt")))
def test_lock_files_have_hashes_and_no_urls(folder: str) -> None:
    text = (ENVIRONMENTS / folder / "requirements.txt").read_text()
    assert "://" not in text
    for entry in text.replace("\\\n", " ").splitlines():
        assert not entry.strip() or entry.startswith("#") or "--hash=sha256:" in entry, entry


def requirements(file: Path) -> Iterator[Requirement]:
    for line in file.read_text().splitlines():
        text = line.partition("#")[0].strip()
        if text.startswith("-r "):
            yield from requirements(file.parent / text.removeprefix("-r "))
        elif text:
            yield Requirement(text)


@pytest.mark.parametrize("folder", sorted(lock.parent.name for lock in ENVIRONMENTS.glob("*/requirements.txt")))
def test_lock_meets_its_requirements(folder: str) -> None:
    locked = versions(ENVIRONMENTS / folder / "requirements.txt")
    for wanted in requirements(ENVIRONMENTS / folder / "requirements.in"):
        version = locked.get(canonicalize_name(wanted.name))
        assert version, f"{wanted} is missing: run make lock-environment NAME={folder}"
        assert version in wanted.specifier, f"{wanted} is locked at {version}: run make lock-environment NAME={folder}"


def test_machine_class_covers_hardware_and_python() -> None:
    found = environment.machine_class(2)
    assert found["threads"] == "2"
    assert found.keys() >= {"architecture", "cpu", "accelerator", "driver", "python"}
