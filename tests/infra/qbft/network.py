"""A QBFT network of four validators on this machine, with its own folder and free ports.

As a command, it starts a new network and runs another command with the node URLs in POLYSHARE_TEST_QBFT:
`python -m tests.infra.qbft.network pytest tests/ports/test_ledger.py`
"""

from __future__ import annotations

import json
import os
import secrets
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from harness.paths import ROOT
from polyshare.errors import PolyshareError
from polyshare.registry.ledger.keys import Key
from polyshare.verify.ledger.rpc import Rpc

PROGRAM = ROOT / ".make" / "geth-quorum"
NODES = "POLYSHARE_TEST_QBFT"  # URLs, comma separated
VALIDATORS = 4
CHAIN_ID = 1337
GAS_LIMIT = 20_000_000  # a full block must be filled well inside the period, or GoQuorum proposes empty ones
_FORKS = ("homestead", "eip150", "eip155", "eip158", "byzantium", "constantinople", "petersburg", "istanbul")
_FORKS += ("muirGlacier", "berlin")
_PATIENCE = 90.0  # seconds until there are blocks


@dataclass
class Validator:
    """A node: its key, which determines its account, and its ports."""

    folder: Path
    secret: bytes
    rpc_port: int
    peer_port: int
    process: subprocess.Popen[bytes] | None = None
    program: Path = PROGRAM
    gas_limit: int = GAS_LIMIT
    _log: Path = field(init=False)

    def __post_init__(self) -> None:
        self._log = self.folder.with_suffix(".log")

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.rpc_port}"

    @property
    def console(self) -> str:
        """The operator's socket for votes and administration, as on a cluster."""
        return f"unix:{self.folder / 'geth.ipc'}"

    @property
    def address(self) -> bytes:
        return Key(self.secret).address

    @property
    def permissioned(self) -> Path:
        """GoQuorum's file of permitted peers, read at each connection."""
        return self.folder / "permissioned-nodes.json"

    @property
    def enode(self) -> str:
        from eth_keys.datatypes import PrivateKey

        return f"enode://{PrivateKey(self.secret).public_key.to_hex()[2:]}@127.0.0.1:{self.peer_port}?discport=0"

    def prepare(self, genesis: Path, peers: list[str]) -> None:
        (self.folder / "geth").mkdir(parents=True, mode=0o700)
        (self.folder / "geth" / "nodekey").write_text(self.secret.hex())
        (self.folder / "static-nodes.json").write_text(json.dumps(peers))
        self.permissioned.write_text(json.dumps(peers))
        (self.folder / "config.toml").write_text(
            f'[Node.P2P]\nListenAddr = "127.0.0.1:{self.peer_port}"\nNoDiscovery = true\nMaxPeers = 25\n'
        )
        self.begin(genesis)

    def begin(self, genesis: Path) -> None:
        """Create an empty chain in the node's folder. An existing chain only takes the settings."""
        assert self._run("init", str(genesis)).wait(timeout=60) == 0, self._log.read_text()[-800:]

    def start(self, *options: str) -> None:
        self.process = self._run(
            *options,
            *("--config", str(self.folder / "config.toml"), "--networkid", str(CHAIN_ID), "--permissioned"),
            *("--nodiscover", "--nat", "none", "--nousb", "--cache", "128"),
            *("--syncmode", "full", "--gcmode", "archive", "--mine", "--miner.threads", "1", "--miner.gasprice", "0"),
            *("--miner.gaslimit", str(self.gas_limit), "--miner.gastarget", str(self.gas_limit)),
            *("--txpool.globalslots", "50000", "--txpool.accountslots", "50000"),
            *("--http", "--http.addr", "127.0.0.1", "--http.port", str(self.rpc_port)),
            *("--http.api", "eth,net,web3,miner"),
        )

    def stop(self, how: int = signal.SIGTERM) -> None:
        if self.process is not None:
            self.process.send_signal(how)
            try:
                self.process.wait(timeout=30)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait(timeout=10)
            self.process = None

    def kill(self) -> None:
        self.stop(signal.SIGKILL)

    def compact(self) -> None:
        """Compact a stopped node's database. A running node compacts it in the background."""
        assert self._run("db", "compact").wait(timeout=60) == 0, self._log.read_text()[-800:]

    def height(self) -> int:
        with Rpc(self.url) as rpc:
            return rpc.height()

    def _run(self, *arguments: str) -> subprocess.Popen[bytes]:
        environ = {"PATH": os.defpath, "HOME": str(self.folder), "PRIVATE_CONFIG": "ignore"}
        with self._log.open("ab") as log:
            command = [str(self.program), "--datadir", str(self.folder), *arguments]
            return subprocess.Popen(command, env=environ, stdin=subprocess.DEVNULL, stdout=log, stderr=log)


