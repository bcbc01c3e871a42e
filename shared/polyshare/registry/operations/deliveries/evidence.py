"""Collects the evidence in a delivery: the documents, proofs, alias move, scores and licences of its model.

Of a source asset that is not public, a delivery shows only the record and the licence.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import sqlalchemy as sa
from msgspec import UNSET
from msgspec.structs import replace

from polyshare.core.api import (
    AssetDocument,
    Delivered,
    DeliveredLicence,
    DeliveredScores,
    DisclosedField,
    LedgerProof,
    ProvenMove,
    Relative,
)
from polyshare.core.domain.assets import Caller
from polyshare.core.domain.channels import TEST, TRANSLATION
from polyshare.core.domain.delivery import LICENCES
from polyshare.core.domain.metadata import Metadata
from polyshare.core.domain.program_scores import SCORE, SCORER_HASH, SCORER_PROGRAM, SEEN_FILES
from polyshare.core.domain.scores import FIELDS, METRICS, OVERLAP, SEEN_ROWS, UNSEEN
from polyshare.errors import Conflict, NotFound, Unavailable
from polyshare.registry.catalogue.assets import Asset, get_asset, get_assets
from polyshare.registry.catalogue.moves import Move, current_aliases, newest_move
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import find_content
from polyshare.registry.operations.evaluations.admission import evidence_of
from polyshare.registry.operations.evaluations.evidence import is_live
from polyshare.registry.operations.readers import EVERYBODY
from polyshare.registry.operations.reading.fetch_asset import alias_document, document_of
from polyshare.registry.operations.reading.lineage import relative_result
from polyshare.registry.operations.reading.origin import inputs_by_role
from polyshare.registry.operations.rule import GOVERNABLE, caller_values

_OVERALL = {
    *(FIELDS["value"].format(metric) for metric in METRICS),
    *(UNSEEN + metric for metric in METRICS),
    *("rows", SEEN_ROWS, SEEN_FILES, SCORER_HASH, SCORER_PROGRAM),
}  # the fields of an evaluation's result that a delivery discloses, besides a program's scores


def delivered(ports: Ports, caller: Caller, model: Asset, translation: Asset, alias: str | None) -> Delivered:
    """The evidence about a model and its translation. Without an `alias`, the model's newest alias counts.

    Raises Unavailable until the ledger has all parts.
    """
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        of_model, of_translation = (_document(connection, ports, caller, one, model) for one in (model, translation))
        sources = get_assets(
            connection, [one.id for one in of_translation.lineage[1:] if one.id not in (None, model.id)]
        )
        licences = [one for source in sources for one in _licences(connection, caller, source, now)]
        move = _move(connection, model, alias)
        evaluations = _evaluations(connection, caller, model, translation, move, now) if move else []
    for document in (of_model, of_translation):
        document.proof = prove(ports, document.address)
    return Delivered(
        model=of_model,
        translation=of_translation,
        move=_proven_move(ports, model, move) if move else None,
        scores=[_scores(ports, evaluation) for evaluation in evaluations],
        licences=licences,
    )


def prove(ports: Ports, address: str, move: str | None = None) -> LedgerProof:
    """The ledger's proof of a contract, and optionally of an alias's move.

    Raises Unavailable if the ledger lacks the contract.
    """
    try:
        # The zeros mean that the verifier knows only the first block's validators, and has seen no entry of the log.
        return ports.ledger().prove(bytes.fromhex(address[2:]), 0, 0, bytes.fromhex(move[2:]) if move else None)
    except NotFound as error:
        raise Unavailable(error.message) from error


def _document(connection: sa.Connection, ports: Ports, caller: Caller, asset: Asset, model: Asset) -> AssetDocument:
    asset = find_content(connection, caller, asset.id, ports.clock.now(), allow_revoked=False)
    if asset.reason:
        raise Conflict(f"{asset.reference} has failed: see polyshare status {asset.id}")
    _check_finished(asset)
    document = document_of(connection, ports, caller, asset)

    def is_named(relative: Relative) -> bool:
        return relative.id in (None, asset.id, model.id) or EVERYBODY.reads(
            connection, str(relative.id), ports.clock.now()
        )

    lineage = [one if is_named(one) else _without_name(one) for one in document.lineage]
    chain = replace(document.chain, rpc=None)
    return replace(document, chain=chain, lineage=lineage, report=[], origin=UNSET, skipped=UNSET)


def _without_name(source: Relative) -> Relative:
    return replace(source, organisation=None, name=None, version=None, named=[])


def _check_finished(asset: Asset) -> None:
    if not asset.is_finished:
        raise Unavailable(
            f"the {asset.kind.noun} {asset.reference} is not finished, or not on the ledger yet: try again"
        )


def _may_disclose(connection: sa.Connection, caller: Caller, asset: Asset, now: float) -> bool:
    governed = sa.select(assets.c.id).where(assets.c.id == asset.id, GOVERNABLE)
    return bool(connection.scalar(governed, caller_values(caller, now))) or EVERYBODY.reads(connection, asset.id, now)


def _licences(connection: sa.Connection, caller: Caller, source: Asset, now: float) -> Iterator[DeliveredLicence]:
    if source.metadata is None or not _may_disclose(connection, caller, source, now):
        return
    sealed = Metadata.from_json(source.metadata)
    for name in LICENCES:
        if name in sealed.values():
            yield DeliveredLicence(address=source.on_ledger[1], field=DisclosedField.of(sealed, name))


def _move(connection: sa.Connection, model: Asset, alias: str | None) -> Move | None:
    held = [move for move in current_aliases(connection, [model.id]) if alias in (None, move.alias)]
    if not held:
        return None
    return newest_move(connection, model, max(held, key=lambda move: move.at).alias)


def _proven_move(ports: Ports, model: Asset, move: Move) -> ProvenMove:
    document = alias_document(move)
    if document is None or not document.anchored:
        raise Unavailable(f"the move of {move.alias} is not on the ledger yet: try again")
    return ProvenMove(move=document.move, proof=prove(ports, model.on_ledger[1], move.address))


def _evaluations(
    connection: sa.Connection, caller: Caller, model: Asset, translation: Asset, move: Move, now: float
) -> Sequence[Asset]:
    """The translation's evaluations that permitted the move or meet the alias's requirements.

    Only evaluations on datasets that the caller may disclose are returned.
    """
    found = []
    for evaluation_id in dict.fromkeys([*(move.evidence or ()), *evidence_of(connection, model, move.alias, now)]):
        evaluation = get_asset(connection, evaluation_id)
        inputs = inputs_by_role(connection, evaluation)
        is_current = is_live(evaluation) and inputs[TRANSLATION].id == translation.id
        if is_current and _may_disclose(connection, caller, inputs[TEST], now):
            _check_finished(evaluation)
            found.append(evaluation)
    return found


def _scores(ports: Ports, evaluation: Asset) -> DeliveredScores:
    record, result = Metadata.from_json(evaluation.metadata), Metadata.from_json(evaluation.result_metadata)
    overall = [name for name in result.values() if name in _OVERALL or name.startswith(SCORE)]
    digests = relative_result(evaluation)  # the result's outcome and hashes, against which `measured` is verified
    assert digests is not None
    return DeliveredScores(
        address=evaluation.on_ledger[1],
        fields=[DisclosedField.of(record, name) for name in ("kind", OVERLAP) if name in record.values()],
        result=digests,
        measured=[DisclosedField.of(result, name) for name in overall],
        proof=prove(ports, evaluation.on_ledger[1]),
    )
