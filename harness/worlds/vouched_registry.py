"""The server of world_server.py for clients that pin its ledger, for which a real log or validators vouch."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from harness.attackers.validators import HONEST, sealed
from harness.worlds.world_server import WorldServer, serving
from polyshare.client import Profile
from polyshare.core.api import LedgerProof
from polyshare.core.domain.trust_root import Validators
from polyshare.registry.ledger.log import HeaderLog
from polyshare.verify.ledger.headers import Header
from polyshare.verify.ledger.record import trust_root_document


@contextmanager
def vouched_registry(folder: Path, by: str = "log", chain_id: int = 1337) -> Iterator[tuple[WorldServer, Profile]]:
    """`by` is `log` or `validators`. The server's clock starts at the real time."""
    with serving(folder, chain_id) as server:
        server.clock.time = time.time()
        log, prove_state = HeaderLog(folder / "log"), server.ledger.prove
        server.log = log

        def prove(address: bytes, since: int = 0, logged: int = 0, move: bytes | None = None) -> LedgerProof:
            proof = prove_state(address)
            header = Header(proof.block.header)
            if by == "log":
                proof.block.header = log.header_for(header.encoded)
                proof.log = log.prove(proof.block.header, logged, newest_at=header.time)
            else:
                proof.block, proof.log = sealed(header.state_root, HONEST, block=header.number, time=header.time), None
            return proof

        server.ledger.prove = prove  # type: ignore[method-assign]
        finality = log.trust() if by == "log" else Validators(0, frozenset(one.address for one in HONEST))
        root = replace(server.ledger.trust_root(), finality=finality)
        yield server, replace(server.profile(), ledger=trust_root_document(root))
