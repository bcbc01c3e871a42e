"""Chooses the arguments of a training script from its syntax tree.

SageMaker calls an image with `train`, and a script with `--name value` for each parameter. A source can be written for
either, and a strict parser refuses the other form.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

WARNING = ".polyshare-warning"  # a file in the output folder
_DECLARES = re.compile(r"(.*\.)?(add_argument|add_option|option|DEFINE_\w+)")
_PARSES = re.compile(r".*\.parse_(known_)?args")
_TAKES_COMMAND = re.compile(r".*\.add_subparsers|click\.(argument|group)")
_DERIVES_OPTIONS = re.compile(  # from classes, functions or texts
    r"(.*\.)?(HfArgumentParser|TrlParser|Fire|Typer|docopt|getopt|add_arguments|add_argparse_args)|typer\.run|tyro\.cli"
)


def as_sagemaker(parameters: Mapping[str, object]) -> list[str]:
    """All parameters, as `mapping.to_cmd_args` of the SageMaker Training Toolkit writes them."""
    pairs = ((f"--{name}" if name[1:] else f"-{name}", _text(parameters[name])) for name in sorted(parameters))
    return [word for pair in pairs for word in pair]


def choose(code: Path, program: Path, parameters: Mapping[str, object]) -> tuple[list[str], list[str]]:
    """The program's arguments, and the names of the parameters that it seems to ignore."""
    script = _Script([node for tree in _modules(code, program) for node in ast.walk(tree)])
    before, after, others = list[str](), list[str](), {}
    for name, value in sorted(parameters.items()):
        option = script.options.get(name) or script.options.get(name.replace("-", "_"))
        if option is None:
            others[name] = value
        elif f"'SM_HP_{name.upper()}'" not in option.keywords.get("default", ""):
            is_global = option.call.replace(".add_argument", ".add_subparsers") in script.calls
            (before if is_global else after).extend(option.words(value))
    takes_train = script.takes_train()
    if script.is_open and not (takes_train and script.reads_parameters):
        after, others = after + as_sagemaker(others), {}
    return [*before, *["train"] * takes_train, *after], [] if script.reads_parameters else list(others)


@dataclass(frozen=True)
class _Option:
    flag: str
    call: str  # such as parser.add_argument
    keywords: Mapping[str, str]  # as source text

    def words(self, value: object) -> list[str]:
        flag, _, opposite = self.flag.partition("/")  # click's --shuffle/--no-shuffle
        action, text = self.keywords.get("action", ""), _text(value)
        is_on = text.lower() not in ("", "0", "false", "no", "off")
        if value is None and self.keywords.get("default", "None") == "None":
            return []
        if opposite or "BooleanOptionalAction" in action:
            return [flag if is_on else opposite or f"--no-{flag[2:]}"]
        if "'store_" in action or "is_flag" in self.keywords:
            return [flag] if is_on else []
        if self.keywords.get("type") == "bool" and self.call.endswith("add_argument"):
            return [flag, "True" if is_on else ""]  # bool("False") is true
        if self.keywords.get("nargs", "'?'") != "'?'":
            with suppress(ValueError, SyntaxError):
                if isinstance(items := ast.literal_eval(text), list | tuple):
                    return [flag, *map(str, items)]
            return [flag, *text.split()]
        return [f"{flag}={text}"] if text.startswith("-") or "DEFINE_" in self.call else [flag, text]


