"""The pages in docs/reference: the Python API, the commands, the settings, the telemetry and the webhooks."""

from __future__ import annotations

import dataclasses
import enum
import inspect
import re
import textwrap
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Any

import click
import msgspec

from harness.paths import ROOT
from polyshare import AsyncClient, Client, Model, cli, errors, verify
from polyshare.cli.examples import examples_of
from polyshare.cli.table import COMMANDS
from polyshare.client import Profile
from polyshare.client.sdk.topics.credentials import Credentials
from polyshare.client.sdk.topics.deliveries import Deliveries
from polyshare.client.sdk.topics.evaluation import Evaluation
from polyshare.client.sdk.topics.governance import Governance
from polyshare.client.sdk.topics.queries import Queries
from polyshare.client.sdk.topics.reading import Reading
from polyshare.client.sdk.topics.registration import Registration
from polyshare.client.sdk.topics.subscriptions import Subscriptions
from polyshare.client.sdk.topics.translation import Translation
from polyshare.core.api import WEBHOOK_EVENTS, AssetDocument, Conformance, LedgerProof, TrustRootDocument, WebhookData
from polyshare.core.telemetry import logs
from polyshare.core.telemetry.metrics import COUNTERS, HISTOGRAMS, SERVER, STATE
from polyshare.core.telemetry.prometheus import prometheus_name
from polyshare.registry.operations.webhooks.delivery import RETRY_SECONDS
from polyshare.registry.operations.webhooks.sender import ATTEMPT_SECONDS
from polyshare.registry.operations.webhooks.subscriptions import MOST_WEBHOOKS, TEST_EVENT
from polyshare.registry.settings import Settings
from polyshare.runner.translation.certificate import Certificate
from polyshare.stack.embedded.choices import CHOICES
from polyshare.verify.checks import asset as verifier
from tools.definitions import Definition

FOLDER = ROOT / "docs" / "reference"
_COMMON = 3  # an option of this many commands is described once
_TOPICS = (Registration, Translation, Evaluation, Queries, Reading, Governance, Deliveries, Credentials, Subscriptions)
# The types whose parts have a schema of their own.
_SPECIFIED_ELSEWHERE = (AssetDocument, Certificate, Conformance, LedgerProof, TrustRootDocument)
# The variables that are not fields of Settings.
VARIABLES = {
    "POLYSHARE_URL": "the registry's address. The profile is ignored if it names another registry",
    "POLYSHARE_TOKEN": "a token to use instead of the profile's",
    "POLYSHARE_ALLOW_HTTP": "with 1, the client sends its token over plain HTTP to another machine; "
    "`login` saves this choice in the profile",
    "POLYSHARE_CACHE_BYTES": "the size of the [cache](../folders.md#the-cache) of models, and of "
    "[requirements and inputs](../long-trainings.md#the-cache); default: 10 GiB, and 100 GiB for inputs",
    "POLYSHARE_SERVE_TOKEN": "the token that callers of [`polyshare serve`](../serving.md#over-http) must send",
    "POLYSHARE_RESTORED_SINCE": "set for the observer of a training whose working folder was restored",
    "POLYSHARE_SANDBOX_ROOT": "set for polyshare's own programs in a job without namespaces",
    "POLYSHARE_SEED, POLYSHARE_CHECKPOINT_DIR": "set for a training's own program or image",
    "POLYSHARE_LINK, POLYSHARE_VERSION, POLYSHARE_CONTRACT": "set for the command of `fetch --watch --exec`",
    "POLYSHARE_CONFIG": "the profile's file; default: `polyshare/profile.json` in `$XDG_CONFIG_HOME` or `~/.config`",
    "POLYSHARE_DATA": "the default of `--data`; else `~/.local/share/polyshare`",
    "POLYSHARE_TRUST_ALL_CODE": "with 1, other people's code runs even on a machine without namespaces",
    "POLYSHARE_OPEN_LEDGER_PORT": "with 1, a team's server starts without namespaces, "
    "although the machine's other users can then rewrite its ledger",
    "POLYSHARE_ENVIRONMENTS": "the folder of installed job environments; default: `environments` in the data folder",
    "POLYSHARE_STORE_PORT": "the port of the embedded store, for a dev container or a tunnel; "
    "the next free one if it is in use; default: random",
    "POLYSHARE_BACKED_UP_FORMAT": "the format of a registry that you have backed up yourself; "
    "its upgrade then saves no copy, and a cluster's upgrade needs it",
    "POLYSHARE_DEBUG": "if set, commands show the traceback of an unexpected error",
    "XDG_CACHE_HOME": "the client keeps its cache of models below it; default: `~/.cache`",
    "XDG_STATE_HOME": "the client keeps unfinished uploads, ledger checkpoints and served models below it; "
    "default: `~/.local/state`",
    "HTTP_PROXY, HTTPS_PROXY, NO_PROXY": "the client's proxy. "
    "Requests to this machine use it only if the proxy is on this machine too, "
    "and `NO_PROXY` is set but empty",
    "npm_config_registry": "the npm mirror for [downloads](../operate.md#downloads); default: as in `~/.npmrc`",
}
# The occasion of each of WEBHOOK_EVENTS.
_OCCASIONS = {
    "dataset": "a version of a dataset is on the ledger",
    "imported": "an imported model is on the ledger",
    "trained": "the result of a training is on the ledger",
    "translated": "the result of a translation is on the ledger",
    "evaluated": "the scores of an evaluation are on the ledger",
    "failed": "a job failed or was cancelled, or the inbox refused an upload",
    "alias": "an alias was set or removed",
    "retrained": "a round of a retraining rule has ended, with any outcome; only for members of the organisation",
    "revoked": "an asset was revoked; each of its translations gets an event too",
}


