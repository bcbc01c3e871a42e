"""`python -m polyshare.stack.doctor`: checks the servers and the jobs' shape from a pod with the functions' settings.

It prints each finding as a line of JSON, and then {"well": …}. The exit code is 1 if there is a problem.
"""

from __future__ import annotations

import argparse
import os
import sys
from collections.abc import Iterable
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, replace
from itertools import chain

import msgspec

from polyshare.core.advice.finding import Finding
from polyshare.registry.bootstrap import open_store
from polyshare.registry.catalogue import wait_for_network_policy
from polyshare.registry.settings import Settings
from polyshare.registry.store import Service
from polyshare.stack.doctor.attempt import attempt
from polyshare.stack.doctor.cluster_state import buckets, examine_state
from polyshare.stack.doctor.job_shape import check_shape


@dataclass(frozen=True, slots=True)
class DirectServers:
    """The servers at the addresses in the settings."""

    settings: Settings
    namespace: str

    def database_url(self) -> AbstractContextManager[str]:
        return nullcontext(self.settings.database)

    def store(self) -> AbstractContextManager[Service]:
        return nullcontext(open_store(replace(self.settings, s3_public_endpoint="")))  # which is only for clients

    def node_url(self, url: str) -> AbstractContextManager[str]:
        return nullcontext(url)


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="python -m polyshare.stack.doctor", description=__doc__)
    parser.add_argument("--namespace", default="polyshare", help="for the commands in the advice")
    parser.add_argument("--only-store", action="store_true")
    options = parser.parse_args(arguments)

    servers = DirectServers(Settings.read(os.environ), options.namespace)
    wait_for_network_policy(servers.settings.database)
    findings: Iterable[Finding]
    if options.only_store:
        findings = attempt("buckets", buckets(servers))
    else:
        findings = chain([check_shape()], examine_state(servers))
    well = True
    for finding in findings:
        _print(finding)
        well = well and finding.well
    _print({"well": well})
    return 0 if well else 1


def _print(document: object) -> None:
    print(msgspec.json.encode(document).decode(), flush=True)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
