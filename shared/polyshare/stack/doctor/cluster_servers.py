"""Checks the database, the store and the ledger from a pod, as the functions see them.

If no pod can run, the checks run from this machine.
"""

from __future__ import annotations

import secrets
from collections.abc import Iterator

from polyshare.core.advice.finding import Finding
from polyshare.core.domain import decoding
from polyshare.core.transport.kubernetes import KubernetesApi
from polyshare.stack.doctor.check_job import CheckJob, NoPod
from polyshare.stack.doctor.cluster_access import EarlierResults, ForwardedServers
from polyshare.stack.doctor.cluster_state import examine_state

_WHAT = "database, store and ledger"
_SECONDS = 300


def servers(seen: EarlierResults) -> Iterator[Finding]:
    try:
        yield from _from_a_pod(seen.cluster)
    except NoPod as error:  # the account may not create Jobs, or the cluster can't start the pod
        found = f"checked from this machine, which a server outside the cluster may refuse, because {error.message}"
        yield Finding(_WHAT, True, found, "see docs/reference/cluster-checks.md", warning=True)
        yield from examine_state(ForwardedServers(seen))


def _from_a_pod(cluster: KubernetesApi) -> list[Finding]:
    job = CheckJob(cluster, f"doctor-{secrets.token_hex(4)}")
    try:
        job.start(["polyshare.stack.doctor", "--namespace", cluster.namespace])
        job.wait(_SECONDS)
        documents = job.documents()
    finally:
        job.delete()
    findings = [decoding.convert(document, Finding) for document in documents if "what" in document]
    is_complete = any(document.keys() == {"well"} for document in documents)
    if not is_complete:
        found = f"the pod that checks them has failed, or has not ended within {_SECONDS} s"
        findings.append(Finding(_WHAT, False, found, "check that the functions' NetworkPolicies allow these servers"))
    return findings
