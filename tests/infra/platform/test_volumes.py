"""Terraform grows the volumes of a running deployment, and each validator can be evicted."""

import json
from contextlib import ExitStack

from harness.cluster.world import get, kubectl, wait
from tests.infra.platform.deployment import NAMESPACE
from tests.infra.platform.node import CLASS

SERVERS = "app in (postgres, store, validator)"
LARGER = "21Gi"  # than the volumes of the test's storage class


def test_a_larger_size_reaches_the_claims_if_their_class_can_expand(deployment, user):
    (user.home / "kept.csv").write_text("1,2\n")
    asset = user.json("dataset", "add", "kept.csv")["id"]
    wait(lambda: user.status(asset).get("anchored"), 120)
    before = identities()
    requested = claim_sizes()

    with ExitStack() as undone:
        undone.callback(deployment.apply)  # the claims stay large, and the templates return to their size
        apply_size(deployment, LARGER)
        assert template_sizes() == {LARGER}
        assert claim_sizes() == requested
        notes = {finding["what"] for finding in user.on_cluster("doctor")["findings"] if finding["warning"]}
        assert {f"size of volume {claim}" for claim in requested} <= notes

        undone.callback(allow_expansion, False)
        allow_expansion(True)
        apply_size(deployment, "22Gi")
        assert template_sizes() == {"22Gi"}
        assert set(claim_sizes().values()) == {"22Gi"}

    assert identities() == before, "a pod or a claim was replaced"
    assert deployment.is_as_planned()
    user.verified(asset)


def test_each_validator_can_be_evicted_in_turn(deployment):
    for number in range(4):
        pod = f"validator-{number}"
        wait(lambda: get("-n", NAMESPACE, "pdb", "validators")["status"]["disruptionsAllowed"] == 1, 300)
        uid = get("-n", NAMESPACE, "pod", pod)["metadata"]["uid"]
        eviction = json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}})
        kubectl("create", "--raw", f"/api/v1/namespaces/{NAMESPACE}/pods/{pod}/eviction", "-f", "-", stdin=eviction)
        wait(lambda uid=uid: uid not in identities(), 120)
    kubectl("-n", NAMESPACE, "rollout", "status", "statefulset/validator", "--timeout=110s")


def apply_size(deployment, size):
    storage = {"class": CLASS, "database": size, "store": size, "ledger": size}
    deployment.apply("-var", f"storage={json.dumps(storage)}")


def allow_expansion(is_allowed):
    kubectl("patch", "storageclass", CLASS, "-p", json.dumps({"allowVolumeExpansion": is_allowed}))


def identities():
    return {one["metadata"]["uid"] for one in get("-n", NAMESPACE, "pods,pvc", "-l", SERVERS)["items"]}


def claim_sizes():
    claims = get("-n", NAMESPACE, "pvc", "-l", SERVERS)["items"]
    return {claim["metadata"]["name"]: size_of(claim) for claim in claims}


def template_sizes():
    stateful_sets = get("-n", NAMESPACE, "statefulsets", "postgres", "store", "validator")["items"]
    return {size_of(one["spec"]["volumeClaimTemplates"][0]) for one in stateful_sets}


def size_of(claim):
    return claim["spec"]["resources"]["requests"]["storage"]
