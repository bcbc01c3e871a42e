"""The Makefile's installer. It needs only Python's standard library, and each step can be repeated after a failure.

    venv FOLDER               create or repair a virtual environment with a supported Python, pip and uv
    install FOLDER ARGUMENT…  run `uv pip install` in it
    bubblewrap FOLDER         install bubblewrap in it, unless the system has a recent one
    python                    install conda-forge's Python in .make/conda-python
    run COMMAND…              run a command that downloads packages

All steps apply pip's index, proxy and certificates to uv and conda-forge's installer, which don't read pip's settings.
"""

from __future__ import annotations

import configparser
import fcntl
import hashlib
import html
import os
import re
import shutil
import subprocess
import sys
import tempfile
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import unquote, urljoin, urlsplit

REQUIREMENTS = Path(__file__).resolve().parent
ROOT = REQUIREMENTS.parent
MAKE = ROOT / ".make"
CONDA_PYTHON = MAKE / "conda-python"
SYSTEM_CERTIFICATES = ("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt")
SYSTEM_BUBBLEWRAPS = (Path("/usr/bin/bwrap"), Path("/bin/bwrap"))  # one on PATH may belong to another checkout
OLDEST_BUBBLEWRAP = (0, 7)  # for --size
OLDEST_INSTALLER_PYTHON = (3, 10)  # for py-rattler
TIMEOUT_SECONDS = 120
MAX_DOWNLOAD_BYTES = 20 * 1024 * 1024


def main(step: str, *arguments: str) -> None:
    steps: dict[str, Callable[..., None]] = {
        "venv": make_venv,
        "install": install_packages,
        "bubblewrap": install_bubblewrap,
        "python": install_python,
        "run": lambda *command: os.execvp(command[0], command),  # noqa: S606
    }
    advice = "Run the same make command again to continue."
    try:
        MAKE.mkdir(exist_ok=True)
        apply_pip_settings()
        steps[step](*arguments)
    except (subprocess.CalledProcessError, KeyboardInterrupt):  # a program prints its own error
        sys.exit(f"The set-up did not finish. {advice}")
    except (OSError, configparser.Error) as error:
        sys.exit(f"The set-up failed: {error}. {advice}")


def make_venv(folder: str) -> None:
    venv = Path(folder)
    is_complete = (venv / "bin/activate").exists() and (venv / "pyvenv.cfg").exists()
    if not is_complete or not is_supported(venv / "bin/python"):
        python = supported_python()
        print(f"making {venv}", flush=True)
        run(python, "-m", "venv", "--clear", "--without-pip", venv)
    install_with_pip(venv, "setup.txt")


def install_packages(folder: str, *arguments: str) -> None:
    venv = Path(folder)
    with installing_in(venv):
        run(venv / "bin/uv", "pip", "install", "--python", venv / "bin/python", *arguments)


def install_bubblewrap(folder: str, of_system: tuple[Path, ...] = SYSTEM_BUBBLEWRAPS) -> None:
    venv = Path(folder)
    candidates = (*of_system, venv / "bin/bwrap")
    if any(version_of(program) >= OLDEST_BUBBLEWRAP for program in candidates):
        return
    print("installing bubblewrap", flush=True)
    install_packages(folder, "-q", "--require-hashes", "-r", str(REQUIREMENTS / "programs.txt"))
    run(venv / "bin/python", REQUIREMENTS / "programs.py", venv, "bubblewrap")


def install_python() -> None:
    if sys.version_info < OLDEST_INSTALLER_PYTHON:
        sys.exit("The set-up needs Python 3.10 or newer. Select one, as in: make demo PYTHON=python3.12")
    major, minor = min(supported_versions())
    print(f"installing Python {major}.{minor} from conda-forge", flush=True)
    installer = MAKE / "installer"
    run(base_python(), "-m", "venv", "--clear", "--without-pip", installer)
    install_with_pip(installer, "programs.txt")
    run(installer / "bin/python", REQUIREMENTS / "programs.py", CONDA_PYTHON, f"python {major}.{minor}.*")
    (CONDA_PYTHON / "ready").touch()


def supported_python() -> Path:
    """This Python if polyshare supports its version, otherwise conda-forge's."""
    if is_supported(base_python()):
        return base_python()
    if not (CONDA_PYTHON / "ready").exists():
        install_python()
    return CONDA_PYTHON / "bin/python3"


def base_python() -> Path:
    """This Python without links: it may have been started from the environment that is being replaced."""
    return Path(sys.executable).resolve()


def is_supported(python: Path) -> bool:
    return version_of(python) in supported_versions()


def supported_versions() -> list[tuple[int, int]]:
    project = (ROOT / "pyproject.toml").read_text("utf-8")
    return [(3, int(minor)) for minor in re.findall(r"Programming Language :: Python :: 3\.(\d+)", project)]


def version_of(program: Path) -> tuple[int, int]:
    """The major and minor version; (0, 0) if the program is missing or broken."""
    try:
        output = subprocess.check_output([program, "--version"], stderr=subprocess.DEVNULL, text=True)
    except (OSError, subprocess.CalledProcessError):
        return (0, 0)
    found = re.search(r"(\d+)\.(\d+)", output)
    return (int(found[1]), int(found[2])) if found else (0, 0)


@contextmanager
def installing_in(venv: Path) -> Iterator[None]:
    """Lock the environment, and unregister half-installed packages, which pip and uv would consider installed."""
    with (venv / "pyvenv.cfg").open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        for package in list(venv.glob("lib/*/site-packages/*.dist-info")):
            record = package / "RECORD"  # an installer's last step adds its own files to this list
            if not record.exists() or b".dist-info/INSTALLER," not in record.read_bytes():
                shutil.rmtree(package)
        yield