def pages() -> dict[str, str]:
    """The text of each file in FOLDER."""
    note = "<!-- Generated from the code by `make generate`. Don't edit this file. -->"
    parts = {
        "python.md": _python(),
        "commands.md": _commands(),
        "settings.md": _settings(),
        "telemetry.md": _telemetry(),
        "webhook-events.md": _webhooks(),
    }
    return {name: "\n\n".join(filter(None, [note, *blocks])) + "\n" for name, blocks in parts.items()}


def functions(owner: Any) -> list[Definition]:
    """The public functions that a class or module defines. Those of Client are in its topics."""
    if owner is Client:
        return [method for topic in _TOPICS for method in functions(topic)]
    public = (one for name, one in vars(owner).items() if inspect.isfunction(one) and not name.startswith("_"))
    return [Definition.of(one) for one in public if inspect.getmodule(one) is inspect.getmodule(owner)]


def common_arguments() -> dict[str, str]:
    """The descriptions that the methods of Client share. They are in the docstring of the class."""
    return Definition.of(Client).described


def topics() -> list[tuple[str, str, list[Definition]]]:
    """The title, text and methods of each topic of Client."""
    return [(topic.__name__, Definition.of(topic).text, functions(topic)) for topic in _TOPICS]


def _python() -> Iterator[str]:
    yield "# Python API"
    yield _table(
        ("topic", "methods of `Client`"),
        ((title, ", ".join(_link(one.node.name) for one in methods)) for title, _, methods in topics()),
    )
    yield "See also " + ", ".join(map(_link, ("Model", "AsyncClient", "polyshare.verify", "Errors", "Types"))) + "."
    yield "## Client"
    constructor = Definition.of(Client.__init__)
    yield _code(f"polyshare.Client({constructor.signature})")
    yield " ".join(constructor.text.split()) + " `close()`, or the end of a `with` block, closes the connections."
    yield (
        "The constructor raises `Misconfigured` if no registry is configured. Every request can raise `Invalid`, "
        "`Unauthenticated`, `Forbidden`, `TooLarge` or `Unavailable`. A reference to an asset can raise `NotFound` "
        "or `Erased`. Topics and methods name their other [errors](#errors)."
    )
    yield "### Common arguments"
    yield "A method's own table leaves out these arguments, unless they mean something else there."
    kinds = {
        name: kind
        for method in reversed(functions(Client))
        for name, kind in method.arguments.items()
        if name not in method.described
    }
    yield _arguments({name: kinds[name] for name in sorted(kinds)}, common_arguments())
    for title, text, methods in topics():
        yield f"## {title}"
        yield text
        for method in methods:
            yield from _function(method, method.node.name)
    yield "## Model"
    yield Definition.of(Model).text
    yield from _function(Definition.of(Model.predict), "Model.predict")
    yield "## AsyncClient"
    public = [name for name, _ in inspect.getmembers(Client, inspect.isfunction) if not name.startswith("_")]
    absent = " and ".join(f"`{name}`" for name in public if not hasattr(AsyncClient, name))
    yield (
        f"`polyshare.AsyncClient` has the constructor and the methods of `Client`, except {absent}. Each call runs in "
        "its own thread, and cancelling it interrupts its requests. `records` reads all pages before it returns."
    )
    yield _code(
        'await client.fetch("acme/digits", "digits")\n'
        'async for status in client.follow("acme/forest"):\n    print(status.state)'
    )
    yield "## polyshare.verify"
    yield "These functions need no registry. [verify.md](../verify.md) explains the report."
    for function in functions(verifier):
        yield from _function(function, f"verify.{function.node.name}")
    yield from _errors()
    yield from _types()


