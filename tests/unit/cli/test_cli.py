"""Command line: exit codes, --json for every command, no tracebacks, and a fast start."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import click
import pytest

from harness.paths import ROOT
from harness.servers.http_server import QuietHandler, listening
from polyshare.cli import _missing_extra, main, polyshare
from polyshare.cli.find.follow import follow_asset
from polyshare.cli.options import pairs
from polyshare.cli.output import Output
from polyshare.cli.start.invitations import _link_in
from polyshare.client import Client, Profile
from polyshare.core.api import Status
from polyshare.core.transport.connections import Connections


def commands() -> Iterator[tuple[str, click.Command]]:
    context = click.Context(polyshare)
    for name in polyshare.list_commands(context):
        command = polyshare.get_command(context, name)
        assert command is not None, name
        if isinstance(command, click.Group):
            yield from ((f"{name} {inner}", command.commands[inner]) for inner in command.commands)
        else:
            yield name, command


@pytest.fixture(autouse=True)
def isolated_profile(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("POLYSHARE_CONFIG", str(tmp_path / "profile.json"))
    monkeypatch.setenv("POLYSHARE_URL", "http://127.0.0.1:9/{function}")
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))


@pytest.mark.parametrize(("name", "command"), list(commands()), ids=lambda value: str(value)[:30])
def test_every_command_has_json_and_help(name: str, command: click.Command, capsys: pytest.CaptureFixture[str]) -> None:
    assert any("--json" in parameter.opts for parameter in command.params)
    assert command.help
    assert main([*name.split(), "--help"]) == 0
    assert "Usage: polyshare" in capsys.readouterr().out


@pytest.mark.parametrize(
    "arguments",
    [
        ["nothing"],
        ["status"],
        ["status", "a", "b"],
        ["dataset", "add", "/does/not/exist"],
        ["dataset", "add", ".", "--meta", "novalue"],
        ["dataset", "add", ".", "--visibility", "secret"],
        ["model", "add", "--dataset", "d", "--image", "i", "--time", "soon"],
        ["model", "add", "--dataset", "d", "--image", "i", "--param", "a=1", "--param", "a=2"],
        ["translate", "m", "--opset", "99"],
        ["share", "a", "b", "--until", "never"],
        ["share", "a", "b", "--until", "6m"],
        ["list", "--limit", "0"],
    ],
)
def test_usage_errors_exit_with_64(arguments: list[str], capsys: pytest.CaptureFixture[str]) -> None:
    assert main(arguments) == 64
    assert main([*arguments, "--json"]) == 64
    captured = capsys.readouterr()
    assert json.loads(captured.out)["error"]["type"] == "usage"
    assert "Traceback" not in captured.err


def test_unreachable_registry_exits_with_2_and_advice(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(Connections, "pause", lambda self, seconds: None)
    for arguments in (["list"], ["status", "local/x"], ["fetch", "local/x"], ["revoke", "x", "--reason", "y"]):
        assert main(arguments) == 2
        assert "polyshare up" in capsys.readouterr().err
        assert main([*arguments, "--json"]) == 2
        assert json.loads(capsys.readouterr().out)["error"]["type"] == "unavailable"


def test_missing_registry_error_suggests_login(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.delenv("POLYSHARE_URL")
    assert main(["list"]) == 2
    assert "polyshare login" in capsys.readouterr().err


def test_token_of_a_file_with_windows_line_ends_is_accepted_and_never_shown(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(Connections, "pause", lambda self, seconds: None)
    for token, code, said in (("secret\r\n", 2, "polyshare up"), ("sec\nret", 2, "copy it again")):
        monkeypatch.setenv("POLYSHARE_TOKEN", token)
        assert main(["list"]) == code
        error = capsys.readouterr().err
        assert said in error
        assert "ret" not in error.replace("registry", "")


def test_interrupted_following_does_not_advise_to_start_the_job_again(capsys: pytest.CaptureFixture[str]) -> None:
    class Interrupted(Client):
        def status(self, ref: str) -> Status:
            raise KeyboardInterrupt

    with Interrupted(Profile("http://127.0.0.1:9")) as client:
        assert follow_asset(Output(as_json=False), client, "an-id") == 130
    assert "polyshare status an-id --follow" in capsys.readouterr().err


@pytest.mark.parametrize("line", ["{}\n", "'{}' \r\n", "\ufeff{}\r\n", "echo '{}' | polyshare join"])
def test_invitation_is_found_in_the_line_of_every_shell(line: str) -> None:
    link = "https://models.example.org:8443/page/#a-b_c=.0f"
    assert _link_in(line.format(link)) == link


def test_missing_package_is_named_with_its_extra() -> None:
    missing = ModuleNotFoundError("", name="fsspec")
    assert "[files]" in _missing_extra(["dataset", "add", "hf://datasets/a/b"], missing)


@pytest.mark.skipif(sys.platform == "win32", reason="has no pseudo-terminals")
def test_terminal_has_its_cursor_after_an_error() -> None:
    terminal, stderr = os.openpty()
    program = (
        "from polyshare.cli.output import with_json\n"
        "def fail(out): out.progress.begin('hashing', 10**9); 1/0\n"
        "with_json(fail)(as_json=False)"
    )
    subprocess.run(
        [sys.executable, "-c", program], stderr=stderr, env={**os.environ, "TERM": "xterm"}, timeout=60, check=False
    )
    shown = os.read(terminal, 100_000)
    assert shown.rindex(b"\x1b[?25h") > shown.rindex(b"\x1b[?25l")


def test_invalid_datasets_exit_with_1(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "data").mkdir()
    assert main(["dataset", "add", str(tmp_path / "data")]) == 1
    (tmp_path / "data" / "link").symlink_to("/etc/passwd")
    assert main(["dataset", "add", str(tmp_path / "data")]) == 1
    output = capsys.readouterr().err
    assert "no files" in output
    assert "symbolic link" in output


def test_verify_names_missing_files(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "model").write_text("x")
    (tmp_path / "out").write_text("a file")
    assert main(["verify", str(tmp_path / "gone")]) == 1
    assert "gone does not exist" in capsys.readouterr().err
    assert main(["verify", str(tmp_path / "model")]) == 2


def test_metadata_values_are_parsed_as_json_if_valid() -> None:
    given = ("a=1", "b=0.5", "c=true", "d=null", 'e="3"', "f=CC BY 4.0", "g=", "h=x=y", "i=NaN")
    assert pairs(given, "--meta") == {
        "a": 1,
        "b": 0.5,
        "c": True,
        "d": None,
        "e": "3",
        "f": "CC BY 4.0",
        "g": "",
        "h": "x=y",
        "i": "NaN",
    }


@pytest.mark.parametrize("command", [["status", "x"], ["verify", str(ROOT / "examples" / "digits"), "--offline"]])
def test_cli_startup_avoids_heavy_imports(command: list[str]) -> None:
    program = (
        f"import sys; from polyshare.cli import main; main({command})\n"
        "heavy = {'rich', 'opentelemetry', 'urllib3', 'boto3', 'web3', 'sqlalchemy', 'numpy', 'starlette', 'Crypto'}\n"
        "print(sorted(heavy & set(sys.modules)))"
    )
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=60, check=True)
    assert done.stdout.splitlines()[-1] == "[]"


def test_output_has_a_form_in_every_encoding(tmp_path: Path) -> None:
    """An old encoding lacks most characters."""
    command = [sys.executable, "-m", "polyshare.cli", "verify", "Łódź", "--json"]
    environ = {**os.environ, "PYTHONIOENCODING": "cp1252"}
    done = subprocess.run(command, cwd=tmp_path, env=environ, capture_output=True, timeout=60, check=False)
    assert b"Traceback" not in done.stderr
    assert json.loads(done.stdout.decode("cp1252"))["error"]["detail"] == "Łódź does not exist"


def test_link_opens_in_a_browser_that_runs_in_the_terminal(tmp_path: Path) -> None:
    """Python waits until such a browser is closed."""
    browser = tmp_path / "browser.py"
    browser.write_text(
        "import sys, urllib.request\n"
        "try: urllib.request.urlopen(sys.argv[1], timeout=5)\n"
        "except OSError as error: print(error)\n"
    )
    program = "from polyshare.client.auth.browser import open_link; print(open_link('http://127.0.0.1:9/secret'))"
    environ = {**os.environ, "BROWSER": f"{sys.executable} {browser} %s"}
    command = [sys.executable, "-c", program]
    done = subprocess.run(command, env=environ, capture_output=True, text=True, timeout=60, check=True)
    assert "Connection refused" in done.stdout, "the browser follows the link"
    assert done.stdout.endswith("True\n")


def test_inbox_credentials_support_aws_credential_process(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    key = {name: name for name in ("endpoint", "region", "bucket", "prefix", "access_key", "secret_key")}

    class Handler(QuietHandler):
        def do_POST(self) -> None:
            body = json.dumps(key).encode()
            self.send_response(200)
            self.send_header("content-type", "application/json")
            self.send_header("content-length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    with listening(Handler) as url:
        monkeypatch.setenv("POLYSHARE_URL", f"{url}/{{function}}")
        assert main(["inbox", "credentials", "--process"]) == 0
        assert json.loads(capsys.readouterr().out) == {
            "Version": 1,
            "AccessKeyId": "access_key",
            "SecretAccessKey": "secret_key",
        }
        key |= {"session_token": "token", "expires": 1_800_000_000}  # type: ignore[dict-item]
        assert main(["inbox", "credentials", "--process"]) == 0
        given = json.loads(capsys.readouterr().out)
        assert (given["SessionToken"], given["Expiration"]) == ("token", "2027-01-15T08:00:00Z")
        assert main(["inbox", "credentials"]) == 0
        assert "AWS_SESSION_TOKEN" in capsys.readouterr().out
