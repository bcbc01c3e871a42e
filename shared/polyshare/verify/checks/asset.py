"""Verification: identify a file or folder and check what is claimed of it, without trusting whoever sent it.

Verification trusts the bytes on disk and the trust root. The document beside the files (polyshare.json) is untrusted:
every value in it is checked.

 1. files      each file that the document lists is there and has its digest, and there are no others
 2. content    the listed files belong to the content root
 3. document   the document's fields match its sealed metadata
 4. record     the record commits to the metadata and to the content
               (for a job's output, to the job's request; the result then commits to the content)
 5. contract   the document's address is the record's CREATE2 address under the pinned registry and definition
 6. block      those whom the trust root names vouch for a block header of the ledger (proof.py)
 7. ledger     the code at that address is the record's clone, byte for byte
 8. result     the result slot holds the digest of the document's result
 9. revocation the revocation slot is empty; for a translation, also that of its model
10. lineage    each link in the record is the address of an ancestor's record, which is on the ledger and not revoked
11. since      whether there is a newer version (versions.py), who got the same result (attestations.py), and
               whether the alias by which the asset was fetched still points to it (aliases.py)
12. origin     for an asset that was imported from a delivery, the same steps on its origin's ledger (delivery.py)

Steps 7 to 11 read the ledger's state from a proof, which leads to the state root in the block header. The proof is in
the document. A registry or a node can supply a newer one, which shows whether the asset was revoked since.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from polyshare.core.api import AssetDocument, LedgerProof
from polyshare.core.disk.progress import Progress, Silent
from polyshare.core.domain.delivery import ORIGIN_CONTRACT
from polyshare.core.domain.metadata import Metadata
from polyshare.core.domain.trust_root import TrustRoot, Validators
from polyshare.errors import Invalid, Mismatch, PolyshareError
from polyshare.toolkit import pickled
from polyshare.verify.checks.delivery_files import is_delivery
from polyshare.verify.checks.freshness import with_freshness
from polyshare.verify.checks.local_files import LocalFiles as LocalFiles
from polyshare.verify.checks.local_files import identify, requiring_all_files
from polyshare.verify.checks.lookup import DocumentSource, ProfileLike
from polyshare.verify.checks.proof import ProofSource as ProofSource
from polyshare.verify.checks.proof import ProvenState, Rewritten, Vouched, check_block
from polyshare.verify.checks.report import Check as Check
from polyshare.verify.checks.report import CheckName
from polyshare.verify.checks.report import Outcome as Outcome
from polyshare.verify.checks.report import Report as Report
from polyshare.verify.checks.steps import Steps
from polyshare.verify.document import content_of, files_of
from polyshare.verify.ledger.moves import move_address

_WORST_FIRST = ("mismatch", "revoked", "undecided", "verified")


def node_source(url: str, trust_root: TrustRoot) -> ProofSource:
    """Use a ledger node as the source of proofs.

    Args:
        url: The node's URL, or several separated by commas.
        trust_root: The ledger that the node must serve.
    """

    def prove(document: AssetDocument) -> LedgerProof:
        move = move_address(document.alias.move, trust_root) if document.alias else None
        return prove_with(url, trust_root, bytes.fromhex(document.address[2:]), move)

    return ProofSource(prove, f"the node {url}")


def prove_with(url: str, trust_root: TrustRoot, address: bytes, move: bytes | None = None) -> LedgerProof:
    """Get a proof from a ledger node. Raises Unavailable if no node answers.

    Args:
        url: As for `node_source`.
        address: The 20 bytes of an asset's contract address, or of the registry's.
        trust_root: As for `node_source`.
        move: The address of an alias's move, to prove that too.
    """
    # Late, because offline verification needs no HTTP library.
    from polyshare.verify.ledger import prover
    from polyshare.verify.ledger.read import check_contracts
    from polyshare.verify.ledger.rpc import Nodes

    since = trust_root.finality.block if isinstance(trust_root.finality, Validators) else 0
    with Nodes(url, admit=lambda node: check_contracts(node, trust_root)) as node:
        return prover.prove_on_node(node, trust_root, address, since=since, move=move)


def verify(
    path: Path,
    trust_root: TrustRoot | ProfileLike | None = None,
    *,
    client: DocumentSource | None = None,
    source: ProofSource | None = None,
    proof: Path | None = None,
    progress: Progress | None = None,
    profile: ProfileLike | None = None,
    rpc: str | None = None,
    partial: bool = False,
    reduced: bool = False,
    allow_revoked: bool = False,
    max_age: float | None = None,
) -> Report:
    """Verify local files. If several assets have their content, report the one with the worst verdict.

    A refuted claim raises nothing: check the report's `verdict`. Raises Invalid if `path` does not exist.

    Args:
        path: A file, a folder, or a delivery.
        trust_root: The ledger and keys to trust, such as `Profile.read().trust_root()`, or a profile.
        client: A client that finds files without a document by their content.
        source: Supplies a newer proof than the document's, such as `client.proofs()`.
        proof: A file from `polyshare prove`, to use instead of polyshare.json.
        progress: Receives the progress of hashing.
        profile: Supplies the defaults of `trust_root` and `rpc`.
        rpc: The URL of a ledger node, used if there is no `source`.
        partial: Accept missing files, even if the document doesn't list them.
        reduced: Accept a folder whose document lists only some of the asset's files, if those are all there.
        allow_revoked: Accept revoked sources, but no revoked asset.
        max_age: The verdict is undecided if the proof is older than this many seconds.
    """
    if client is not None and client.profile in (trust_root, profile):  # it follows upgraded contracts
        trust_root = client.trusted()
    if proof is None and is_delivery(path):
        from polyshare.verify.checks.delivery import verify_delivery  # late: it verifies its parts with this module

        root, rpc = _root_and_node(trust_root or profile, rpc)
        source = source or (node_source(rpc, root) if rpc and root else None)
        report = verify_delivery(path, root, source, progress or Silent(), allow_revoked=allow_revoked)
        return with_freshness(report, max_age)

    def check(files: LocalFiles) -> Report:
        if files.document is None:
            return Report(str(path), tuple(files.checks))
        report = verify_document(
            files, trust_root, source=source, path=str(path), profile=profile, rpc=rpc, allow_revoked=allow_revoked
        )
        return with_freshness(report, max_age)

    found = identify(path, client, progress, proof, partial=partial)
    if path.is_dir() and not (partial or reduced):
        found = requiring_all_files(found)
    return _worst([check(files) for files in (found, *found.others)])


def verify_document(
    found: LocalFiles,
    trust_root: TrustRoot | ProfileLike | None = None,
    *,
    source: ProofSource | None = None,
    path: str = "",
    profile: ProfileLike | None = None,
    rpc: str | None = None,
    allow_revoked: bool = False,
) -> Report:
    """Run the checks that need no files.

    Args:
        found: The document, with any checks of its files: `LocalFiles(document, ())`.
        path: The path to show in the report.
        trust_root, source, profile, rpc, allow_revoked: As for `verify`.
    """
    assert found.document is not None
    trust_root, rpc = _root_and_node(trust_root or profile, rpc)
    if source is None and rpc and trust_root is not None:
        source = node_source(rpc, trust_root)
    steps = Steps(found.document, list(found.checks), trust_root, allow_revoked)
    content = content_of(found.document)
    if found.content_root is not None and (content is None or found.content_root.hex() != content.root):
        steps.add(CheckName.FILES, Outcome.REFUTED, "the files have another content root than the document")
    if not steps.check_document() or trust_root is None:
        return Report(path, tuple(steps.checks), found.document)
    newest = _newest(found.document, trust_root, source, steps)
    if newest is None:
        return Report(path, tuple(steps.checks), found.document)
    proof, block = newest
    state = ProvenState(proof, block.header)
    if steps.check_ledger(state.asset):
        steps.check_since(state, block.time)
        steps.guard(CheckName.ORIGIN, lambda: steps.checks.extend(_of_origin(steps.document)))
    return Report(
        path,
        tuple(steps.checks),
        found.document,
        steps.revoked,
        block.header.number,
        block.time,
        block.by,
        tuple(steps.revoked_sources.values()),
        found.partial,
        _pickles(found, found.document),
        tuple(steps.revoked_sources),
    )


def _of_origin(document: AssetDocument) -> list[Check]:
    """Step 12: the checks on the origin's ledger. Only an asset that was imported from a delivery has any."""
    if ORIGIN_CONTRACT not in Metadata.from_json(document.metadata).values():
        return []
    from polyshare.verify.checks.delivery import check_origin  # late: it verifies the origin's assets with this module

    return check_origin(document)