def _function(function: Definition, title: str) -> Iterator[str]:
    yield f"### {title}"
    yield _code(textwrap.fill(f"{function.node.name}({function.signature})", 100, subsequent_indent="    "))
    yield function.text
    repeated = Definition.of(Client.add_model).arguments if title == "trial" else {}
    own = {name: kind for name, kind in function.arguments.items() if name not in repeated}
    yield _arguments(own, function.described)
    result = f"`{function.spell(function.node.returns)}`"
    record = next(filter(_is_record, function.classes(function.node.returns)), None)
    yield f"Returns {_link(_title(record), result) if record else result}."


def _arguments(kinds: dict[str, str], described: dict[str, str]) -> str:
    rows = ((f"`{name}`", f"`{kind}`", described[name]) for name, kind in kinds.items() if name in described)
    return _table(("argument", "type", "meaning"), rows)


def _errors() -> Iterator[str]:
    yield "## Errors"
    yield "Import them from `polyshare.errors`. Each has a `message`. Its `slug` names it in HTTP answers and `--json`."
    kinds = (one for one in vars(errors).values() if isinstance(one, type) and issubclass(one, errors.PolyshareError))
    yield _table(
        ("error", "`slug`", "HTTP `status`", "meaning"),
        ((f"`{one.__name__}`", one.slug, str(one.status), Definition.of(one).text) for one in kinds),
    )


def _types() -> Iterator[str]:
    yield "## Types"
    yield (
        "Times are Unix seconds, and sizes are bytes. The parts of documents and proofs are in "
        "[proof.schema.json](../proof.schema.json), those of certificates in [their schema](certificate.md#the-file), "
        "and the other types of `api` in the [OpenAPI document](../openapi.json)."
    )
    waiting: list[type] = [Profile, verify.LocalFiles]
    waiting += [
        kind for owner in (Client, verifier) for one in functions(owner) for kind in one.classes(one.node.returns)
    ]
    found: dict[type, list[str]] = {}
    while waiting:
        if (kind := waiting.pop()) in found or not _is_record(kind):
            continue
        found[kind] = [f"{one.name} = {one.value!r}" for one in kind] if issubclass(kind, enum.Enum) else []
        for base in map(Definition.of, filter(_is_record, reversed(kind.__mro__))):
            for field in base.fields():
                found[kind].append(f"{field.name}: {base.spell(field.type)}  # {field.comment}".removesuffix("  # "))
                waiting += [] if kind in _SPECIFIED_ELSEWHERE else base.classes(field.type)
    for kind in sorted(found, key=_title):
        yield f"### {_title(kind)}"
        yield Definition.of(kind).text
        yield _code("\n".join(found[kind]))


def _is_record(kind: type) -> bool:
    has_fields = dataclasses.is_dataclass(kind) or issubclass(kind, (msgspec.Struct, enum.Enum))
    return has_fields and kind.__module__.startswith("polyshare.")


def _title(kind: type) -> str:
    return f"api.{kind.__name__}" if kind.__module__.startswith("polyshare.core.api") else f"class {kind.__name__}"


