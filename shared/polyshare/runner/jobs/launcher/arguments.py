"""Chooses the arguments of a training script from its syntax tree.

SageMaker calls an image with `train`, and a script with `--name value` for each parameter. A script can be written for
either form, and a strict parser refuses the other. So the launcher inspects the script before it starts it.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from difflib import get_close_matches
from pathlib import Path

from . import hydra_overrides

# The file in the output folder to which `notices.warn` appends the launcher's warnings. The runner adds them to the
# model's metadata.
WARNING = ".polyshare-warning"
_SIMILAR = 0.75  # as difflib measures it; alhpa and alpha have 0.8
_OFF = ("", "0", "false", "no", "off")  # values that turn a switch off
_TRUTH = {"True": True, "False": False, "'store_true'": True, "'store_false'": False}
_READS_PARAMETERS = re.compile(r"SM_HP|SM_USER_ARGS|hyperparameters\.json")
_FLAG = re.compile(r"--(\w[\w-]*)?")
_READS_PAIRS = re.compile(r"iter\(sys.argv|argv\[1::2")
_DECLARES = re.compile(r"(.*\.)?(add_argument|add_option|option|DEFINE_\w+)")
_PARSES = re.compile(r".*\.parse_(known_)?args")
_TAKES_COMMAND = re.compile(r".*\.add_subparsers|click\.(argument|group)")
_COMMAND_NAME = re.compile(r"command|cmd|mode$|action|task|phase|stage|^train$")
_NEEDS_ARGUMENT = re.compile(r"argv\[1\]|argv\.pop\(|len\((sys\.)?argv\) (<|!=)|,.* = (sys\.)?argv")
_OPTIONAL_ARGUMENT = re.compile(r"len\((sys\.)?argv\) >|argv\[1\]\)? if ")
_DERIVES_OPTIONS = re.compile(  # from classes, functions or texts
    r"(.*\.)?(HfArgumentParser|TrlParser|Fire|Typer|docopt|getopt|add_arguments|add_argparse_args)|typer\.run|tyro\.cli"
)


def as_sagemaker(parameters: Mapping[str, object]) -> list[str]:
    """All parameters, as `mapping.to_cmd_args` of the SageMaker Training Toolkit writes them."""
    words = []
    for name in sorted(parameters):
        dashes = "--" if len(name) > 1 else "-"
        words += [dashes + name, _text(parameters[name])]
    return words


def choose(
    folders: Sequence[Path],
    program: Path,
    parameters: Mapping[str, object],
    literal: Sequence[str] = (),
    *,
    revision: int = 2,
) -> tuple[list[str], list[str]]:
    """Returns the program's arguments, and the names of the parameters that it seems to ignore.

    `folders` are the source's folders in which imports are searched. The user's `literal` arguments replace `train`.

    `revision` is the version of these rules. Each training records it, so that a repetition gets the same arguments.
    Revision 2, the default, is the first that passed parameters as options. From 3 on, Hydra gets overrides, and only a
    script that relies on `train` gets it. From 4 on, a parameter can name the variable that a switch sets.
    """
    script = _Script([node for tree in _modules(folders, program) for node in ast.walk(tree)])
    if revision >= 3 and script.uses_hydra():
        return hydra_overrides.arguments(parameters, literal), []
    before_command, after_command = list[str](), list[str]()
    undeclared = {}
    for name, value in sorted(parameters.items()):
        option = script.options.get(name) or script.options.get(name.replace("-", "_"))
        if revision >= 4 and value is not None and (switches := script.switches_of(name)):
            option = next((one for one in switches if one.stores == _is_on(value)), None)
            if option is None and all(one.default == _is_on(value) for one in switches):
                continue
            value = value if option is None else True
        if option is None:
            undeclared[name] = value
        elif option.defaults_to_variable(name):
            continue
        elif script.is_global(option):
            before_command += option.words(value)
        else:
            after_command += option.words(value)
    gets_train = script.relies_on_train() if revision >= 3 else script.takes_train()
    command = ["train"] if gets_train and not literal else literal
    follows_image_contract = script.takes_train() and script.reads_parameters
    if script.has_unknown_options and not follows_image_contract:
        after_command += as_sagemaker(undeclared)
        undeclared = {}
    ignored = [] if script.reads_parameters else list(undeclared)
    return [*before_command, *command, *after_command], ignored


def misspelt(folders: Sequence[Path], program: Path, parameters: Mapping[str, object]) -> dict[str, str]:
    """Maps each parameter that the program never mentions to a similar name that it reads but doesn't get."""
    script = _Script([node for tree in _modules(folders, program) for node in ast.walk(tree)])
    if script.has_unknown_options or script.uses_hydra():
        return {}
    given = {name.replace("-", "_") for name in parameters}
    lacking = sorted({name.replace("-", "_") for name in script.wanted_names()} - given)
    unknown = [name for name in parameters if not script.mentions(name)]
    return {name: near[0] for name in unknown if (near := get_close_matches(name.lower(), lacking, 1, _SIMILAR))}


