"""The command line against a hostile registry: it writes only to the output folder, and cannot control the terminal."""

from __future__ import annotations

import contextlib
import copy
import io
import json
import re
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from harness.attackers.hostile_registry import HostileRegistry, document, hostile_registry
from polyshare.cli import main
from polyshare.core.transport.connections import Connections
from polyshare.errors import Invalid

OURS = re.compile(r"\x1b\[(?:0|1|2|3[1-6])m(?!EVIL)")
STEERING = re.compile(r"[\x00-\x09\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]")
EVIL = (
    "\x1b]52;c;EVIL\x07",  # sets the clipboard
    "\x1b]0;EVIL\x07",  # sets the title
    "\x1b[2J\x1b[H",
    "\x1b[32mEVIL\x1b[0m",
    "\x9b31mEVIL",
    "fine\r\nverified: EVIL\nnext",
    "\u202eLIVE",
    "\ud800",
)
PATHS = (
    "../evil",
    "/tmp/evil",
    "a/../../evil",
    "..",
    ".",
    "a\\..\\evil",
    "CON",
    "x\0y",
    "~/evil",
    "a\n",
    "",
    "é" * 300,
)


class Terminal(io.StringIO):
    def isatty(self) -> bool:
        return True


@pytest.fixture(scope="module")
def registry() -> Iterator[HostileRegistry]:
    with hostile_registry() as running:
        yield running


class Home:
    """A user's home folder with a working folder; all other files must stay unchanged."""

    def __init__(self, root: Path, registry: HostileRegistry) -> None:
        self.root, self.work, self.registry = root, root / "home" / "work", registry
        self.work.mkdir(parents=True)
        profile, unpinned = (root / "home" / name for name in ("profile.json", "unpinned.json"))
        for path, content in ((profile, registry.profile()), (unpinned, {**registry.profile(), "ledger": None})):
            path.write_text(json.dumps(content))
            path.chmod(0o600)
        self.environ = {"HOME": str(root / "home"), "POLYSHARE_CONFIG": str(profile), "XDG_STATE_HOME": str(root / "s")}

    def run(self, *arguments: str) -> tuple[int, str]:
        printed = Terminal()
        if arguments[0] == "fetch":  # the document has a revocation, whose reason is one more hostile text
            arguments += ("--allow-revoked",)
        with pytest.MonkeyPatch.context() as patch, contextlib.chdir(self.work):
            for name, value in self.environ.items():
                patch.setenv(name, value)
            if arguments[0] == "export":  # otherwise it would need a proof, before it shows anything
                patch.setenv("POLYSHARE_CONFIG", str(self.root / "home" / "unpinned.json"))
            with contextlib.redirect_stdout(printed), contextlib.redirect_stderr(printed):
                code = main(arguments)
        text = printed.getvalue()
        assert not STEERING.search(OURS.sub("", text)), text
        assert "Traceback" not in text, text
        return code, text

    def outside(self) -> set[str]:
        """All files except those in subfolders of the working folder."""
        found = {str(path.relative_to(self.root)) for path in self.root.rglob("*")}
        return {path for path in found if not re.match(r"home/work/[a-z0-9][a-z0-9._-]*(/|$)", path)}

    def attack(self, served: dict[str, Any]) -> None:
        self.registry.serve(served)
        before = self.outside()
        for command in ("fetch", "show", "status", "list", "export", "verify"):
            shutil.rmtree(self.work / "fetched", ignore_errors=True)
            if command == "verify":
                (self.work / "fetched").mkdir()
                text = json.dumps(served).encode("utf-8", "surrogatepass")
                (self.work / "fetched" / "polyshare.json").write_bytes(text)
                (self.work / "fetched" / "a.csv").write_bytes(b"other bytes")
            arguments = {"list": [], "verify": ["fetched"], "export": ["acme/digits", "--as", "cyclonedx"]}
            self.run(command, *arguments.get(command, ["acme/digits"]))
        assert self.outside() == before
        for folder in self.work.iterdir():
            shutil.rmtree(folder)


@pytest.fixture
def home(tmp_path: Path, registry: HostileRegistry) -> Home:
    return Home(tmp_path, registry)


def test_valid_document_is_fetched_and_shown(home: Home) -> None:
    home.registry.serve(document())
    code, text = home.run("fetch", "acme/digits")
    assert (code, "fetched" in text) == (0, True)
    assert (home.work / "digits" / "a.csv").is_file()
    assert 'polyshare verify "my data"' in home.run("fetch", "acme/digits", "-o", "my data")[1]
    assert home.run("show", "acme/digits")[0] == 0
    assert home.run("list")[0] == 0
    assert home.run("export", "acme/digits", "--as", "cyclonedx")[0] == 0


def test_registry_cannot_hide_files_of_an_asset(home: Home) -> None:
    served = document()
    served["content"] |= {"total": 1, "proofs": [{"index": 0, "hashes": []}]}
    home.registry.serve(served)
    code, text = home.run("fetch", "acme/digits")
    assert code == 1
    assert "lists only some of the files" in text
    assert list(home.work.iterdir()) == []


@pytest.mark.parametrize("path", [*PATHS, "{home}/evil"])
def test_server_names_and_paths_cannot_escape_the_output_folder(home: Home, path: str) -> None:
    path = path.format(home=home.root)
    for served in (document(name=path) if path else document(), document(path=path)):
        home.attack(served)


@pytest.mark.parametrize("text", EVIL)
def test_remote_text_cannot_control_the_terminal(home: Home, text: str) -> None:
    if text != "\ud800":  # has no canonical JSON, so no document with valid hashes contains it
        home.attack(document(text=text))
    home.registry.answers = {"fetch_asset": {"type": "urn:polyshare:problem:invalid", "detail": text}}
    code, printed = home.run("fetch", "acme/digits")
    assert code == 1
    assert "error" in printed


HOSTILE = st.one_of(
    st.sampled_from([*EVIL, *PATHS, None, True, -1, 2**70, 1e300, float("inf"), [], {}, [[]], {"a": []}]),
    st.text(max_size=20),
)


@pytest.mark.slow
@settings(max_examples=60, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(changes=st.lists(st.tuples(st.integers(0, 10**6), HOSTILE), min_size=1, max_size=3))
def test_mutated_documents_are_handled_safely(home: Home, changes: list[tuple[int, Any]]) -> None:
    served = copy.deepcopy(document())
    for where, value in changes:
        places = list(leaves(served))
        holder, key = places[where % len(places)]
        holder[key] = value
    home.attack(served)


def leaves(value: Any) -> Iterator[tuple[Any, Any]]:
    """The paths of all values in a document."""
    for key, inner in list(value.items() if isinstance(value, dict) else enumerate(value)):
        yield value, key
        if isinstance(inner, dict | list):
            yield from leaves(inner)


def test_https_registry_cannot_redirect_to_http() -> None:
    with pytest.raises(Invalid, match="is not an https URL"):
        Connections(https_only=True).stream("GET", "http://127.0.0.1:9/x", {}).__enter__()
