"""The steps of docs/keys.md for a cluster. The functions and SeaweedFS read the files of the Secrets."""

import json
import runpy
import shlex
import shutil
import subprocess
import sys
import time
from contextlib import contextmanager
from dataclasses import replace

import pytest
from botocore.exceptions import ClientError

from harness.documentation.manual import blocks
from harness.machines.machine import s3
from harness.paths import ROOT
from harness.servers.receiver import receiving
from harness.waiting import wait_until
from harness.worlds.http_world import ISSUER, HttpWorld
from polyshare.core import events
from polyshare.core.events import BrokerBus, Event, EventTokens
from polyshare.errors import Invalid, Misconfigured, PolyshareError, Unauthenticated
from polyshare.registry.auth.tokens import AcceptedIssuer, TokenAuthenticator
from polyshare.registry.bootstrap import build, open_store
from polyshare.registry.ports import Bucket
from polyshare.registry.settings import Settings
from polyshare.stack.folder.layout import Layout
from polyshare.stack.seaweedfs import weed
from polyshare.stack.supervision.listening import answers, inner_ports

SCRIPT = "infra/terraform/make_secrets.py"


@pytest.fixture(scope="module")
def script():
    return runpy.run_path(str(ROOT / SCRIPT))


@pytest.fixture
def folder(script, tmp_path):
    script["make"](tmp_path / "secrets", "polyshare", 1337, ISSUER)
    return tmp_path / "secrets"


@pytest.fixture
def rotate(script, folder, monkeypatch):
    """Runs the manual's command for a key, and returns the files that it changed."""

    def contents():
        return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}

    def run(key):
        (line,) = (line for line in blocks("docs/keys.md")[1][1].splitlines() if line.endswith(key))
        monkeypatch.setattr(sys, "argv", shlex.split(line.replace("~/polyshare-secrets", str(folder)))[1:])
        before = contents()
        assert script["main"]() == 0
        script["make"](folder, "polyshare", 1337, ISSUER)  # as before an upgrade; it must not undo anything
        return {name for name, content in contents().items() if content != before.get(name)}

    return run


def test_a_folder_without_secrets_is_refused(script, tmp_path):
    with pytest.raises(Invalid, match="has no secrets"):
        script["rotate"](tmp_path, "issuer")
    assert list(tmp_path.iterdir()) == []


def test_the_issuers_key(script, folder, rotate, tmp_path):
    old = script["token"](folder, "me", ["acme=admin"], 3600)
    assert rotate("issuer") == {"issuer.jwk", "public.auto.tfvars.json"}
    new = script["token"](folder, "me", ["acme=admin"], 3600)
    jwks = tmp_path / "jwks.json"
    jwks.write_text(json.loads((folder / "public.auto.tfvars.json").read_bytes())["issuer"]["jwks"])
    restarted = TokenAuthenticator(AcceptedIssuer(ISSUER, str(jwks)))
    assert restarted.caller(f"Bearer {new}", time.time()).subject == "me"
    with pytest.raises(Unauthenticated, match="not signed by"):
        restarted.caller(f"Bearer {old}", time.time())


def test_functions_that_are_one_round_apart_accept_each_others_events(folder, rotate, tmp_path):
    rounds = [shutil.copy(folder / "polyshare-events/token", tmp_path / "round-0")]
    for number in (1, 2, 3):
        assert rotate("events") <= {"polyshare-events/token", "polyshare-store-server/notification.toml"}
        rounds.append(shutil.copy(folder / "polyshare-events/token", tmp_path / f"round-{number}"))
    with receiving() as broker:
        for file in rounds:
            assert BrokerBus(broker.url, file.read_text).publish([Event(events.JOB_READY, "1")]) == [True]
    http = HttpWorld(tmp_path)

    def accepted(file):
        """The rounds whose signed events, and whose bearer tokens, a function with this file accepts."""
        http.use(settings=replace(http.world.ports.settings, event_token_file=str(file)))
        kind = {"content-type": "application/cloudevents+json"}
        signed = [http.call("run_job", "POST", "/", body, caller=None, headers=kind) for _, body in broker.requests]
        tokens = [sender.read_text().split()[0] for sender in rounds]
        bearing = [http.event("run_job", Event(events.JOB_READY, "1"), token=token) for token in tokens]
        assert [reply.status for reply in signed] == [reply.status for reply in bearing]
        return [number for number, reply in enumerate(signed) if reply.status == 204]

    assert [accepted(file) for file in rounds] == [[0, 1], [0, 1, 2, 3], [0, 1, 2, 3], [2, 3]]
    webhook = (folder / "polyshare-store-server/notification.toml").read_text()
    assert f'bearer_token = "{rounds[3].read_text().strip()}"' in webhook


def test_other_lines_of_a_tokens_file_are_no_tokens_of_their_own():
    assert EventTokens.parse("wrapped\nXg==").accepted == ["wrapped\nXg=="]
    with pytest.raises(Misconfigured, match="no current token"):
        EventTokens.parse("next abc")


@contextmanager
def store_server(layout, ports, folder):
    """SeaweedFS as the Terraform module `storage` runs it."""
    conf = layout.store / "conf"
    for name in ("s3.json", "iam.json"):
        shutil.copy(folder / "polyshare-store-server" / name, conf)
    command = [part for part in weed.command(layout, ports) if part != "-disableHttp"]
    with (layout.log / "store.log").open("a") as log:
        process = subprocess.Popen(
            [*command, "-s3.iam.config=iam.json"], cwd=conf, env=weed.environ(layout), stdout=log, stderr=log
        )
    try:
        wait_until(lambda: answers(f"{weed.endpoint(ports)}/healthz"))
        yield
    finally:
        process.terminate()
        process.wait(60)
        weed.remove_sockets(ports)


def start_function(folder, endpoint):
    unused = dict.fromkeys(("functions_url", "event_token_file", "jwt_issuer", "jwks_file"), "")
    settings = Settings(
        database="sqlite://",
        s3_endpoint=endpoint,
        s3_access_key_file=str(folder / "polyshare-store/access_key"),
        s3_secret_key_file=str(folder / "polyshare-store/secret_key"),
        inbox_role=weed.INBOX_ROLE,
        sts_endpoint=endpoint,
        **unused,
    )
    return build(settings)


def drop(inbox):
    s3(inbox).put_object(Bucket=inbox.bucket, Key="acme/rows.csv", Body=b"1")


def test_the_stores_key(slow, folder, rotate, tmp_path):
    layout = Layout(tmp_path / "store")
    layout.make()
    ports = inner_ports(layout, weed.PORTS)
    with store_server(layout, ports, folder):
        old = start_function(folder, weed.endpoint(ports))
        open_store(old.settings).create_buckets()
        old.store().put(Bucket.BLOBS, "acme/rows", b"rows")
        old_inbox = old.inbox_credentials("acme", None, None, "")
        drop(old_inbox)
    assert {name.partition("/")[2] for name in rotate("store")} == {"access_key", "secret_key", "s3.json", "iam.json"}
    with store_server(layout, ports, folder):
        new = start_function(folder, weed.endpoint(ports))
        assert new.store().get(Bucket.BLOBS, "acme/rows") == b"rows"
        drop(new.inbox_credentials("acme", None, None, ""))
        with pytest.raises(PolyshareError, match="InvalidAccessKeyId"):
            old.store().get(Bucket.BLOBS, "acme/rows")
        with pytest.raises(ClientError):
            drop(old_inbox)
    old.close()
    new.close()