def _root_and_node(trusted: TrustRoot | ProfileLike | None, rpc: str | None) -> tuple[TrustRoot | None, str | None]:
    """The trust root and the node's URL. If `trusted` is a profile, it supplies the trust root and a default URL."""
    if trusted is None or isinstance(trusted, TrustRoot):
        return trusted, rpc
    return trusted.trust_root(), rpc or trusted.rpc


def _worst(reports: Sequence[Report]) -> Report:
    """The worst report of several assets with the same content, with a check that names the others."""
    worst, *others = sorted(reports, key=_worst_first)
    if not others:
        return worst
    are_verified = not any(report.exit_code for report in others)
    outcome = Outcome.PROVEN if are_verified else Outcome.OPEN
    detail = ", ".join(f"{report.subject or 'another asset'} ({report.verdict})" for report in others)
    return replace(worst, checks=(*worst.checks, Check(CheckName.SAME_CONTENT, outcome, detail, needed=False)))


def _worst_first(report: Report) -> tuple[int, bool, bool]:
    """Among equal verdicts, a revoked asset is worse, and then one with revoked sources."""
    return _WORST_FIRST.index(report.verdict), report.revoked is None, not report.revoked_sources


def _pickles(found: LocalFiles, document: AssetDocument) -> tuple[str, ...]:
    by_name = pickled.by_name(file.path for file in files_of(document))
    return tuple(sorted({*found.pickles, *by_name}))