@dataclass
class Network:
    folder: Path
    genesis: Path
    validators: list[Validator]

    @property
    def urls(self) -> str:
        return ",".join(validator.url for validator in self.validators)

    def wait_for_blocks(self, count: int = 1, *, by: Validator | None = None, patience: float = _PATIENCE) -> None:
        """Wait for this many more blocks on a running validator. Raises RuntimeError with the logs' last lines."""
        by = by or next(v for v in self.validators if v.process is not None)
        first, end = None, time.monotonic() + patience
        while True:
            try:
                height = by.height()
                first = height if first is None else first
                if height >= first + count:
                    return
            except PolyshareError:
                pass  # not yet available
            if time.monotonic() > end:
                logs = "\n".join(v._log.read_text(errors="replace")[-800:] for v in self.validators)
                raise RuntimeError(f"no block in {patience:.0f} s:\n{logs}")
            time.sleep(0.1)

    def start_all(self) -> None:
        """Start all validators and wait until each has proposed a block. Before that, a new one does not count for the
        quorum, and a test that stops another would halt the chain."""
        for validator in self.validators:
            if validator.process is None:
                validator.start()
        self.wait_for_blocks()
        with Rpc(self.validators[0].console) as rpc:
            missing = set(rpc.call("istanbul_getValidators"))
            height, end = rpc.height(), time.monotonic() + _PATIENCE
            while missing:
                for number in range(height + 1, (height := max(height, rpc.height())) + 1):
                    missing.discard(rpc.call("eth_getBlockByNumber", hex(number), False)["miner"])
                if time.monotonic() > end:
                    raise RuntimeError(f"no block by {', '.join(sorted(missing))} in {_PATIENCE:.0f} s")
                time.sleep(0.2)

    def another(self) -> Validator:
        """A fifth node that the others accept as a peer, but not yet a validator."""
        rpc_port, peer_port = _free_ports(2)
        made = Validator(self.folder / f"n{len(self.validators)}", secrets.token_bytes(32), rpc_port, peer_port)
        peers = [v.enode for v in (*self.validators, made)]
        made.prepare(self.genesis, peers)
        for validator in self.validators:
            validator.permissioned.write_text(json.dumps(peers))
        self.validators.append(made)
        return made


@contextmanager
def network(period: int = 1, gas_limit: int = GAS_LIMIT, kibibytes: int = 128) -> Iterator[Network]:
    """Four running validators that have produced a block. `period` is in seconds; `kibibytes` limits a transaction."""
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="qbft-", ignore_cleanup_errors=True)))
        ports = _free_ports(2 * VALIDATORS)
        validators = [
            Validator(folder / f"n{i}", secrets.token_bytes(32), ports[2 * i], ports[2 * i + 1], gas_limit=gas_limit)
            for i in range(VALIDATORS)
        ]
        genesis = folder / "genesis.json"
        genesis.write_text(json.dumps(_genesis([v.address for v in validators], period, gas_limit, kibibytes)))
        running = Network(folder, genesis, validators)
        stack.callback(lambda: [validator.kill() for validator in running.validators])
        for validator in validators:
            validator.prepare(genesis, [v.enode for v in validators])
        running.start_all()
        yield running


def _genesis(validators: list[bytes], period: int, gas_limit: int, kibibytes: int) -> dict[str, object]:
    import rlp  # type: ignore[import-untyped]

    extra = rlp.encode([bytes(32), sorted(validators), [], b"", []])  # vanity, validators, vote, round, seals
    qbft = {"policy": 0, "epochlength": 30_000, "requesttimeoutseconds": 2, "ceil2Nby3Block": 0}
    return {
        "config": {
            "chainId": CHAIN_ID,
            **{f"{fork}Block": 0 for fork in _FORKS},
            "isQuorum": True,
            "txnSizeLimit": kibibytes,
            "transitions": [{"block": 0, "miner.gaslimit": gas_limit}],
            "qbft": {**qbft, "blockperiodseconds": period},
        },
        "nonce": "0x0",
        "timestamp": "0x0",
        "difficulty": "0x1",
        "gasLimit": hex(gas_limit),
        # Istanbul's mark: "ctical byzantine fault tolerance" (EIP-650)
        "mixHash": "0x63746963616c2062797a616e74696e65206661756c7420746f6c6572616e6365",
        "coinbase": "0x" + "00" * 20,
        "extraData": "0x" + extra.hex(),
        "alloc": {},
    }


def _free_ports(count: int) -> list[int]:
    with ExitStack() as stack:
        taken = [stack.enter_context(socket.socket()) for _ in range(count)]
        for each in taken:
            each.bind(("127.0.0.1", 0))
        return [int(each.getsockname()[1]) for each in taken]


def main() -> int:
    with network() as running:
        return subprocess.call(sys.argv[1:], env={**os.environ, NODES: running.urls})


if __name__ == "__main__":
    sys.exit(main())