def install_with_pip(venv: Path, lock_name: str) -> None:
    python = venv / "bin/python"
    options = ["-q", "--disable-pip-version-check", "--no-compile", "--require-hashes"]
    with installing_in(venv):
        if not any(venv.glob("lib/*/site-packages/pip-*.dist-info")):
            install_pip(python)
        run(python, "-m", "pip", "install", *options, "-r", REQUIREMENTS / lock_name)


def install_pip(python: Path) -> None:
    """Debian and Ubuntu have ensurepip only in the package python3-venv. Without it, pip's wheel installs itself."""
    bundled = subprocess.run([python, "-m", "ensurepip", "--default-pip"], capture_output=True, check=False)
    if bundled.returncode == 0:
        return
    print("installing pip", flush=True)
    with tempfile.TemporaryDirectory() as folder:
        wheel = download_pip(Path(folder))
        run(python, wheel / "pip", "install", "-q", "--no-compile", "--no-index", "--ignore-installed", wheel)


def download_pip(folder: Path) -> Path:
    lock = (REQUIREMENTS / "pip.txt").read_text("utf-8")
    (version,) = re.findall(r"(?m)^pip==(\S+)", lock)
    wheel = folder / f"pip-{version}-py3-none-any.whl"
    index, opener = open_index()
    try:
        with opener.open(f"{index}/pip/", timeout=TIMEOUT_SECONDS) as page:
            listing = page.read(MAX_DOWNLOAD_BYTES).decode()
        link = re.search(rf"""href=["']([^"']*{re.escape(wheel.name)}[^"']*)""", listing)
        if link is None:
            raise OSError(f"it does not list {wheel.name}")
        with opener.open(urljoin(page.url, html.unescape(link[1])), timeout=TIMEOUT_SECONDS) as download:
            content = download.read(MAX_DOWNLOAD_BYTES)
    except OSError as error:
        raise OSError(f"pip could not be downloaded from {index}: {error}") from error
    if f"--hash=sha256:{hashlib.sha256(content).hexdigest()}" not in lock:
        raise OSError(f"{wheel.name} from {index} does not have the hash in requirements/pip.txt")
    wheel.write_bytes(content)
    return wheel


def open_index() -> tuple[str, urllib.request.OpenerDirector]:
    """The URL of pip's index without credentials, and an opener that sends them only to the index's host."""
    url = urlsplit(pip_setting("index-url") or "https://pypi.org/simple")
    origin = f"{url.scheme}://{url.netloc.rpartition('@')[2]}"
    passwords = urllib.request.HTTPPasswordMgrWithPriorAuth()
    if url.username:
        passwords.add_password(None, origin, unquote(url.username), unquote(url.password or ""), is_authenticated=True)
    opener = urllib.request.build_opener(urllib.request.HTTPBasicAuthHandler(passwords))
    return origin + url.path.rstrip("/"), opener


def apply_pip_settings() -> None:
    """Set the variables that other programs read. The user's own variables take precedence."""
    index = pip_setting("index-url")
    if index and "UV_INDEX_URL" not in os.environ:
        os.environ.setdefault("UV_DEFAULT_INDEX", index)
    if hosts := pip_setting("trusted-host").split():
        os.environ.setdefault("UV_INSECURE_HOST", " ".join(hosts))
    proxy = pip_setting("proxy")
    for scheme in ("http", "https"):
        if proxy and scheme not in urllib.request.getproxies():
            os.environ[f"{scheme}_proxy"] = proxy
    certificates = pip_setting("cert") or os.environ.get("REQUESTS_CA_BUNDLE", "")
    if "SSL_CERT_FILE" not in os.environ:
        trust_certificates(certificates)
    if not certificates and "SSL_CERT_FILE" in os.environ:
        os.environ["PIP_CERT"] = os.environ["SSL_CERT_FILE"]  # before 24.2, pip trusts only its own list


def trust_certificates(pip_bundle: str) -> None:
    """Trust pip's certificates and the system's, since pip's may cover only the index."""
    candidates = (Path(name).expanduser() for name in (pip_bundle, *SYSTEM_CERTIFICATES))
    bundles = [path.read_bytes() for path in candidates if path.is_file()]
    if bundles:
        draft = MAKE / f"certificates.{os.getpid()}"
        draft.write_bytes(b"\n".join(bundles))
        os.environ["SSL_CERT_FILE"] = str(draft.replace(MAKE / "certificates.pem"))


def pip_setting(name: str) -> str:
    """An option of `pip install`, from the environment or pip.conf; empty if it is not set."""
    spelled_with_underscores = name.replace("-", "_")
    if value := os.environ.get(f"PIP_{spelled_with_underscores.upper()}"):
        return value
    config = configparser.RawConfigParser()
    config.read(pip_config_files())
    for section in ("install", "global"):
        for option in (name, spelled_with_underscores):
            if config.has_option(section, option):
                return config.get(section, option)
    return ""


def pip_config_files() -> list[str]:
    """Later files override earlier ones."""
    system_files = ["/etc/xdg/pip/pip.conf", "/etc/pip.conf"]
    chosen = os.environ.get("PIP_CONFIG_FILE", "")
    if chosen == os.devnull:
        return []
    if os.path.exists(chosen):
        return [*system_files, chosen]
    home = os.path.expanduser("~")
    config_home = os.environ.get("XDG_CONFIG_HOME") or f"{home}/.config"
    return [*system_files, f"{home}/.pip/pip.conf", f"{config_home}/pip/pip.conf"]


def run(*command: str | Path) -> None:
    subprocess.run(command, check=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
