"""Users' text stays on its line behind every door of the terminal, and sends the terminal no commands."""

import io
import json
import logging
import random
import re
import unicodedata

import pytest

from harness.seed import SEED
from harness.worlds.served_model import REF
from harness.worlds.world import RunnerTransport
from polyshare.cli import main
from polyshare.cli.output import echo, fields, style, table, warn
from polyshare.client.calls.connection import Connection
from polyshare.client.fetching.copies import CopiedRegistry, Policy
from polyshare.client.serving.copy_store import CopyStore
from polyshare.client.serving.follower import Follower
from polyshare.core.disk.progress import Silent
from polyshare.core.telemetry import logs
from polyshare.errors import Conflict, PolyshareError, Unavailable
from polyshare.runner.jobs.record import RunRecord

BREAKS = ["\n", "\r", "\r\n", "\v", "\f", "\x1c", "\x1e", "\x85", "\u2028", "\u2029"]
COMMANDS = ["\x1b[2K", "\x1b[1A", "\x1bE", "\x9b1A", "\x1b]0;title\x07", "\b\b", "\u202e"]
FILLERS = ["é", " ", "\\", "\\n", "%s", "{0}", "[red]", "'", '"', ":  "]
BEGIN, END = "BEGIN", "END"


def hostile_texts(count):
    """Each text has every break and command, in an order of its own, between two marks."""
    chance = random.Random(SEED)
    pieces = [*BREAKS, *COMMANDS, *FILLERS]
    return [BEGIN + "".join(chance.sample(pieces, len(pieces))) + END for _ in range(count)]


def assert_on_one_line(printed):
    controls = {found for found in printed if unicodedata.category(found) in ("Cc", "Cf", "Zl", "Zp")}
    assert controls <= {"\n"}, printed
    for line in printed.split("\n"):
        assert re.findall(f"{BEGIN}|{END}", line) == [BEGIN, END] * line.count(BEGIN), printed


def assert_shown_on_one_line(printed):
    assert BEGIN in printed
    assert_on_one_line(printed)


@pytest.fixture
def logged():
    """Log through a formatter, into the returned stream."""
    logger, handler = logging.getLogger("polyshare"), logging.StreamHandler(io.StringIO())

    def start(formatter):
        handler.setFormatter(formatter)
        logger.addHandler(handler)
        return handler.stream

    yield start
    logger.removeHandler(handler)


@pytest.fixture
def polyshare(late, capsys, monkeypatch):
    monkeypatch.chdir(late.home)

    def run(*arguments):
        main(arguments)
        return "".join(capsys.readouterr())

    return run


@pytest.mark.parametrize("formatter", [logs.Plain("%(asctime)s %(levelname)s %(message)s"), logs.Json()])
def test_log_lines(logged, formatter):
    stream = logged(formatter)
    for text in hostile_texts(50):
        try:
            raise RuntimeError(text) from ValueError(text)
        except RuntimeError:
            logging.getLogger("polyshare").exception("failed: %s", text, extra={"fields": {"reason": text}})
    assert_shown_on_one_line(stream.getvalue())
    assert sum(not line.startswith(" ") for line in stream.getvalue().splitlines()) == 50


def test_json_log_keeps_the_text_itself(logged):
    stream, (text,) = logged(logs.Json()), hostile_texts(1)
    logging.getLogger("polyshare").warning("%s", text)
    assert json.loads(stream.getvalue())["message"] == text


def test_errors_keep_only_their_own_lines():
    for text in hostile_texts(50):
        for kind in (Conflict, Unavailable):
            message = kind(f"first {text}", f"second {text}", "third").message
            assert_shown_on_one_line(message)
            assert [line.split()[0] for line in message.splitlines()] == ["first", "second", "third"]


def test_tables_fields_and_styles(capsys):
    for text in hostile_texts(50):
        echo(style(text, bold=True))
        warn(text)
        table([text], [[text]])
        fields([(text, text)])
    assert_shown_on_one_line(capsys.readouterr().out)


@pytest.mark.parametrize("reason", hostile_texts(2), ids=range(2))
def test_reason_of_a_revocation(late, polyshare, logged, reason):
    stream = logged(logs.Plain("%(levelname)s %(message)s"))
    registry = CopiedRegistry(Connection(late.profile), Policy(), False, Silent())
    follower = Follower(registry, REF, CopyStore(late.home / "copies", REF), lambda copy: copy)
    follower.follow()
    polyshare("fetch", REF, "-o", "folder")
    late.govern("revoke", "acme/late@1", {"reason": reason})

    follower.check_recall()
    assert_shown_on_one_line(stream.getvalue())
    with pytest.raises(Unavailable) as raised:
        follower.current()
    assert_shown_on_one_line(raised.value.message)
    for command in (f"show {REF}", f"show {REF} --json", "verify folder"):
        assert_shown_on_one_line(polyshare(*command.split()))
    for command in ("audit", f"status {REF}", f"fetch {REF} -o again", "alias set acme/late@1 other"):
        assert_on_one_line(polyshare(*command.split()))


def test_metadata(late, polyshare):
    (text,) = hostile_texts(1)
    late.world.dataset(name="noted", metadata={"note": text, "description": text})
    late.world.settle()
    assert_shown_on_one_line(polyshare("show", "acme/noted"))
    assert_on_one_line(polyshare("list"))


def test_message_of_a_failed_job(late, polyshare):
    (text,) = hostile_texts(1)
    model = late.world.model(late.dataset.id, name="failing")
    late.world.deliver()
    (job,) = late.world.runner.queue.values()
    registry = RunnerTransport(lambda: late.world.ports, late.world.store)
    registry.post(f"{job.id}/start", job.token, {"attempt": job.attempt})
    run = RunRecord(job.id, job.attempt, job.action, "urn:polyshare:runner:fake:1", started=0).statement([], now=1)
    failure = {"attempt": job.attempt, "outcome": "failed", "reason": text, "files": [], "report": [], "run": run}
    assert registry.post(f"{job.id}/complete", job.token, failure)[0] < 300
    assert_shown_on_one_line(polyshare("status", model.id))
    assert_on_one_line(polyshare("show", model.id))


def test_details_of_the_registry_s_errors(late, polyshare, monkeypatch):
    for text in hostile_texts(5):
        problem = json.dumps({"type": "conflict", "detail": text}).encode()
        monkeypatch.setattr(late.server, "_function_answer", lambda request, body, problem=problem: (409, problem))
        assert_shown_on_one_line(polyshare("show", REF))
        with pytest.raises(PolyshareError) as raised:
            late.server.client().status(REF)
        assert_shown_on_one_line(str(raised.value))


def test_arguments_and_names_of_files(polyshare):
    (text,) = hostile_texts(1)
    assert_shown_on_one_line(polyshare("trust", "show", text))
    assert_shown_on_one_line(polyshare("prove", REF, "-o", f"missing/{text}"))


def test_help_of_a_group_keeps_its_lines(polyshare):
    assert "\nCommands:\n" in polyshare("trust")
