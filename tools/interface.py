"""Lists the public interface (docs/upgrade.md): `python -P tools/interface.py`, in the checkout of a release.

Each line is `owner: members`. `name!` is a member that callers must pass, and `2=name` the place of an argument.
`async!` marks a function that callers must await.
"""

import ast
import dataclasses
import importlib
import importlib.util
import inspect
import json
import re
import textwrap
from collections import defaultdict
from pathlib import Path

import click

MODULES = ("polyshare", "polyshare.api", "polyshare.errors", "polyshare.client", "polyshare.verify")
# What commands print with --json, apart from the types in MODULES.
PRINTED = {
    "polyshare.hardware.run": {"RunResult", "Node", "OutputPreview"},
    "polyshare.hardware.conform": {"Conformance", "Difference"},
}
# Users get instances of these classes, but never import them. Their modules may move.
RETURNED = {"Answers": "polyshare.inference"}
# These special methods are public, because `with`, `len` and loops call them.
PROTOCOLS = {"__enter__", "__exit__", "__aenter__", "__aexit__", "__len__", "__iter__", "__getitem__"}


def interface(root, earlier=()):
    """Members by owner. Python's names and programs in `earlier` are looked up even if no document has them now."""
    files = [*root.glob("*.md"), *_written_pages(root), *root.glob("examples/**/*.py"), *root.glob("demo/**/*.py")]
    documents = "\n".join(path.read_text() for path in files if path.name != "CHANGELOG.md")
    found = defaultdict(set)
    for part in (_python(documents, dict(earlier)), _commands(), _routes(root), _platform(root), _terraform(root)):
        for owner, members in part:
            found[owner] |= set(members)
    return dict(found)


def _written_pages(root):
    """The manual, without the pages that are generated from the code."""
    return [page for page in root.glob("docs/**/*.md") if not page.read_text().startswith("<!-- Generated")]


def broken(released, today):
    """What a program for the release would miss, or would now have to pass."""
    found = []
    for owner, members in released.items():
        if owner not in today:
            found.append(f"{owner}: gone")
            continue
        gone = {one.rstrip("!") for one in members} - {one.rstrip("!") for one in today[owner]}
        required = {one for one in today[owner] if one.endswith("!")} - members
        found += [f"{owner}: {one}" for one in sorted(gone | required)]
    return found


def parse(text):
    pairs = (line.partition(": ") for line in text.splitlines() if line and not line.startswith("#"))
    return {owner.removesuffix(":"): set(members.split()) for owner, _, members in pairs}


def _python(documents, earlier):
    wanted = defaultdict(set, {name: set(names) for name, names in PRINTED.items()})
    for name, imported in re.findall(r"from (polyshare[\w.]*) import ([\w, ]+)", documents):
        wanted[name] |= {one.split()[0] for one in imported.split(",")}
    for owner in earlier:
        if owner.startswith("import "):
            wanted[owner.removeprefix("import ")] |= earlier[owner]
    for name in MODULES:
        module = importlib.import_module(name)
        source = inspect.getsource(module)
        for part in re.findall(r"^from (\S+) import \*", source, re.M):
            source += inspect.getsource(importlib.import_module(part))
        own = re.findall(r"^(?:class |def |(?=\w+(?::.*)? = ))([A-Za-z]\w+)", source, re.M)
        own += re.findall(r"import (\w+) as \1$", source, re.M)
        wanted[name] |= {*getattr(module, "__all__", ()), *own}
    for name, names in wanted.items():
        module = importlib.import_module(name)
        for one in names:
            if hasattr(module, one) or (hasattr(module, "__path__") and importlib.util.find_spec(f"{name}.{one}")):
                yield f"import {name}", [one]
                yield from _described(f"{name}.{one}", getattr(module, one, None))
    for name, module in RETURNED.items():
        if importlib.util.find_spec(module):
            yield from _described(name, getattr(importlib.import_module(module), name))
    programs = {*re.findall(r"python -m (polyshare[\w.]*\w)", documents), *earlier.get("python -m", ())}
    yield "python -m", filter(importlib.util.find_spec, programs)


def _described(name, value):
    if inspect.isclass(value):
        classes = [one for one in value.__mro__ if one.__module__.startswith("polyshare")]
        members = {member for one in classes for member in (*vars(one), *inspect.get_annotations(one))}
        public = {member for member in members if not member.startswith("_")}
        yield name, public | (members & PROTOCOLS)
        yield name, [attribute for one in classes for attribute in _attributes(one)]
        for member in public if dataclasses.is_dataclass(value) else public | members & {"__init__"}:
            yield from _described(f"{name}.{member}", getattr(value, member, None))
    elif inspect.isfunction(value) or inspect.ismethod(value):
        arguments = [one for one in inspect.signature(value).parameters.values() if one.name != "self"]
        named = [one for one in arguments if one.kind not in (one.VAR_KEYWORD, one.VAR_POSITIONAL)]
        yield f"{name}()", [one.name + "!" * (one.default is one.empty) for one in named]
        yield f"{name}()", [f"{at}={one.name}" for at, one in enumerate(named, 1) if one.kind != one.KEYWORD_ONLY]
        if inspect.iscoroutinefunction(value) or inspect.isasyncgenfunction(value):
            yield f"{name}()", ["async!"]


