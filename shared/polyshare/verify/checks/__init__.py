"""The checks of a verification. `asset` lists them in their order, and `report` has their results."""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.verify.checks.accepted_logs import accept_log, with_accepted_log
    from polyshare.verify.checks.attestations import (
        DIFFERENT,
        MATCH,
        MISMATCH,
        SAME_MODEL,
        attestation_digest,
        attestation_statement,
        signed_by,
    )
    from polyshare.verify.checks.delivery import (
        DeliveryReport,
        check_delivered,
        check_recall,
        family_of,
        origin_facts,
        problem_of,
        proven_state,
        revocations_in,
    )
    from polyshare.verify.checks.delivery_files import (
        LARGEST_DELIVERY,
        check_manifest,
        check_same_files,
        decode_delivery,
        documents_of,
        encode_delivery,
        inherited_metadata,
        is_delivery,
        naming_recalls,
        read_delivery,
        why_other_entries,
    )
    from polyshare.verify.checks.disclosure import disclose, verify_disclosure
    from polyshare.verify.checks.freshness import check_freshness, with_freshness
    from polyshare.verify.checks.lineage import proven_name
    from polyshare.verify.checks.local_files import compare_folder, files_below, identify, is_asset_file
    from polyshare.verify.checks.proof import ProvenState, Rewritten, check_block
    from polyshare.verify.checks.report import CheckName, Outcome, minute
    from polyshare.verify.checks.steps import Steps
    from polyshare.verify.checks.versions import outcome_nodes
    from polyshare.verify.earlier.attestations import outcome_of
    from polyshare.verify.earlier.format_1 import migration
else:
    __getattr__, __dir__ = import_on_use(__file__)