class _Script:
    """The use of the command line by a program and its modules."""

    def __init__(self, nodes: list[ast.AST]) -> None:
        calls = [(ast.unparse(node.func), node) for node in nodes if isinstance(node, ast.Call)]
        self.calls = {name for name, _ in calls}
        self.options: dict[str, _Option] = {}
        self.is_open = any(map(_DERIVES_OPTIONS.fullmatch, self.calls))  # it has options of unknown names
        self.reads_parameters = any(re.search(r"SM_HP|SM_USER_ARGS|hyperparameters\.json", t) for t in _texts(nodes))
        self._has_command = any(map(_TAKES_COMMAND.fullmatch, self.calls))
        functions = {node.name for node in nodes if isinstance(node, ast.FunctionDef)}
        for name, call in calls:
            if _DECLARES.fullmatch(name):
                self._declare(name, call)
            elif name.endswith("Fire"):
                self._has_command |= not call.args or ast.unparse(call.args[0]) not in functions
        self._has_command |= "train" in functions and sum(name.endswith(".command") for name, _ in calls) > 1
        uses = [ast.unparse(node) for node in nodes if isinstance(node, ast.Compare | ast.Subscript)]
        self._has_command |= any("argv" in use and "'train'" in use for use in uses)
        self._has_command |= "sys.argv[1]" in uses and not self.is_open and "train" in _texts(nodes)
        self._has_parser = bool(self.options) or self.is_open or any(map(_PARSES.fullmatch, self.calls))
        if not self._has_parser and any("argv" in use for use in uses):  # it may parse by hand
            has_flags = any(re.fullmatch(r"--(\w[\w-]*)?", text) for text in _texts(nodes))
            has_pairs = any(re.search(r"iter\(sys.argv|argv\[1::2", ast.unparse(call)) for _, call in calls)
            self._has_parser = self.is_open = has_pairs or (has_flags and not self.reads_parameters)

    def takes_train(self) -> bool:
        return self._has_command or not self._has_parser

    def _declare(self, name: str, call: ast.Call) -> None:
        texts = _texts([*call.args])
        flags = [f"--{text}" for text in texts[:1]] if "DEFINE_" in name else [t for t in texts if t.startswith("-")]
        keywords = {str(keyword.arg): ast.unparse(keyword.value) for keyword in call.keywords}
        if name.endswith("add_argument") and not flags:
            is_list = keywords.get("nargs") in ("'*'", "argparse.REMAINDER")
            self._has_command |= bool(texts) and not is_list
            self.is_open |= not texts
        for flag in flags:
            option = _Option(flag, name, keywords)
            word = flag.partition("/")[0].lstrip("-")
            self.options[word] = option
            self.options.setdefault(word.replace("-", "_"), option)
            if "dest" in keywords and "action" not in keywords:
                self.options.setdefault(keywords["dest"].strip("'"), option)


def _modules(code: Path, program: Path) -> Iterator[ast.AST]:
    """The program and the modules of the source that it imports, without those that are other programs."""
    files, has_parser = [program], False
    for file in files:  # which grows
        try:
            tree = ast.parse(file.read_bytes())
        except (SyntaxError, ValueError, RecursionError):
            continue  # Python reports it
        if file != program:
            tree.body = [n for n in tree.body if not (isinstance(n, ast.If) and "__main__" in ast.unparse(n.test))]
        nodes = list(ast.walk(tree))
        called = {ast.unparse(node.func).rpartition(".")[2] for node in nodes if isinstance(node, ast.Call)}
        parses = "ArgumentParser" in called and bool(called & {"parse_args", "parse_known_args"})
        if not (has_parser and parses):
            yield tree
        has_parser |= parses and file == program
        for node in nodes:
            if isinstance(node, ast.Import | ast.ImportFrom):
                level = getattr(node, "level", 0)
                roots = file.parents[level - 1 : level] if level else (program.parent, code, code / "src")
                files += [found for root in roots for found in _imported(root, node) if found not in files]


def _imported(root: Path, node: ast.Import | ast.ImportFrom) -> Iterator[Path]:
    for alias in node.names:
        path = root
        for part in f"{getattr(node, 'module', '') or ''}.{alias.name}".strip(".").split("."):
            path /= part
            yield from filter(Path.is_file, (path.with_suffix(".py"), path / "__init__.py"))


def _texts(nodes: list[ast.AST]) -> list[str]:
    return [node.value for node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str)]


def _text(value: object) -> str:
    return "" if value is None else str(value)
