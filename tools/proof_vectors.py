"""`python -m tools.proof_vectors` replaces the embedded chain's vectors in tests/vectors/proofs.

They get new keys each time, so `make generate` leaves them alone. Those of QBFT networks come from
tests/infra/qbft/test_proofs.py.
"""

from __future__ import annotations

import tempfile
import threading
from dataclasses import replace
from pathlib import Path

from harness.proofs.making_vectors import with_history, write_vector
from harness.worlds.ledger_world import chain
from harness.worlds.proven_world import ProvenWorld
from polyshare.registry.ledger.log import Witness
from polyshare.stack.ledger.witness import WitnessSigner, serve_witness


def main() -> None:
    with tempfile.TemporaryDirectory() as name, chain(Path(name) / "chain") as running:
        world = ProvenWorld(Path(name), running.ledger())
        write_vector(
            "log", world, replace(running.trust_root, finality=running.folder.log.trust()), with_history(world)
        )
        signer = WitnessSigner(Path(name) / "witness", "witness.example", [running.folder.log.key])
        server = serve_witness(signer, "127.0.0.1", 0)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        running.folder.log.set_witnesses([Witness(f"http://127.0.0.1:{server.server_port}", signer.key)])
        root = replace(running.trust_root, finality=running.folder.log.trust())
        write_vector("log-with-witness", world, root, [world.proven(world.model)])
        server.shutdown()


if __name__ == "__main__":
    main()
