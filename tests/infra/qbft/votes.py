"""The votes with which validators add or remove a validator."""

from __future__ import annotations

import time

from polyshare.verify.ledger.rpc import Rpc
from tests.infra.qbft.network import Network, Validator


def propose(voters: list[Validator], candidate: Validator, wanted: bool) -> None:
    for voter in voters:
        with Rpc(voter.console) as rpc:
            rpc.call("istanbul_propose", "0x" + candidate.address.hex(), wanted)


def validators(network: Network) -> set[str]:
    with Rpc(network.validators[0].console) as rpc:
        return {address.lower() for address in rpc.call("istanbul_getValidators", "latest")}


def wait_until(network: Network, there: bool, candidate: Validator) -> None:
    end = time.monotonic() + 60
    while ("0x" + candidate.address.hex() in validators(network)) != there:
        assert time.monotonic() < end, validators(network)
        time.sleep(0.5)