def _newest(
    document: AssetDocument, trust_root: TrustRoot, source: ProofSource | None, steps: Steps
) -> tuple[LedgerProof, Vouched] | None:
    """Choose between the document's proof and a new one from `source`; None if nobody trusted vouches for either.

    The newer proof wins, unless the older one shows more revocations. A revocation is permanent, so a later proof
    without it must be of another history of the ledger.
    """
    valid: list[tuple[LedgerProof, Vouched]] = []
    problems: list[PolyshareError] = []
    for one in (source, ProofSource(lambda document: document.proof)):
        try:
            if one is not None and (proof := one.prove(document)) is not None:
                valid.append((proof, check_block(proof, trust_root, one.trusted)))
        except Rewritten as error:
            steps.add(CheckName.NEWER_PROOF, Outcome.REFUTED, error.message)
        except PolyshareError as error:
            problems.append(error)
    if not valid:
        is_forged = any(isinstance(problem, (Invalid, Mismatch)) for problem in problems)
        detail = "; ".join(problem.message for problem in problems) or "the document has no proof"
        steps.add(CheckName.BLOCK, Outcome.REFUTED if is_forged else Outcome.OPEN, detail)
        return None

    def rank(one: tuple[LedgerProof, Vouched]) -> tuple[int, ...]:
        header = one[1].header
        is_outdated = any(header.is_before(other.header.number, other.header.time) for _, other in valid)
        return *steps.count_revocations(ProvenState(one[0], header).asset), not is_outdated

    proof, block = max(valid, key=rank) if len(valid) > 1 else valid[0]  # in a tie, the proof from `source` wins
    steps.add(CheckName.BLOCK, Outcome.PROVEN, f"block {block.header.number}, vouched for by {block.by}")
    for problem in problems:
        steps.add(CheckName.NEWER_PROOF, Outcome.OPEN, problem.message, needed=False)
    return proof, block
