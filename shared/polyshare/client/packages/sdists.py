"""Common pure-Python packages that have no wheel, so the client builds them.

A build runs the package's code on the user's machine, and a requirements file can come from a stranger. So only these
releases are built, and only if their archives have the hashes of those on PyPI.
"""

from __future__ import annotations

import re
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Sdist:
    name: str
    version: str
    sha256: str
    needed_by: tuple[str, ...] = ()  # without the wheel, uv would choose very old versions of these packages

    @property
    def requirement(self) -> str:
        return f"{self.name}=={self.version} --hash=sha256:{self.sha256}"


def mentioned_in(text: str) -> list[Sdist]:
    """The releases that may be needed by the packages in a text, such as a resolution or its error."""
    words = set(re.findall(r"[a-z0-9-]+", text.lower().replace("_", "-")))
    return [sdist for sdist in _KNOWN if words.intersection((sdist.name, *sdist.needed_by))]


_HYDRA = ("hydra-core", "omegaconf")
_KNOWN = (
    Sdist("antlr4-python3-runtime", "4.8", "15793f5d0512a372b4e7d2284058ad32ce7dd27126b105fb0b2245130445db33", _HYDRA),
    Sdist(
        "antlr4-python3-runtime", "4.9.3", "f224469b4168294902bb1efa80a8bf7855f24c99aef99cbefc1bcd3cce77881b", _HYDRA
    ),
    Sdist("docopt", "0.6.2", "49b3a825280bd66b3aa83585ef59c4a8c82f2c8a522dbe754a8bc8d08c85c491"),
    Sdist("rouge-score", "0.1.2", "c7d4da2683e68c9abf0135ef915d63a46643666f848e558a1b9f7ead17ff0f04"),
    Sdist("seqeval", "1.2.2", "f28e97c3ab96d6fcd32b648f6438ff2e09cfba87f05939da9b3970713ec56e6f"),
    Sdist("fvcore", "0.1.5.post20221221", "f2fb0bb90572ae651c11c78e20493ed19b2240550a7e4bbb2d6de87bdd037860"),
    Sdist("iopath", "0.1.10", "3311c16a4d9137223e20f141655759933e1eda24f8bff166af834af3c645ef01"),
)