def _commands() -> Iterator[str]:
    yield "# Commands"
    yield _table(("topic", "commands"), ((topic, ", ".join(map(_link, of))) for topic, of in COMMANDS.items()))
    yield "Every command has `--help`, and `--json` to print JSON. REF [names an asset](../use.md#naming-assets)."
    yield re.sub(r'(eval ".*")', r"`\1`", cli.polyshare.epilog or "")
    commands = dict(_subcommands(cli.polyshare, ()))
    uses = Counter(option for command in commands.values() for option in _options(command))
    meanings = dict(option for option, count in reversed(uses.most_common()) if count >= _COMMON)  # one for each flag
    common = sorted(meanings.items())
    yield "## Common options"
    yield _option_table(common)
    for path, command in commands.items():
        title = " ".join(path)
        yield f"{'#' * (1 + len(path))} {title}"
        text = _escape(inspect.cleandoc(command.help or "").replace("\b\n", ""))
        if isinstance(command, click.Group):
            yield text
            continue
        if arguments := command.collect_usage_pieces(click.Context(command))[1:]:  # the first is [OPTIONS]
            yield f"`polyshare {title} {' '.join(arguments)}`"
        yield text
        # An example without options would only repeat the usage.
        if examples := [example for example in examples_of(title) if " -" in example]:
            yield _code("\n".join(examples))
        yield _option_table([option for option in _options(command) if option not in common])
        if shared := [f"`{option[0].split()[0]}`" for option in _options(command) if option in common]:
            yield f"[Common options](#common-options): {', '.join(shared)}"


def _subcommands(group: click.Group, path: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], click.Command]]:
    for name in group.list_commands(click.Context(group)):
        command = group.get_command(click.Context(group), name)
        assert command is not None
        yield (*path, name), command
        if isinstance(command, click.Group):
            yield from _subcommands(command, (*path, name))


def _options(command: click.Command) -> list[tuple[str, str]]:
    """The flags and the meaning of each option."""
    options = (one for one in command.params if isinstance(one, click.Option) and "--json" not in one.opts)
    return list(filter(None, (one.get_help_record(click.Context(command)) for one in options)))


def _option_table(options: list[tuple[str, str]]) -> str:
    return _table(("option", "meaning"), ((f"`{flags}`", _escape(meaning)) for flags, meaning in options))


def _settings() -> Iterator[str]:
    yield "# Settings"
    yield "## Client and command line"
    yield _table(("variable", "meaning"), ((f"`{name}`", text) for name, text in VARIABLES.items()))
    yield "## Functions"
    yield (
        "A function reads these variables when it starts. Mappings are JSON. Secrets are files, and settings contain "
        "their paths. If `POLYSHARE_SETTINGS` names a JSON file, the function reads that instead. There, and in "
        "Terraform's `settings`, names are in lower case and have no prefix."
    )
    yield "`polyshare up` requires no setting, and passes on only those marked in the column `up`."
    defaults = {one.name: _default(one) for one in dataclasses.fields(Settings)}
    yield _table(
        ("variable", "default", "`up`", "meaning"),
        (
            (f"`POLYSHARE_{one.name.upper()}`", defaults[one.name], "✓" * (one.name in CHOICES), _escape(one.comment))
            for one in Definition.of(Settings).fields()
            if one.name in defaults
        ),
    )
    yield (
        "[operate.md](../operate.md#images) explains `FUNCTION_TARGET` and `PORT`, and [telemetry.md](telemetry.md) "
        "OpenTelemetry's variables."
    )
    yield (
        "The workflow templates set `POLYSHARE_JOB`, `POLYSHARE_CLUSTER`, `POLYSHARE_WORKFLOW`, "
        "`POLYSHARE_WORKFLOW_UID` and `POLYSHARE_NODE` for the steps of a job. Don't set them yourself."
    )


