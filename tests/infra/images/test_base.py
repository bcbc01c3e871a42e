"""The default base image, under podman (`make test-images`). The variables of infra/images/build.sh apply."""

import json
import os
import shutil
import subprocess

import pytest

from harness.paths import ROOT
from polyshare.runner.sandbox.isolation import container

IMAGE = "localhost/polyshare-base:built"
IMPORT_ALL = """
import importlib, json, sys
missing = []
for name in sorted(sys.stdlib_module_names - {"antigravity", "this"}):
    try:
        importlib.import_module(name)
    except ImportError:
        missing.append(name)
print(json.dumps([name for name in missing if not name.startswith("_")]))
"""
OF_WINDOWS = {"msilib", "msvcrt", "nt", "winreg", "winsound"}
LEFT_OUT = {"ensurepip", "idlelib", "lib2to3", "nis", "tkinter", "turtle", "turtledemo"}

pytestmark = pytest.mark.skipif(not shutil.which("podman"), reason="there is no podman on PATH")


@pytest.fixture(scope="module")
def python():
    """Runs a program in a new base image, and returns its output."""
    subprocess.run([ROOT / "infra/images/build.sh", "base"], env={**os.environ, "ENGINE": "podman"}, check=True)
    limits = ["--ulimit", "nofile=1024:1024", "--ulimit", "nproc=4096:4096"]  # podman's defaults need a privilege
    command = [*container.probe_engine().engine, "run", "--rm", "--network=none", *limits, IMAGE, "-c"]
    yield lambda program: subprocess.check_output([*command, program], text=True).strip()
    subprocess.run(["podman", "rmi", IMAGE], check=True, capture_output=True)


def test_standard_modules_have_their_libraries(python):
    assert set(json.loads(python(IMPORT_ALL))) == OF_WINDOWS | LEFT_OUT


@pytest.mark.parametrize(
    ("module", "expression", "expected"),
    [
        ("locale", "locale.setlocale(locale.LC_ALL, '')", "C.UTF-8"),
        ("platform", "platform.freedesktop_os_release()['VERSION_ID']", "12"),
        ("zoneinfo", "zoneinfo.ZoneInfo('Europe/Berlin')", "Europe/Berlin"),
        ("ssl", "ssl.create_default_context().cert_store_stats()['x509_ca'] > 100", "True"),
        ("mimetypes", "mimetypes.guess_type('a.webp')[0]", "image/webp"),
        ("socket", "socket.getservbyname('https')", "443"),
        ("ctypes", "ctypes.CDLL('libgomp.so.1').omp_get_num_threads()", "1"),
        ("ctypes", "hasattr(ctypes.CDLL('libstdc++.so.6'), '__cxa_throw')", "True"),
        ("dbm.ndbm", "dbm.ndbm.library", "Berkeley DB"),
        ("distutils.dist", "distutils.dist.Distribution({'name': 'a'}).get_name()", "a"),
        ("getpass", "getpass.getuser()", "nonroot"),
        ("os", "os.access(os.path.expanduser('~'), os.W_OK)", "True"),
        ("os", "oct(os.stat('/tmp').st_mode)", "0o41777"),
    ],
)
def test_system_files_are_there(python, module, expression, expected):
    assert python(f"import {module}; print({expression})") == expected


def test_python_is_the_only_program(python):
    programs = python("import glob; print(*sorted(glob.glob('/*bin/*') + glob.glob('/usr/*bin/*')))")
    assert programs.split() == ["/usr/bin/python", "/usr/bin/python3", "/usr/bin/python3.11"]


def test_scanners_and_people_see_the_same_versions(python):
    listed = dict(line.split() for line in python("print(open('/packages').read())").splitlines())
    for package in ("libc6", "libssl3", "python3.11-minimal"):
        status = python(f"print(open('/var/lib/dpkg/status.d/{package}').read())")
        assert f"\nVersion: {listed[package]}\n" in status
