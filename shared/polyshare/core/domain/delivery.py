"""The names in a delivery's folder, and the metadata fields in which an imported model records its origin.

A delivery is a folder that moves a model, with its proofs, to another registry. The registry that wrote the folder is
its origin.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TypedDict

from polyshare.errors import Invalid

DELIVERY = "polyshare-delivery.json"  # the document, beside the two folders
MODEL_FOLDER = "model"
ONNX_FOLDER = "onnx"

# Metadata fields of an imported model and of its translation. Only the registry sets them.
ORIGIN_NAME = "polyshare_origin_name"  # the model's reference at its origin
ORIGIN_CONTRACT = "polyshare_origin_contract"
ORIGIN_TRUST = "polyshare_origin_trust"  # the origin's trust root as JSON, as an admin had pinned it
ORIGIN_ROW_VALUES = "polyshare_origin_row_values"  # the origin's findings, as in domain.row_values
FIELDS = (ORIGIN_NAME, ORIGIN_CONTRACT, ORIGIN_TRUST, ORIGIN_ROW_VALUES)
LICENCES = "licence", "license"  # fields of a source that a delivery discloses


class OriginContracts(TypedDict):
    """The contracts at the origin whose revocation also revokes an imported asset.

    The registry keeps this list after the asset's erasure, because copies of the asset outlast the erasure too.
    """

    ledger: str  # see `ledger_name`
    own: str
    sources: list[str]


def check_no_delivery(paths: Iterable[str]) -> None:
    """Raises Invalid if a model's files include a delivery.

    Registered as plain files, the delivery would lose its proofs and its revocations.
    """
    for path in paths:
        folder, _, name = path.rpartition("/")
        if name == DELIVERY:
            raise Invalid(
                f"these files have a delivery{f' in {folder}' if folder else ''}: import its own, unpacked folder with"
                " polyshare model import, which verifies it and applies its recalls"
            )


def ledger_name(chain_id: int, registry: str) -> str:
    """Identifies a ledger, such as `1337:0x5fbd…`."""
    return f"{chain_id}:{registry.lower()}"
