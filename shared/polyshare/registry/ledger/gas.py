"""Upper bounds for the gas and the size of ledger entries, used to size batches and to set gas limits.

Costs are those of the London hard fork (EIP-2929, EIP-3529). A test compares the bounds with real transactions.
"""

from __future__ import annotations

from polyshare.registry.ports import AttestationEntry, Entries, Entry, Register, Result

TRANSACTION = 21_000 + 2 * 22_100 + 15_000  # intrinsic cost; first write of head and count; call and allow-list

# The limits of one transaction. With the fork Osaka, nodes refuse more than 16.7M gas. GoQuorum's smallest txnSizeLimit
# is 32 KiB.
MOST_GAS = 12_000_000
MOST_BYTES = 30 * 1024

_BYTE = 16  # per non-zero byte of calldata
_CREATE = 32_000 + 22_100 + 100  # CREATE2, the slot of the id, and touching the new account
_CODE = 200  # per byte
_MEMORY = 12  # per 32-byte word, copied, hashed and expanded twice
_REGISTER = 8_000  # slots of the kind, event, checks, and update of the head
_RESULT = 2_100 + 2_600 + 22_100 + 7_000  # slot of the id, the asset's account, its result slot, event and proxy
_REVOCATION = _RESULT
_SUCCESSOR = 31_000  # the slot in the previous version, its account, and the call
_ATTESTATION = _RESULT + 2 * 22_100  # an array's length, a new element, and its position


def gas_of(entry: Entry) -> int:
    """Gas for one entry beyond TRANSACTION."""
    if isinstance(entry, Register):
        length = len(entry.record)
        words = -(-(length + 200) // 32)
        # ABI: offset, kind, offset and length of the record, each a word with few non-zero bytes
        calldata = _BYTE * (length + 32) + 4 * 128
        # The top bit of the record's byte 81 says that it supersedes an earlier version.
        supersedes = _SUCCESSOR if length > 81 and entry.record[81] & 0x80 else 0
        return _CREATE + _CODE * (length + 45) + calldata + _MEMORY * words + _REGISTER + supersedes
    if isinstance(entry, Result):
        return _RESULT + _BYTE * 160
    if isinstance(entry, AttestationEntry):
        return _ATTESTATION + _BYTE * 64
    return _REVOCATION + _BYTE * 64


def size_of(entry: Entry) -> int:
    """The bytes that one entry adds to a transaction."""
    if isinstance(entry, Register):
        return 4 * 32 + -(-len(entry.record) // 32) * 32
    return 160 if isinstance(entry, Result) else 64


def gas_of_all(entries: Entries) -> int:
    """The gas limit of a transaction with these entries."""
    # A call can use at most 63/64 of the remaining gas (EIP-150).
    return (TRANSACTION + sum(gas_of(entry) for entry in entries)) * 64 // 63
