"""The links, paths, commands and make targets in the docs exist."""

import re
from functools import cache
from pathlib import Path

import click
import pytest

from harness.paths import ROOT, make_rules
from polyshare.cli import polyshare
from tools.references import anchor

_PATTERNS = ("*.md", "docs/**/*.md", "examples/*.md", "contracts/*.md", "infra/**/README.md")
_PAGES = sorted(page for pattern in _PATTERNS for page in ROOT.glob(pattern) if ".terraform" not in page.parts)
_FOLDERS = (
    "benchmarks",
    "harness",
    "contracts",
    "docs",
    "examples",
    "functions",
    "infra",
    "requirements",
    "shared",
    "tests",
    "tools",
)
_EXAMPLES = {"model.py", "withdrawals.sh"}  # files that the reader creates
_EXAMPLES |= {"pkg/__main__.py", "pkg/train.py", "pkg/types.py"}
_SHELLS = ("sh", "shell", "bash")
_BLOCK = re.compile(r"^```(\w*)\n(.*?)^```", re.MULTILINE | re.DOTALL)

pytestmark = pytest.mark.parametrize("page", _PAGES, ids=lambda page: str(page.relative_to(ROOT)))


def test_links_and_anchors_exist(page: Path) -> None:
    for path, fragment in re.findall(r"\]\((?!\w+:)([^)#]*)#?([^)]*)\)", _prose(page)):
        target = page.parent / path if path else page
        assert target.exists(), path
        if fragment:
            assert fragment in map(anchor, re.findall(r"^#+ (.*)", _prose(target), re.MULTILINE)), f"{path}#{fragment}"


def test_paths_exist(page: Path) -> None:
    """A path can leave out its first folders. It is checked if it names source code or begins with a top folder."""
    words = {word for code in _code(page) for word in code.split() if re.fullmatch(r"\w[\w./-]*", word)}
    folders = tuple(f"{folder}/" for folder in _FOLDERS)
    paths = {word for word in words if word.startswith(folders) or word.endswith((".py", ".sh", ".sol", ".js"))}
    assert not {path for path in paths - _EXAMPLES if f"/{path.rstrip('/.')}\n" not in _tree()}
    for module in re.findall(r"python -m ((?:polyshare|benchmarks|harness|tests|tools)[\w.]*)", "\n".join(_code(page))):
        assert re.search(rf"/{module.replace('.', '/')}(/__main__)?\.py\n", _tree()), module


def test_commands_and_their_flags_exist(page: Path) -> None:
    for line in re.findall(r"^polyshare ([a-z][^|#…\n]*)", "\n".join(_code(page)), re.MULTILINE):
        command: click.Command | None = polyshare
        words = re.sub(r'"[^"]*"', "", line.partition(" -- ")[0]).split()
        while isinstance(command, click.Group) and words and not words[0].startswith("-"):
            command = command.get_command(click.Context(command), words.pop(0))
        assert command is not None, line
        flags = {flag for one in command.params for flag in (*one.opts, *one.secondary_opts)}
        assert not set(re.findall(r"(?<![^ \[])--?[a-z][\w-]*", " ".join(words))) - flags - {"--help"}, line


def test_make_targets_exist(page: Path) -> None:
    rules = make_rules()
    named = re.findall(r"^make ([a-z][\w-]*)", "\n".join(_code(page)), re.MULTILINE)
    assert not {target for target in named if f"\n{target}:" not in rules}


def _prose(page: Path) -> str:
    return _BLOCK.sub("", page.read_text("utf-8"))


def _code(page: Path) -> list[str]:
    """Shell blocks and code spans, with each command on one line."""
    blocks = [text.replace("\\\n", "") for kind, text in _BLOCK.findall(page.read_text("utf-8")) if kind in _SHELLS]
    return blocks + [span.replace("\n", " ") for span in re.findall(r"`([^`]+)`", _prose(page))]


@cache
def _tree() -> str:
    """The repository's files and folders, one per line."""
    paths = (path for folder in _FOLDERS for path in (ROOT / folder, *(ROOT / folder).rglob("*")))
    return "".join(f"/{path.relative_to(ROOT)}\n" for path in paths if "node_modules" not in path.parts)
