"""Compiles the library with a probe on each branch. A probe sets one byte, which costs far less than tracing.

All processes of a worker write to one file. They find it by a resource limit that nothing here uses, which they
inherit even if a test replaces their environment.
"""

import ast
import marshal
import py_compile
from pathlib import Path

from harness.paths import ROOT

FOLDER = ROOT / ".make/costs"
MAP_BYTES = 65_536
WORKERS = 100  # the limit's last two digits are the worker's number, or 0 outside of workers
OPEN_MAP = f"""
import builtins, mmap, resource
try:
    with open("{FOLDER}/map-%d" % (resource.getrlimit(resource.RLIMIT_MSGQUEUE)[0] % {WORKERS}), "r+b") as file:
        builtins.__hits__ = memoryview(mmap.mmap(file.fileno(), 0))
except OSError:
    builtins.__hits__ = bytearray({MAP_BYTES})
"""
_HEADER_BYTES = 16  # of a .pyc file (PEP 552)
_PREAMBLE = f"try: __hits__\nexcept NameError: exec({OPEN_MAP!r}, {{}})"


def install():
    """Replace the cached bytecode of each module. Returns the file and the line of each branch."""
    branches = []
    for source in _sources():
        tree = _Prober(source, branches).visit(ast.parse(source.read_bytes()))
        tree.body.insert(_count_leading_statements(tree), ast.parse(_PREAMBLE).body[0])
        code = compile(ast.fix_missing_locations(tree), source, "exec", dont_inherit=True)
        cached = Path(py_compile.compile(source, doraise=True))
        header = cached.read_bytes()[:_HEADER_BYTES]
        cached.write_bytes(header + marshal.dumps(code))
    return branches


def remove():
    for source in _sources():
        py_compile.compile(source)


def _sources():
    found = [*ROOT.glob("shared/polyshare/**/*.py"), *ROOT.glob("functions/**/*.py")]
    return sorted(path for path in found if "node_modules" not in path.parts)


def _count_leading_statements(module):
    """The docstring and the imports from __future__ must stay first."""
    futures = [node for node in module.body if isinstance(node, ast.ImportFrom) and node.module == "__future__"]
    return (ast.get_docstring(module) is not None) + len(futures)


class _Prober(ast.NodeTransformer):
    def __init__(self, source, branches):
        self._file = str(source.relative_to(ROOT))
        self._branches = branches

    def visit(self, node):
        condition = getattr(node, "test", None)
        if isinstance(condition, ast.Name) and condition.id == "TYPE_CHECKING":
            return node
        self.generic_visit(node)
        if isinstance(node, ast.match_case):
            node.body.insert(0, self._probe(node.pattern.lineno))
        elif isinstance(node, ast.If | ast.While | ast.For | ast.AsyncFor) and not isinstance(condition, ast.Constant):
            node.body.insert(0, self._probe(node.lineno))
            node.orelse.insert(0, self._probe(node.lineno))
        return node

    def _probe(self, line):
        statement = ast.parse(f"__hits__[{len(self._branches)}] = 1").body[0]
        self._branches.append((self._file, line))
        return ast.increment_lineno(statement, line - 1)
