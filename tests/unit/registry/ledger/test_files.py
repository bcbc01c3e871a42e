"""Ledger files: private keys with strict permissions, and a journal that survives crashes."""

import os
import subprocess
import sys
import threading

import pytest

from polyshare.errors import Misconfigured
from polyshare.registry.ledger.journal import Journal
from polyshare.registry.ledger.keys import load_key, make_key


def test_key_is_created_once_and_readable_only_by_its_owner(tmp_path):
    path = tmp_path / "keys" / "writer.key"
    made = make_key(path)
    assert make_key(path).address == made.address == load_key(path).address
    assert path.stat().st_mode & 0o777 == 0o600
    assert [p.name for p in path.parent.iterdir()] == ["writer.key"]


def test_key_repr_shows_only_the_address(tmp_path):
    path = tmp_path / "writer.key"
    key = make_key(path)
    secret = path.read_text().strip()
    assert repr(key) == f"Key(0x{key.address.hex()})"
    assert secret not in repr(key) + str(key)


def test_key_readable_by_others_is_refused(tmp_path):
    path = tmp_path / "writer.key"
    make_key(path)
    path.chmod(0o640)
    with pytest.raises(Misconfigured, match="chmod 600"):
        load_key(path)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give a file away")
def test_key_mounted_by_a_platform_may_be_world_readable(tmp_path):
    path = tmp_path / "writer.key"
    made = make_key(path)
    path.chmod(0o444)
    os.chown(path, 65534, 65534)
    assert load_key(path).address == made.address


@pytest.mark.parametrize("text", ["", "hello", "00" * 32, "ff" * 32, "11" * 31])
def test_invalid_key_is_refused_without_printing_it(tmp_path, text):
    path = tmp_path / "writer.key"
    path.write_text(text)
    path.chmod(0o600)
    with pytest.raises(Misconfigured, match="is not a ledger key") as caught:
        load_key(path)
    assert not text or text not in str(caught.value)


def test_missing_key_file_is_named(tmp_path):
    with pytest.raises(Misconfigured, match=r"absent\.key"):
        load_key(tmp_path / "absent.key")


def note(journal, nonce, raw):
    with journal.noting(b"s" * 20, nonce, raw):
        pass


def test_journal_returns_entries_in_order_without_duplicates(tmp_path):
    journal = Journal(tmp_path / "journal")
    assert list(journal.read()) == []
    for nonce in range(5):
        note(journal, nonce, b"transaction %d" % nonce)
        note(journal, nonce, b"transaction %d" % nonce)  # sent again: recorded once
    assert [(e.nonce, e.raw) for e in Journal(journal.path).read()] == [(n, b"transaction %d" % n) for n in range(5)]
    first = journal.path.read_bytes().index(b"\n") + 1
    assert [e.nonce for e in journal.read(first)] == [1, 2, 3, 4]


def test_journal_skips_a_torn_line_and_reads_the_next(tmp_path):
    whole = Journal(tmp_path / "whole")
    note(whole, 0, b"zero")
    note(whole, 1, b"one")
    data = whole.path.read_bytes()
    start = data.index(b"\n") + 1
    for end in range(start, len(data)):
        torn = Journal(tmp_path / "torn")
        torn.path.write_bytes(data[:end])
        note(torn, 2, b"two")
        read = [e.nonce for e in torn.read()]
        assert read == ([0, 1, 2] if end == len(data) - 1 else [0, 2])


def test_concurrent_journal_writers_do_not_mix_lines(tmp_path):
    def work(which):
        journal = Journal(tmp_path / "journal")
        for nonce in range(30):
            note(journal, nonce, os.urandom(3000) + bytes([which]))

    threads = [threading.Thread(target=work, args=(i,)) for i in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(list(Journal(tmp_path / "journal").read())) == 120


def test_ledger_readers_do_not_import_ethereum_libraries():
    light = ["verify.checks.asset", "client.sdk.client", "cli.operate.ledger", "stack.embedded.up", "stack.ledger.node"]
    light += [f"verify.ledger.{name}" for name in ("record", "rpc", "artifacts", "read")]
    light += [f"registry.ledger.{name}" for name in ("reasons", "gas", "keys", "writer", "gateway", "kms", "signing")]
    modules = [f"polyshare.{name}" for name in (*light, "registry.operations.registration.anchor")]
    script = f"import sys, {', '.join(modules)}; print([m for m in sys.modules if m.startswith(('web3', 'eth_'))])"
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, timeout=60, check=True)
    assert done.stdout.strip() == "[]"


def test_web3_leaves_the_recursion_limit_alone():
    script = "import sys, polyshare.registry.ledger.contract; assert sys.getrecursionlimit() == 1000"
    subprocess.run([sys.executable, "-c", script], timeout=60, check=True)
