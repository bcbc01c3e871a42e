"""On a real registry, a removed person loses all access, and neither a restore nor a move gives anything back."""

import shutil

import pytest
from botocore.exceptions import ClientError
from msgspec.structs import replace

from harness.machines.machine import Machine, s3
from harness.waiting import wait_until
from polyshare import Client
from polyshare.client import Profile
from polyshare.errors import Unauthenticated
from polyshare.stack.seaweedfs.inbox_keys import InboxKeys

pytestmark = pytest.mark.slow


def invited(machine, name, organisation="local"):
    profile = {"POLYSHARE_CONFIG": str(machine.home / f"{name}.json")}
    link = machine.json("invite", name, "--organisation", organisation)["link"]
    machine.polyshare("join", typed=link, environ=profile)
    return Client(Profile.read(profile))


def can_upload(key):
    try:
        s3(key).put_object(Bucket=key.bucket, Key=f"{key.prefix}probe/.a", Body=b"1")
    except ClientError:
        return False
    return True


def is_accepted(machine, token):
    with Client(url=machine.state["url"], token=token) as client:
        try:
            client.list()
        except Unauthenticated:
            return False
    return True


def register(machine, name):
    (machine.home / "a.csv").write_text(f"the rows of {name}")
    return machine.json("dataset", "add", "a.csv", "--name", name)["id"]


def test_only_the_inbox_keys_of_a_leaver_end(stack):
    boss = {"POLYSHARE_CONFIG": str(stack.home / "boss.json")}
    stack.polyshare("login", "--user", "boss", "--organisation", "leavers", "--save", boss["POLYSHARE_CONFIG"])
    created = stack.polyshare("token", "create", "pipeline", "--for-organisation", environ=boss)
    with invited(stack, "leaver", "leavers") as leaver, invited(stack, "stayer", "leavers") as stayer:
        tokens = [leaver.create_token("own").token, leaver.create_token("meter", inbox="meters").token]
        lost, kept = [leaver.inbox_credentials()], [stayer.inbox_credentials()]
    for keys, token in ((lost, tokens[0]), (lost, tokens[1]), (kept, created.stdout.strip())):
        with Client(url=stack.state["url"], token=token) as client:
            keys.append(client.inbox_credentials())
    access_key, secret_key = InboxKeys(stack.layout, lost[0].bucket).issue("leavers")  # as format 8 gave it to all
    lost.append(replace(lost[0], access_key=access_key, secret_key=secret_key))
    stack.polyshare("token", "role", "stayer", "publisher", environ=boss)
    wait_until(lambda: all(map(can_upload, lost + kept)))

    assert "leaver  reader" in stack.polyshare("token", "role", "leaver", "reader", environ=boss).stdout
    wait_until(lambda: not any(map(can_upload, lost)))
    assert all(map(can_upload, kept))
    with invited(stack, "leaver", "leavers") as returned:
        assert can_upload(returned.inbox_credentials())
    assert not can_upload(lost[0])
    logged = stack.polyshare("audit", "--person", "leaver", "--action", "set role", "--since", "1h", environ=boss)
    assert logged.stdout.count("set role") == 2


def test_a_restore_repeats_later_withdrawals_and_a_move_needs_none(tmp_path):
    machine, moved = Machine(tmp_path), Machine(tmp_path, tmp_path / "moved")
    try:
        machine.up()
        assets = {name: register(machine, name) for name in ("erased", "recalled", "narrowed")}
        machine.polyshare("share", "local/narrowed", "partner")
        tokens = {name: machine.json("token", "create", name)["token"] for name in ("kept", "leaked")}
        with invited(machine, "alice") as alice:
            tokens["alice"], inbox_key = alice.profile.token, alice.inbox_credentials()
        machine.polyshare("backup", "night")

        register(machine, "lost")
        machine.polyshare("token", "revoke", "leaked")
        machine.polyshare("token", "role", "alice", "none")
        machine.polyshare("erase", assets["erased"], "--yes", assets["erased"])
        machine.polyshare("revoke", assets["recalled"], "--reason", "poisoned")
        machine.polyshare("unshare", "local/narrowed", "partner")
        machine.polyshare("visibility", "local/narrowed", "private")
        audited = machine.json("audit")["entries"]
        machine.polyshare("backup", "newer")
        assert "stop the registry" in machine.polyshare("backup", "last", "--retire", expect=1).stderr
        assert "still runs" in moved.polyshare("restore", "night", "--later", "data", expect=1).stderr
        machine.discard()
        machine.layout.data.rename(tmp_path / "old")
        (tmp_path / "old/secrets/event_token").write_text("replaced")
        shutil.rmtree(tmp_path / "old/store/volumes")
        check_refusals(machine)

        commands = machine.json("restore", "night", "--later", "newer", "--dry-run")["commands"]
        assert {"polyshare token revoke leaked", "polyshare token role alice none"} < set(commands)
        repeated = machine.json("restore", "night", "--later", "old")["repeated"]
        assert repeated == commands[-4:]
        assert (machine.layout.secrets / "event_token").read_text() == "replaced"
        machine.up()
        check_withdrawn(machine, assets, tokens, audited)
        assert not can_upload(inbox_key)
        machine.polyshare("down")

        machine.polyshare("backup", "last", "--retire")
        assert "was retired" in machine.polyshare("up", "--detach", expect=2).stderr
        moved.polyshare("restore", "last")
        moved.up()
        check_withdrawn(moved, assets, tokens, audited)
        assert "would come back" in moved.polyshare("restore", "last", "--data", "again", expect=1).stderr
    finally:
        machine.discard()
        moved.discard()


def check_refusals(machine):
    def refusal(*arguments):
        return machine.polyshare("restore", *arguments, expect=1).stderr

    (state,) = (machine.home / "night").glob("registry-*")
    for name in ("outdated", "damaged", "foreign"):
        shutil.copytree(state, machine.home / name)
    (machine.home / "damaged/catalogue.sqlite").write_text("damaged")
    (machine.home / "foreign/trust_root.json").write_text('{"registry": "0x00"}')
    assert "would come back" in refusal("night")
    assert "is not newer" in refusal("night", "--later", "night")
    assert "not the later state" in refusal("newer", "--later", "outdated")
    assert "is damaged" in refusal("night", "--later", "damaged")
    assert "another registry" in refusal("night", "--later", "foreign")
    assert "neither a backup nor" in refusal("night", "--later", ".")
    assert not machine.layout.data.exists()


def check_withdrawn(machine, assets, tokens, audited):
    assert [name for name, token in tokens.items() if is_accepted(machine, token)] == ["kept"]
    with machine.client() as client:
        assert client.status(assets["erased"]).erased
        assert client.status(assets["recalled"]).revoked
        access = client.grants(assets["narrowed"])
    assert (access.visibility, access.grants) == ("private", [])
    assert machine.json("audit")["entries"][-len(audited) :] == audited
    assert machine.json("check")["well"]
