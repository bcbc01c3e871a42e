"""Keeps a profile of release 0.1.0 (format 1) working after the registry was upgraded to new contracts.

Such a profile trusts its ledger node and the address of one registry contract. The registry may name a new contract,
the successor. The client accepts it only if the node shows that the owner of the old contract created it.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from hashlib import sha256

import msgspec

from polyshare.client.profile import Profile, read_profile
from polyshare.core.api import Chain
from polyshare.core.domain import rlp
from polyshare.core.domain.metadata import keccak256
from polyshare.core.transport.addresses import function_url
from polyshare.errors import PolyshareError
from polyshare.verify.ledger import (
    Nodes,
    check_contracts,
    hexadecimal,
    octets,
    read_trust_root,
    selector,
    trust_root_document,
)

_FORMER_CODE = "fa686897aeb98f837875b8abd1ec1c77ef30229c18d135619bc43878b497e762"  # SHA-256 of the registry contract
_MOST_NONCES = 500  # `polyshare ledger deploy` refuses a key that has sent more transactions


def follow(profile: Profile, current: Callable[[], Chain]) -> Profile:
    """The profile with the `current` contracts if they are the valid successors of its own; else the same profile."""
    pinned = profile.trust_root()
    if pinned is None or pinned.finality is not None or not profile.rpc:
        return profile
    # The embedded chain has no port of its own any more.
    is_embedded = profile.path is not None and "data" in read_profile(profile.path)
    url = function_url(profile.url, "ledger") if is_embedded else profile.rpc
    former = hexadecimal(pinned.registry)
    try:
        with Nodes(url) as node:
            if sha256(octets(node.call("eth_getCode", former, "latest"))).hexdigest() != _FORMER_CODE:
                return profile
            owner = octets(node.call("eth_call", {"to": former, "data": hexadecimal(selector("owner()"))}, "latest"))
            named = read_trust_root(msgspec.to_builtins(current()))
            successor = replace(pinned, registry=named.registry, definitions=named.definitions)
            check_contracts(node, successor)
    except PolyshareError:  # verification reports the problem
        return profile
    if all(keccak256(rlp.encode([owner[12:], nonce]))[12:] != successor.registry for nonce in range(_MOST_NONCES + 1)):
        return profile
    return replace(profile, ledger={"rpc": url, **trust_root_document(successor)})
