"""Deploys the contracts to a new embedded chain: `python -m polyshare.stack.embedded.deploy DATA`.

The process waits for a line on its standard input before it deploys, so that it can import web3 while the chain starts.
Prints the trust root. Runs as a separate process, so that the supervisor does not load these libraries.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path

from polyshare.errors import PolyshareError
from polyshare.registry.ledger import NodeFolder, deploy_contracts, make_key
from polyshare.verify.ledger import Rpc, trust_root_document


def main() -> None:
    if not sys.stdin.readline():
        return
    folder = NodeFolder.of(Path(sys.argv[1]))
    try:
        owner, writer = make_key(folder.owner_key), make_key(folder.writer_key)
        with Rpc(folder.url, timeout=30) as rpc:
            trust_root = deploy_contracts(rpc, owner, [writer.address], journal=folder.journal)
    except PolyshareError as error:
        sys.exit(error.message)
    print(json.dumps(trust_root_document(trust_root)))


if __name__ == "__main__":
    main()
