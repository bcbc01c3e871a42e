"""The embedded chain: an anvil process that mines each transaction at once, with state that survives crashes.

Every transaction is written to a journal before it is sent (registry/ledger/journal.py). The state is saved
periodically in a checkpoint, whose name has the length of the journal that it covers. A start loads the newest intact
checkpoint and sends the rest of the journal again, in order. Block numbers and times then differ, so nothing relies on
them.

Only the owner's and the writer's keys can sign: anvil has no accounts of its own. But anvil lets anyone who can connect
rewrite its state, and always opens a TCP port, even to web pages. So it runs in its own network namespace, and is
reached by a Unix socket in a private folder. Where the machine refuses namespaces, the port is at a random address of
127.0.0.0/8: web pages can't guess it, but other users of the machine can find it. So a node that a team shares refuses
to start without namespaces.
"""

from __future__ import annotations

import os
import signal
import subprocess
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from polyshare.core.disk.private_files import sync
from polyshare.core.waiting import polls
from polyshare.errors import Misconfigured, PolyshareError, Unavailable
from polyshare.registry.ledger import SOCKET, Journal, NodeFolder
from polyshare.stack.ledger.anvil import ensure_anvil
from polyshare.verify.ledger import NodeRefused, Rpc, hexadecimal, octets

OPEN_PORT = "POLYSHARE_OPEN_LEDGER_PORT"
CHAIN_ID = 1337
GAS_LIMIT = 60_000_000  # of a block
_KEPT_BLOCKS = 1000  # with receipts, logs and traces: these make a record 2.5 times as large in checkpoints
_KEPT_CHECKPOINTS = 2
_TRIES = 3  # bubblewrap fails if one of the machine's mounts vanishes while it starts, as when a container ends

Spawn = Callable[[Sequence[str], Mapping[str, str]], "subprocess.Popen[bytes]"]


def start(
    folder: NodeFolder,
    *,
    chain_id: int = CHAIN_ID,
    spawn: Spawn | None = None,
    patience: float = 180.0,
    is_shared: bool = False,
) -> subprocess.Popen[bytes]:
    """Start anvil and restore its state; returns once it answers at `folder.url`.

    `spawn` starts a command with an environment in `folder.path` (default: a child process without output).
    Raises Misconfigured if anvil can't run on this machine, or if the port of a node that `is_shared` by a team would
    be open. Raises Unavailable if anvil can't be downloaded or doesn't start.
    """
    folder.home.mkdir(parents=True, exist_ok=True)
    folder.path.chmod(0o700)
    prefix = isolation()
    if is_shared and not prefix and os.environ.get(OPEN_PORT) != "1":
        raise Misconfigured(
            "without namespaces, every user of this machine could rewrite the team's ledger: polyshare doctor shows how"
            f" to allow them. If you trust all its users and programs, set {OPEN_PORT}=1 instead"
        )
    for draft in folder.path.glob(".checkpoint-*"):
        draft.unlink(missing_ok=True)
    candidates: list[tuple[int, Path | None]] = [*folder.checkpoints(), (0, None)]
    for offset, checkpoint in candidates:
        command = [*prefix, *_command(chain_id, checkpoint)]
        process = _launch(folder, command, spawn, chain_id, patience)
        if process is None:
            continue  # a damaged checkpoint: try an older one, with more of the journal
        with Rpc(folder.url, timeout=30) as rpc:
            try:
                restore(rpc, folder.journal, offset)
            except BaseException:
                process.kill()
                process.wait(timeout=10)
                raise
            return process
    raise Unavailable(f"the embedded chain (anvil) does not start in {folder.path}: see its log")


def isolation() -> list[str]:
    """The command prefix for a network namespace of its own; empty if the machine refuses namespaces."""
    from polyshare.runner.sandbox import find_bubblewrap

    bubblewrap = find_bubblewrap()
    if bubblewrap is None:
        return []
    prefix = [str(bubblewrap), "--unshare-net", "--die-with-parent", "--dev-bind", "/", "/", "--"]
    for _ in range(_TRIES):
        with suppress(OSError, subprocess.SubprocessError):
            subprocess.run([*prefix, "true"], capture_output=True, timeout=10, check=True)
            return prefix
    return []


