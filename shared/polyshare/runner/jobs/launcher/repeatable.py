"""Makes a training's Python processes repeatable: it seeds the usual generators, and fixes the order of files.

The launcher copies this module to the training's packages, and each process calls `install` before any code of the
program. So the program's own seeds replace these.
"""

from __future__ import annotations

import hashlib
import itertools
import os
import random
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from types import ModuleType
from typing import Any

SEED = "POLYSHARE_SEED"  # the variable with the training's seed
_SEEDS = 2**31  # every library accepts a smaller number
_listdir = os.listdir
_scandir = os.scandir


def install(claims: str, revision: int, after_import: Callable[..., None]) -> None:
    """Seed this process's random generators, and fix the order in which it lists folders.

    `claims` is a folder that all processes of the training share. `after_import` is the function of `import_hook`.
    """
    _fix_order_of_files()
    generators = _Generators(_own_seed(int(os.environ.get(SEED, "0")), claims))
    seeders = {"numpy.random": generators.seed_numpy, "torch": generators.seed_torch, "tensorflow": generators.seed_tf}

    def seed(module: ModuleType) -> None:
        with suppress(AttributeError):  # a user's own module can have this name
            seeders[module.__name__](module)

    after_import(seeders, seed)
    os.register_at_fork(before=generators.before_fork, after_in_child=generators.after_fork)
    if revision >= 4:
        os.register_at_fork(after_in_child=generators.take_seed_of_child)


def _own_seed(seed: int, claims: str) -> int:
    """Returns this process's seed.

    The first process gets the training's seed. The others, such as workers, get derived seeds, because they must not
    draw the same numbers.
    """
    if _claim(claims, "first"):
        return seed
    command = _digest(repr((sys.orig_argv, os.environ.get("RANK"))))  # workers start in any order
    turn = next(turn for turn in itertools.count() if _claim(claims, f"{command}-{turn}"))
    return _digest(f"{seed} {command} {turn}") % _SEEDS


def _claim(folder: str, name: str) -> bool:
    """Whether this process is the first to use a name."""
    try:
        os.symlink(name, os.path.join(folder, name))
    except FileExistsError:
        return False
    return True


def _digest(text: str | bytes) -> int:
    return int.from_bytes(hashlib.sha256(os.fsencode(text)).digest()[:8])


class _Generators:
    def __init__(self, seed: int) -> None:
        self._seed = seed
        self._entropy = random.Random(f"entropy {seed}")  # noqa: S311 - in place of the system's
        self._for_child = 0
        random.seed(seed)

    def seed_numpy(self, module: ModuleType) -> None:
        module.seed(self._seed)
        # The source of default_rng() and RandomState() without a seed, since numpy 1.17. numpy has no setting for it.
        module.bit_generator.randbits = self._entropy.getrandbits

    def seed_torch(self, module: ModuleType) -> None:
        module.manual_seed(self._seed)

    def seed_tf(self, module: ModuleType) -> None:
        """With TF_DETERMINISTIC_OPS, TensorFlow refuses random operations without a seed."""
        module.random.set_seed(self._seed)

    def before_fork(self) -> None:
        self._for_child = self._entropy.getrandbits(64)

    def after_fork(self) -> None:
        """Seed a forked child repeatably. Python has just seeded `random` from the system, so that children differ."""
        self._entropy.seed(f"entropy {self._for_child}")
        random.seed(self._for_child)

    def take_seed_of_child(self) -> None:
        """Give a forked child its own seed for the libraries that it imports later, as it would get in plain Python."""
        self._seed = self._for_child % _SEEDS


def _fix_order_of_files() -> None:
    """Make `os.listdir` and `os.scandir` order files by the hashes of their names.

    Each file system has its own order. An alphabetical order would change programs that split their data by position.
    """
    for function in (listdir, scandir):
        function.__module__ = "os"  # for pickle
        os.supports_fd.add(function)
        setattr(os, function.__name__, function)


def listdir(path: Any = None) -> list[Any]:
    return sorted(_listdir(path), key=_digest)


def scandir(path: Any = None) -> _Entries:
    with _scandir(path) as entries:
        return _Entries(iter(sorted(entries, key=lambda entry: _digest(entry.name))))


class _Entries:
    """An iterator like that of os.scandir."""

    def __init__(self, entries: Iterator[os.DirEntry[Any]]) -> None:
        self._entries = entries

    def __iter__(self) -> _Entries:
        return self

    def __next__(self) -> os.DirEntry[Any]:
        return next(self._entries)

    def __enter__(self) -> _Entries:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self._entries = iter(())