@dataclass(frozen=True)
class _Option:
    """An option that a script declares."""

    flag: str
    call: str  # such as parser.add_argument
    keywords: Mapping[str, str]  # as source text

    @property
    def variable(self) -> str:
        return self.keywords.get("dest", self.flag.lstrip("-")).strip("'").replace("-", "_")

    @property
    def stores(self) -> bool | None:
        """The value that a switch gives its variable; None for other options."""
        if "is_flag" in self.keywords and "/" not in self.flag:  # of click, whose flag negates its default
            return _TRUTH.get(self.keywords.get("flag_value", ""), self.keywords.get("default") != "True")
        action = self.keywords.get("action", "")
        return _TRUTH.get(self.keywords.get("const", "") if action == "'store_const'" else action)

    @property
    def default(self) -> bool:
        """The value of a switch's variable without the flag."""
        return _TRUTH.get(self.keywords.get("default", ""), not self.stores)

    def defaults_to_variable(self, parameter: str) -> bool:
        """Whether the script already takes the option's default from the parameter's environment variable."""
        return f"'SM_HP_{parameter.upper()}'" in self.keywords.get("default", "")

    def words(self, value: object) -> list[str]:
        """The arguments that set this option to a value."""
        if value is None and self.keywords.get("default", "None") == "None":
            return []
        flag, text = self.flag.partition("/")[0], _text(value)
        switch = self._switch_words(is_on=_is_on(value))
        if switch is not None:
            return switch
        if self.keywords.get("nargs", "'?'") != "'?'":
            return [flag, *_items(text)]
        if text.startswith("-") or "DEFINE_" in self.call:
            return [f"{flag}={text}"]
        return [flag, text]

    def _switch_words(self, *, is_on: bool) -> list[str] | None:
        """The arguments that turn this option on or off, or None if it is not a switch."""
        flag, _, opposite = self.flag.partition("/")  # click's --shuffle/--no-shuffle
        action = self.keywords.get("action", "")
        if "BooleanOptionalAction" in action and not opposite:
            opposite = f"--no-{flag[2:]}"
        if opposite:
            return [flag] if is_on else [opposite]
        if "'store_" in action or "is_flag" in self.keywords:
            return [flag] if is_on else []
        if self.keywords.get("type") == "bool" and self.call.endswith("add_argument"):
            return [flag, "True" if is_on else ""]  # bool("False") is true
        return None