def restore(rpc: Rpc, journal: Journal, offset: int) -> int:
    """Send the transactions after byte `offset` of the journal again, in order; returns how many were missing."""
    sent, nonces = 0, {}
    with journal.locked():
        for entry in journal.read(offset):
            if entry.sender not in nonces:
                nonces[entry.sender] = _nonce(rpc, entry.sender)
            if entry.nonce != nonces[entry.sender]:
                continue  # already mined, or superseded by another with its nonce
            try:
                rpc.call("eth_sendRawTransaction", hexadecimal(entry.raw))
            except NodeRefused:
                continue  # refused the first time too
            nonces[entry.sender] = _wait_for_nonce(rpc, entry.sender, entry.nonce + 1)
            sent += 1
    return sent


def checkpoint(rpc: Rpc, folder: NodeFolder) -> bool:
    """Save the chain's state; False if nothing was sent since the last one. Blocks sending meanwhile."""
    with folder.journal.locked() as descriptor:
        covered = os.fstat(descriptor).st_size
        known = folder.checkpoints()
        if known and known[0][0] == covered:
            return False
        state = octets(rpc.call("anvil_dumpState"))
    draft = folder.path / f".checkpoint-{covered}"
    with draft.open("wb") as file:
        file.write(state)
        file.flush()
        os.fsync(file.fileno())
    draft.rename(folder.path / f"checkpoint-{covered}.json")
    sync(folder.path)
    for _, old in folder.checkpoints()[_KEPT_CHECKPOINTS:]:
        old.unlink(missing_ok=True)
    return True


def stop(process: subprocess.Popen[bytes], folder: NodeFolder) -> None:
    """Save a checkpoint if the node still answers, and stop it."""
    try:
        with Rpc(folder.url, timeout=60) as rpc:
            checkpoint(rpc, folder)
    except PolyshareError:
        pass  # the journal is complete
    process.terminate()
    try:
        process.wait(timeout=10)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait(timeout=10)


def _command(chain_id: int, checkpoint: Path | None) -> list[str]:
    address = "127." + ".".join(str(byte % 254 + 1) for byte in os.urandom(3))
    command = [
        str(ensure_anvil()),
        "--ipc",
        SOCKET,
        "--host",
        address,
        "--port",
        "0",
        "--chain-id",
        str(chain_id),
        "--quiet",
    ]
    command += ["--accounts", "0", "--no-cors", "--disable-default-create2-deployer", "--no-request-size-limit"]
    # The same rules as on GoQuorum: London, and free gas.
    command += ["--hardfork", "london", "--gas-price", "0", "--base-fee", "0", "--gas-limit", str(GAS_LIMIT)]
    # Without these, anvil writes gigabytes to its HOME.
    command += ["--prune-history", "--transaction-block-keeper", str(_KEPT_BLOCKS), "--order", "fifo"]
    return [*command, "--load-state", str(checkpoint)] if checkpoint else command


def _launch(
    folder: NodeFolder, command: Sequence[str], spawn: Spawn | None, chain_id: int, patience: float
) -> subprocess.Popen[bytes] | None:
    """The node's process once it answers. None if it exits at each try, or is silent for `patience` seconds."""
    environ = {**os.environ, "HOME": str(folder.home)}
    for _ in range(_TRIES):
        (folder.path / SOCKET).unlink(missing_ok=True)
        process = spawn(command, environ) if spawn else _spawn(command, environ, folder.path)
        with Rpc(folder.url, timeout=30) as rpc:
            if _answers(rpc, process, chain_id, patience):
                return process
        was_killed_for_silence = process.returncode == -signal.SIGKILL
        if was_killed_for_silence:
            break
    return None


def _spawn(command: Sequence[str], environment: Mapping[str, str], folder: Path) -> subprocess.Popen[bytes]:
    null = subprocess.DEVNULL
    return subprocess.Popen(command, cwd=folder, env=environment, stdin=null, stdout=null, stderr=null)


def _answers(rpc: Rpc, process: subprocess.Popen[bytes], chain_id: int, patience: float) -> bool:
    """Whether the node responds in time; if not, kill it."""
    for _ in polls(patience, pause=0.02):
        if process.poll() is not None:
            break
        with suppress(PolyshareError):
            if int(rpc.call("eth_chainId"), 16) == chain_id and process.poll() is None:
                return True
    process.kill()
    process.wait(timeout=10)
    return False


def _nonce(rpc: Rpc, address: bytes) -> int:
    return int(rpc.call("eth_getTransactionCount", hexadecimal(address), "latest"), 16)


def _wait_for_nonce(rpc: Rpc, address: bytes, wanted: int) -> int:
    for _ in polls(30, pause=0.002):
        if (nonce := _nonce(rpc, address)) >= wanted:
            return nonce
    raise Unavailable("the embedded chain doesn't mine the transactions of its journal: see anvil's log")
