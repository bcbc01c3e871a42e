"""The vector has the compressed code of `f` and `g[1]`, as later versions of Python have marshalled it."""

import base64
import json
import zlib
from types import FunctionType

import pytest

from harness.paths import ROOT
from polyshare.toolkit.pickles.foreign_code import Definition, origin_of, recompiled

VECTOR = json.loads((ROOT / "tests/vectors/foreign-code/functions.json").read_text())


@pytest.mark.parametrize("python", ["3.12", "3.13"])
def test_functions_of_another_python_are_found_in_the_source(tmp_path, python):
    (tmp_path / "net.py").write_text(VECTOR["source"], "utf-8")
    origins = [origin_of(zlib.decompress(base64.b64decode(code))) for code in VECTOR[python]]
    f, g = (FunctionType(recompiled(origin, tmp_path), {}) for origin in origins)
    assert (f([0, 1, 2], 0)[0], g(3 + 4j)) == ([1.5 + 2j], 4)


@pytest.mark.parametrize(("file", "problem"), [("net.py", "no unique function"), ("lost.py", "source lacks lost.py")])
def test_no_function_is_guessed(tmp_path, file, problem):
    (tmp_path / "net.py").write_text("g = [lambda x: x + 1, lambda x: x - 1]")
    with pytest.raises(ValueError, match=problem):
        recompiled(Definition(file, "<lambda>", 1, frozenset()), tmp_path)