class _Script:
    """Describes how a program and its modules use the command line."""

    def __init__(self, nodes: list[ast.AST]) -> None:
        self._nodes = nodes
        self._calls = [(ast.unparse(node.func), node) for node in nodes if isinstance(node, ast.Call)]
        self._called = {name for name, _ in self._calls}
        self._functions = {node.name for node in nodes if isinstance(node, ast.FunctionDef)}
        self._expressions = [ast.unparse(node) for node in nodes if isinstance(node, ast.Compare | ast.Subscript)]
        self._texts = _texts(nodes)
        self.reads_parameters = any(map(_READS_PARAMETERS.search, self._texts))
        self.options: dict[str, _Option] = {}
        self.has_unknown_options = self._calls_any(_DERIVES_OPTIONS)
        self._has_positional = False
        self._positional_takes_train = False
        for name, call in self._calls:
            if _DECLARES.fullmatch(name):
                self._declare(name, call)
        self._has_command = self._has_positional or self._has_subcommands() or self._looks_for_train()
        if not self._has_parser() and self._parses_by_hand():
            self.has_unknown_options = True

    def takes_train(self) -> bool:
        """Whether the script expects the argument `train`, or ignores its arguments."""
        return self._has_command or not self._has_parser()

    def relies_on_train(self) -> bool:
        """Whether the script would fail, or do something else, without the argument `train`."""
        if not self.takes_train():
            return False
        if self._positional_takes_train or self._has_subcommands():
            return True
        statements = (node for node in self._nodes if isinstance(node, ast.Assign | ast.Call | ast.Match | ast.For))
        uses = [text for text in (*self._expressions, *map(ast.unparse, statements)) if "argv" in text]
        if not uses:
            return False
        if self._dispatches_on_train():
            return True
        return any(map(_NEEDS_ARGUMENT.search, uses)) and not any(map(_OPTIONAL_ARGUMENT.search, uses))

    def uses_hydra(self) -> bool:
        """Whether Hydra reads the command line."""
        names = {"hydra.main"}
        for node in self._nodes:
            if isinstance(node, ast.ImportFrom) and node.module == "hydra":
                names.update(alias.asname or alias.name for alias in node.names if alias.name == "main")
            elif isinstance(node, ast.alias) and node.name == "hydra" and node.asname:
                names.add(f"{node.asname}.main")
        return bool(names & self._called)

    def switches_of(self, variable: str) -> list[_Option]:
        """The switches that set a variable, such as --shuffle and --no-shuffle."""
        switches = [option for option in self.options.values() if option.stores is not None]
        return [option for option in switches if option.variable == variable.replace("-", "_")]

    def wanted_names(self) -> list[str]:
        """Returns the names of the script's options.

        If the script reads its parameters itself, the keys that it looks up with `get` or `getenv` are included.
        """
        keys = [
            text for name, call in self._calls if name.endswith((".get", ".getenv")) for text in _texts(call.args[:1])
        ]
        own_keys = [key.removeprefix("SM_HP_").lower() for key in keys] if self.reads_parameters else []
        return [*self.options, *own_keys]

    def mentions(self, parameter: str) -> bool:
        name = parameter.replace("-", "_")
        is_read = self.reads_parameters and bool({parameter, f"SM_HP_{name.upper()}"}.intersection(self._texts))
        return name in self.options or bool(self.switches_of(name)) or is_read

    def is_global(self, option: _Option) -> bool:
        """Whether an option belongs to a parser with subcommands, so that it must precede the command."""
        return option.call.replace(".add_argument", ".add_subparsers") in self._called

    def _calls_any(self, pattern: re.Pattern[str]) -> bool:
        return any(map(pattern.fullmatch, self._called))

    def _has_parser(self) -> bool:
        return bool(self.options) or self.has_unknown_options or self._calls_any(_PARSES)

    def _has_subcommands(self) -> bool:
        if self._calls_any(_TAKES_COMMAND):
            return True
        if any(name.endswith("Fire") and not self._wraps_function(call) for name, call in self._calls):
            return True
        commands = sum(name.endswith(".command") for name, _ in self._calls)  # of Typer or click
        return "train" in self._functions and commands > 1

    def _wraps_function(self, call: ast.Call) -> bool:
        """Whether a call of Fire gets a single function. Fire then makes options, and otherwise subcommands."""
        return bool(call.args) and ast.unparse(call.args[0]) in self._functions

    def _looks_for_train(self) -> bool:
        """Whether the script compares sys.argv with `train` itself."""
        if any("argv" in expression and "'train'" in expression for expression in self._expressions):
            return True
        return "sys.argv[1]" in self._expressions and "train" in self._texts and not self.has_unknown_options

    def _dispatches_on_train(self) -> bool:
        """Whether the script compares a value with `train`, or can look up a function by that name."""
        choices = (node for node in self._nodes if isinstance(node, ast.Compare | ast.MatchValue | ast.Dict))
        if any("'train'" in ast.unparse(node) for node in choices):
            return True
        return "train" in self._functions and bool(self._called & {"globals", "locals", "getattr"})

    def _parses_by_hand(self) -> bool:
        """Whether the script reads options from sys.argv without a library."""
        if not any("argv" in expression for expression in self._expressions):
            return False
        if any(_READS_PAIRS.search(ast.unparse(call)) for _, call in self._calls):
            return True
        return any(map(_FLAG.fullmatch, self._texts)) and not self.reads_parameters

    def _declare(self, name: str, call: ast.Call) -> None:
        """Record the option or the positional argument that a call declares."""
        texts = _texts([*call.args])
        keywords = {str(keyword.arg): ast.unparse(keyword.value) for keyword in call.keywords}
        if "DEFINE_" in name:  # Abseil writes the name without dashes
            flags = [f"--{text}" for text in texts[:1]]
        else:
            flags = [text for text in texts if text.startswith("-")]
        for flag in flags:
            self._add(_Option(flag, name, keywords))
        if flags or not name.endswith("add_argument"):
            return
        if not texts:  # the name is computed
            self.has_unknown_options = True
        elif keywords.get("nargs") not in ("'*'", "argparse.REMAINDER"):
            self._has_positional = True
            self._positional_takes_train |= _takes_train(texts[0], keywords)

    def _add(self, option: _Option) -> None:
        """Make an option known under each name that a parameter can have."""
        word = option.flag.partition("/")[0].lstrip("-")
        self.options[word] = option
        self.options.setdefault(word.replace("-", "_"), option)
        if "dest" in option.keywords and "action" not in option.keywords:
            self.options.setdefault(option.keywords["dest"].strip("'"), option)