def _attributes(owner):
    """The public attributes that a class's constructor sets."""
    constructor = vars(owner).get("__init__")
    if not inspect.isfunction(constructor) or dataclasses.is_dataclass(owner):
        return
    for node in ast.walk(ast.parse(textwrap.dedent(inspect.getsource(constructor)))):
        is_assigned = isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store)
        if is_assigned and ast.unparse(node.value) == "self" and not node.attr.startswith("_"):
            yield node.attr


def _commands():
    from polyshare import cli

    yield "exit codes", [f"usage={cli.USAGE}", f"interrupted={cli.INTERRUPTED}"]
    waiting = [("polyshare", cli.polyshare)]
    for name, command in waiting:
        options = [one for one in command.params if isinstance(one, click.Option)]
        arguments = [one for one in command.params if one not in options]
        yield name, [flag + "!" * one.required for one in options for flag in (*one.opts, *one.secondary_opts)]
        yield name, [f"argument{at}" + "!" * one.required for at, one in enumerate(arguments, 1)]
        yield name, [f"{one.opts[0]}={choice}" for one in options for choice in getattr(one.type, "choices", ())]
        if isinstance(command, click.Group):
            waiting += [(f"{name} {one}", command.get_command(None, one)) for one in command.list_commands(None)]
            continue
        for call in ast.walk(ast.parse(textwrap.dedent(inspect.getsource(command.callback)))):
            if (
                isinstance(call, ast.Call)
                and ast.unparse(call.func) == "out.answer"
                and isinstance(call.args[0], ast.Dict)
            ):
                yield f"{name} --json", [key.value for key in call.args[0].keys if isinstance(key, ast.Constant)]


def _routes(root):
    document = json.loads((root / "docs/openapi.json").read_text())

    def resolved(node):
        _, _, section, name = node.get("$ref", "///").split("/")
        return document["components"][section][name] if name else node

    def fields(owner, schema, is_request, above=()):
        schema = resolved(schema)
        if any(schema is one for one in above):
            return
        for inner in (*schema.get("anyOf", ()), *schema.get("oneOf", ()), schema.get("items")):
            if isinstance(inner, dict):
                yield from fields(owner, inner, is_request, (*above, schema))
        for name, inner in schema.get("properties", {}).items():
            yield owner, [name + "!" * (is_request and name in schema.get("required", ()))]
            yield from fields(f"{owner}.{name}", inner, is_request, (*above, schema))

    for path, methods in document["paths"].items():
        for method, route in methods.items():
            owner = f"{method.upper()} {re.sub(r'{[^}]*}', '{}', path)}"
            parameters = [one for one in map(resolved, route.get("parameters", ())) if one["in"] != "path"]
            yield owner, [one["name"] + "!" * one.get("required", False) for one in parameters]
            answers = [("answer", one) for status, one in route["responses"].items() if status.startswith("2")]
            for kind, body in (("request", route.get("requestBody", {})), *answers):
                # Callers need not use further media types, so only the first has required fields.
                for at, content in enumerate(resolved(body).get("content", {}).values()):
                    yield from fields(f"{owner} {kind}", content.get("schema", {}), kind == "request" and not at)
            for content in route.get("x-event-body", {}).get("content", {}).values():
                yield from fields(f"{owner} request", content["schema"], False)


def _platform(root):
    from polyshare.events import ROUTES
    from polyshare.jobs import contract
    from polyshare.settings import Settings

    yield "events", ROUTES
    yield "settings", [one.name + "!" * (one.default is one.default_factory) for one in dataclasses.fields(Settings)]
    yield "training", re.findall(r'"((?:SM|SAGEMAKER)_\w+|{ROOT}/[\w/]+)', inspect.getsource(contract))
    for path in root.glob("shared/polyshare/**/*.py"):
        yield "environment", re.findall(r'"(POLYSHARE_[A-Z_0-9]+)"', path.read_text())
    yield "uv", [path.parent.name for path in root.glob("shared/environments/*/requirements.txt")]


def _terraform(root):
    for path in root.glob("infra/terraform/**/*.tf"):
        if ".terraform" not in path.parts:
            for kind, name, body in re.findall(r'^(variable|output) "(\w+)" {(.*?)^}', path.read_text(), re.M | re.S):
                is_required = kind == "variable" and not re.search(r"^  default +=", body, re.M)
                yield f"{path.parent.relative_to(root)} {kind}s", [name + "!" * is_required]


if __name__ == "__main__":
    for owner, members in sorted(interface(Path.cwd()).items()):
        print(f"{owner}:", *sorted(members))
