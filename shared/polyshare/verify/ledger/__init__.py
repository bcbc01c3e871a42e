"""The records on the ledger, and the proofs that they are there.

`record` and `moves` encode assets and the moves of aliases. A proof leads from a record through a Merkle `trie` to a
block's header (`headers`), for which validators or a signed log (`notes`) vouch. `rpc`, `read` and `prover` get these
from a node. `artifacts` has the compiled contracts.
"""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.verify.ledger.artifacts import DEFINITIONS, REGISTRY, is_known_contract, load_artifact
    from polyshare.verify.ledger.headers import Header
    from polyshare.verify.ledger.moves import MOVE_KIND, move_address, move_record, move_statement, statement_of
    from polyshare.verify.ledger.notes import (
        WITNESS,
        Checkpoint,
        Note,
        VerifierKey,
        check_checkpoint,
        sign_note,
        signature_line,
        signing_log,
        verifier_key,
    )
    from polyshare.verify.ledger.prover import lineage_codes, newest_header, prove_on_node, validators_of
    from polyshare.verify.ledger.read import (
        asset_state,
        check_contracts,
        check_trust_root,
        has_logs,
        read_registry,
        registry_state,
        selector,
    )
    from polyshare.verify.ledger.record import (
        COMPLETED,
        COUNT,
        FAILED,
        HEAD,
        MOST_ATTESTATIONS,
        REVOCATION,
        Record,
        asset_address,
        clone_code,
        next_head,
        pinned_trust_root,
        read_trust_root,
        result_digest,
        revocation_digest,
        trust_root_document,
    )
    from polyshare.verify.ledger.rpc import NodeRefused, Nodes, Rpc, hexadecimal, octets
else:
    __getattr__, __dir__ = import_on_use(__file__)
