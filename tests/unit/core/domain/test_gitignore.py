"""A .gitignore file leaves out the same files as in Git."""

from __future__ import annotations

import os
import random
import re
import subprocess
from pathlib import Path

import pytest

from harness.seed import SEED
from polyshare.core.domain.gitignore import GitIgnore

NAMES = [*"abcA1^!-][\\*#é ", "ab", "ba", "a ", "a\t", "[a", "a.b", "abab"]
PATHS = [*NAMES, *(f"{folder}/{name}" for folder in ("aa", "bb/aa") for name in NAMES)]
RULES = [
    "[^a]",
    "[!a]",
    "[a^]",
    r"\^",
    "[^a]*",
    "[^]]",
    r"[\]]",
    r"[a\-c]",
    "[c-a]",
    "[[:upper:]]",
    "[a",
    "a\\ ",
    "a\t",
]
PIECES = [*"ab^!-][\\*?/ ", "[^", "[!", "[a-c]", "[^a]", "[:digit:]", "aa/", "**/", "/**", "\n", "\n!", "\r\n"]
UNDOCUMENTED = re.compile(r"[^/\n*]\*\*|\*\*\\")  # Git can let a** and **\/ cross folders, unlike its manual


def ignored_by_git(repository: Path, rules: str) -> list[str]:
    (repository / ".gitignore").write_bytes(rules.encode())
    command = ["git", "-c", f"core.excludesFile={os.devnull}", "check-ignore", "--stdin", "-z"]
    paths = "".join(f"./{path}\0" for path in PATHS).encode()
    done = subprocess.run(command, input=paths, cwd=repository, capture_output=True, check=False, timeout=60)
    assert not done.stderr
    return [path.removeprefix("./") for path in done.stdout.decode().split("\0") if path]


def test_rules_ignore_the_same_paths_as_in_git(tmp_path: Path) -> None:
    subprocess.run(["git", "init", "-q", "--template=", tmp_path], check=True, timeout=60)
    chance = random.Random(SEED)
    drawn = ["".join(chance.choices(PIECES, k=chance.randint(1, 6))) for _ in range(300)]
    for rules in RULES + [rules for rules in drawn if not UNDOCUMENTED.search(rules)]:
        assert list(filter(GitIgnore(rules).ignores, PATHS)) == ignored_by_git(tmp_path, rules), rules


def test_nested_files_ignore_the_same_paths_as_in_git(tmp_path: Path) -> None:
    subprocess.run(["git", "init", "-q", "--template=", tmp_path], check=True, timeout=60)
    chance = random.Random(SEED)
    lines = [sign + rule for sign in ("", "!") for rule in ("*", "a", "/a", "a*", "aa/", "/aa", "aa/b", "**/b", "*/")]
    for _ in range(100):
        texts = {folder: "\n".join(chance.choices(lines, k=2)) for folder in ("", "aa", "bb", "bb/aa")}
        for folder, text in texts.items():
            (tmp_path / folder).mkdir(exist_ok=True)
            (tmp_path / folder / ".gitignore").write_text(text)
        rules = GitIgnore(texts[""], nested=texts.__getitem__)
        assert list(filter(rules.ignores, PATHS)) == ignored_by_git(tmp_path, texts[""]), texts


@pytest.mark.parametrize("piece", ["*a", "[", "[[:", "[a-", "\\", " ", "**/"])
def test_long_rules_need_no_backtracking(piece: str) -> None:
    assert not GitIgnore(piece * 20_000 + "b").ignores("a" * 200)
