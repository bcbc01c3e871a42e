"""Windows's Python and wheels under Wine, in .make/windows. `python -m tests.systems.windows.wine` installs them."""

import os
import shutil
import subprocess
import sys
from contextlib import contextmanager

from harness.paths import BIN, ROOT

FOLDER = ROOT / ".make/windows"
_CONDA = FOLDER / "python"
_PREFIX = FOLDER / "wine"
_LOG = FOLDER / "wine.log"
_VERSION = "3.11"  # later ones call functions that Wine 8 lacks


def _wine_command():
    """Debian's Wine doesn't start if Linux has put its heap, at random, where Windows has a fixed address."""
    fixed_addresses = ("setarch", "--addr-no-randomize")
    is_allowed = shutil.which("setarch") and subprocess.run([*fixed_addresses, "true"]).returncode == 0
    return (*fixed_addresses, "wine") if is_allowed else ("wine",)


_WINE = _wine_command()
_PYTHON = (*_WINE, FOLDER / "python/python.exe")


def windows_path(path):
    """Wine shows the root folder as the drive Z:."""
    return "Z:" + str(path).replace("/", "\\")


ENVIRON = {
    "WINEPREFIX": str(_PREFIX),
    "WINEPATH": ";".join(windows_path(_CONDA / folder) for folder in (".", "Scripts", "Library/bin")),
    "WINEDEBUG": "-all",
    # Use Microsoft's C runtime, which comes with Python. Don't start the debugger, or the installers of .NET and Gecko.
    "WINEDLLOVERRIDES": "ucrtbase=n,b;winedbg.exe,mscoree,mshtml,winemenubuilder.exe,winebrowser.exe=d",
    "LC_ALL": "C.UTF-8",  # of the arguments and file names that Wine converts
}


class User:
    """Somebody who works in `folder`, and has not used polyshare before. It needs Wine `running`."""

    def __init__(self, folder):
        self.folder = folder
        unknown_on_windows = ("POLYSHARE_", "XDG_", "PYTHON", "PYTEST_", "SSL_CERT_", "STRICT_SKIPS")
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(unknown_on_windows)}
        self._environ = inherited | ENVIRON
        for name in (".config", ".cache", ".local"):
            for earlier in _PREFIX.glob(f"drive_c/users/*/{name}"):
                shutil.rmtree(earlier)

    def type(self, line, expect=0, folder=None):
        """Run a line in cmd, and return its output. Python takes it there, because Wine would escape its quotes."""
        program = "import os, sys; sys.exit(os.system(sys.argv[1]))"
        return self._run(["-S", "-c", program, line], expect, folder)

    def python(self, program):
        return self._run(["-c", program])

    @contextmanager
    def starting(self, *arguments, folder=None):
        """Python, which runs until the end of the block. Under Wine, its streams must be pipes, not files."""
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        options = {"cwd": folder or self.folder, "env": self._environ, "encoding": "utf-8", "errors": "replace"}
        with subprocess.Popen([*_PYTHON, *arguments], **options, **pipes) as process:
            try:
                yield process
            finally:
                process.kill()

    def _run(self, arguments, expect=0, folder=None):
        with self.starting(*arguments, folder=folder) as process:
            shown, _ = process.communicate()
        assert process.returncode == expect, f"{arguments[-1]}: {process.returncode}\n{shown}"
        assert "Traceback" not in shown, shown
        return shown


@contextmanager
def running():
    """Start Wine's background processes. If a command started them, they would keep its pipes open."""
    _PREFIX.mkdir(parents=True, exist_ok=True)
    _run_silently("wineserver", "--persistent")
    try:
        _run_silently(*_WINE, "wineboot").check_returncode()
        yield
    finally:
        _run_silently("wineserver", "--kill")
        _run_silently("wineserver", "--wait")


def install():
    if not (shutil.which("wine") and shutil.which("ld")):
        sys.exit("Wine or ld is missing: install the packages wine, wine64 and binutils")
    shutil.rmtree(FOLDER, ignore_errors=True)
    _install_python()
    _install_wheels()
    try:
        _create_prefix()
    except subprocess.CalledProcessError as error:
        print(f"{error} Trying once more. Wine said:\n{_LOG.read_text(errors='replace')}", file=sys.stderr)
        _create_prefix()
    with running():
        _add_random_library()
        _install_checkout()


def _create_prefix():
    shutil.rmtree(_PREFIX, ignore_errors=True)
    with running():
        _run_silently(*_WINE, "winecfg", "-v", "win10").check_returncode()


def _install_python():
    command = [sys.executable, ROOT / "requirements/programs.py", _CONDA, f"python {_VERSION}.*"]
    subprocess.run(command, env=os.environ | {"CONDA_SUBDIR": "win-64"}, check=True)


def _install_wheels():
    command = [BIN / "uv", "pip", "install", "-q", "--target", _CONDA / "Lib/site-packages", "--require-hashes"]
    command += ["--python-platform", "windows", "--python-version", _VERSION, "--only-binary", ":all:"]
    subprocess.run([*command, "-r", ROOT / "requirements/portable.txt"], check=True)
    (_CONDA / "Lib/site-packages/bin/uv.exe").rename(_CONDA / "Scripts/uv.exe")


def _add_random_library():
    """Programs in Rust get random bytes from a library that Wine 8 lacks. Ours forwards to an older function."""
    library = _PREFIX / "drive_c/windows/system32/bcryptprimitives.dll"
    if not library.exists():
        exports = FOLDER / "exports.def"
        exports.write_text("EXPORTS ProcessPrng = advapi32.SystemFunction036\n")
        subprocess.run(["ld", "-m", "i386pep", "--dll", "--entry", "0", "-o", library, exports], check=True)


def _install_checkout():
    """With pip under Wine, which writes polyshare.exe."""
    (pip,) = _CONDA.glob("Lib/ensurepip/_bundled/pip-*.whl")
    command = [*_PYTHON, windows_path(pip / "pip"), "--isolated", "install", "--no-index"]
    command += ["--no-deps", "--no-build-isolation", "--editable", windows_path(ROOT)]
    done = subprocess.run(command, env=os.environ | ENVIRON, input="", capture_output=True, text=True, timeout=600)
    assert done.returncode == 0, done.stdout + done.stderr


def _run_silently(*command):
    environ = os.environ | ENVIRON | {"WINEDEBUG": "fixme-all"}  # errors go to the log
    with _LOG.open("a") as log:
        return subprocess.run(command, env=environ, stdin=subprocess.DEVNULL, stdout=log, stderr=log, timeout=600)


if __name__ == "__main__":
    install()