def _is_on(value: object) -> bool:
    return _text(value).lower() not in _OFF


def _takes_train(positional: str, keywords: Mapping[str, str]) -> bool:
    """Whether a positional argument of argparse needs a value, or may be a command."""
    if "'train'" in keywords.get("choices", "") or _COMMAND_NAME.search(positional):
        return True
    return keywords.get("nargs") != "'?'"


def _modules(folders: Sequence[Path], program: Path) -> Iterator[ast.AST]:
    """Yields the syntax trees of the program and of the source's modules that it imports.

    If the program runs argparse, a module that does so too counts as another program, and is left out.
    """
    files, program_parses = [program], False
    for file in files:  # the loop appends the imported files
        try:
            tree = ast.parse(file.read_bytes())
        except (SyntaxError, ValueError, RecursionError):
            continue  # Python reports it
        if file == program:
            program_parses = _runs_argparse(tree)
            yield tree
        else:
            tree.body = [node for node in tree.body if not _is_main_block(node)]
            if not (program_parses and _runs_argparse(tree)):
                yield tree
        for imported in _imports_of(tree, file, (program.parent, *folders)):
            if imported not in files:
                files.append(imported)


def _is_main_block(node: ast.stmt) -> bool:
    return isinstance(node, ast.If) and "__main__" in ast.unparse(node.test)


def _runs_argparse(tree: ast.AST) -> bool:
    called = {ast.unparse(node.func).rpartition(".")[2] for node in ast.walk(tree) if isinstance(node, ast.Call)}
    return "ArgumentParser" in called and bool(called & {"parse_args", "parse_known_args"})


def _imports_of(tree: ast.AST, file: Path, search_path: Sequence[Path]) -> Iterator[Path]:
    """The files of the source that a module imports."""
    for node in ast.walk(tree):
        if isinstance(node, ast.Import | ast.ImportFrom):
            level = getattr(node, "level", 0)  # the dots of a relative import
            roots = file.parents[level - 1 : level] if level else search_path
            for root in roots:
                yield from _imported(root, node)


def _imported(root: Path, node: ast.Import | ast.ImportFrom) -> Iterator[Path]:
    for alias in node.names:
        path = root
        for part in f"{getattr(node, 'module', '') or ''}.{alias.name}".strip(".").split("."):
            path /= part
            yield from filter(Path.is_file, (path.with_suffix(".py"), path / "__init__.py"))


def _items(text: str) -> list[str]:
    """The items of a list that is written as a Python literal, or separated by spaces."""
    with suppress(ValueError, SyntaxError):
        if isinstance(items := ast.literal_eval(text), list | tuple):
            return [str(item) for item in items]
    return text.split()


def _texts(nodes: Sequence[ast.AST]) -> list[str]:
    return [node.value for node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str)]


def _text(value: object) -> str:
    return "" if value is None else str(value)