def _telemetry() -> Iterator[str]:
    yield "# Logs, metrics and traces"
    yield "## Logs"
    yield (
        "A function and `polyshare serve` write one JSON object per line to standard output, or plain text on a "
        "terminal. A line has the following fields where they apply. A function logs each request, except probes and "
        "followers' waits without news. [One machine](../operate.md#logs) logs only warnings and errors."
    )
    yield _table(("field", "meaning"), ((f"`{name}`", meaning) for name, meaning in logs.FIELDS.items()))
    yield "## The state of the registry"
    yield (
        "The function `sweep` reads these values for each [scrape](../monitoring.md) of its path `/metrics`. "
        "While the database doesn't answer, the scrape fails, or lacks the values that come from it."
    )
    yield _table(
        ("Prometheus", "OpenTelemetry", "meaning"),
        ((f"`{prometheus_name(name)}`", f"`{name}`", metric.description) for name, metric in STATE.items()),
    )
    yield "## The model server"
    yield "`polyshare serve` reports these values at its path [`/metrics`](model-server.md#logs-and-metrics)."
    yield _table(
        ("Prometheus", "kind", "meaning"),
        ((f"`{prometheus_name(name)}`", metric.kind, metric.description) for name, metric in SERVER.items()),
    )
    yield "## OpenTelemetry"
    yield (
        "To export traces and metrics over OTLP/HTTP, install the [extra](../install.md#extras) `telemetry`, and set "
        "`OTEL_EXPORTER_OTLP_ENDPOINT=http://collector:4318`. The images contain that extra. The other standard "
        "variables of OpenTelemetry work too. Each sweep exports the state as gauges, and each process adds these "
        "metrics of its own work:"
    )
    kinds = {"histogram": HISTOGRAMS, "counter": COUNTERS}
    yield _table(
        ("metric", "kind", "unit", "meaning"),
        (
            (f"`{name}`", kind, f"`{metric.unit}`", metric.description)
            for kind, metrics in kinds.items()
            for name, metric in metrics.items()
        ),
    )
    yield (
        "A request continues the trace of its `traceparent` header, or starts a new trace. Each write to the ledger "
        "has a span, such as `ledger register`, which lasts until the record is final."
    )


def _webhooks() -> Iterator[str]:
    yield "# Webhook events"
    yield f"[The guide](../webhooks.md) shows how to add a webhook. An organisation can have {MOST_WEBHOOKS} webhooks."
    yield "## Types"
    yield _table(
        ("`--on`", "`type`", "sent when"),
        ((f"`{name}`", f"`{kind}`", _OCCASIONS[name]) for name, kind in WEBHOOK_EVENTS.items()),
    )
    yield f"`polyshare webhook test` sends the type `{TEST_EVENT}`, whose `data` contain only the id `webhook`."
    yield "## Body"
    yield (
        "The body is a CloudEvent 1.0 in structured mode. Its `subject` is the asset's UUID, and its `data` describe "
        "the asset at the time of sending. A field that doesn't apply is null."
    )
    data = Definition.of(WebhookData)
    yield _table(
        ("field", "type", "meaning"),
        ((f"`{one.name}`", f"`{data.spell(one.type)}`", one.comment) for one in data.fields()),
    )
    yield "## Retries"
    hours = sum(RETRY_SECONDS) // 3600
    yield (
        f"An attempt fails without a 2xx status within {ATTEMPT_SECONDS:g} seconds. The registry then retries up to "
        f"{len(RETRY_SECONDS)} times, first within {RETRY_SECONDS[0]} seconds, and for up to about {hours} hours. "
        "A successful `webhook test` sends the pending events at once."
    )


def _default(field: dataclasses.Field[Any]) -> str:
    value = field.default if field.default_factory is dataclasses.MISSING else field.default_factory()
    return "required" if value is dataclasses.MISSING else "" if value == "" else f"`{value}`"


def _table(head: tuple[str, ...], rows: Iterable[tuple[str, ...]]) -> str:
    """A Markdown table; empty if there are no rows."""
    body = [[" ".join(cell.split()).replace("|", r"\|") for cell in row] for row in rows]
    return "\n".join(f"| {' | '.join(row)} |" for row in (head, ["---"] * len(head), *body)) if body else ""


def _code(text: str) -> str:
    return f"```\n{text}\n```"


def _escape(text: str) -> str:
    """Plain text as Markdown. Code spans stay as they are."""
    return re.sub(r"(`[^`]*`)|[*<]", lambda found: found[1] or "\\" + found[0], text)


def _link(heading: str, text: str = "") -> str:
    return f"[{text or heading}](#{anchor(heading)})"


def anchor(heading: str) -> str:
    """The anchor that GitHub gives a heading."""
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
