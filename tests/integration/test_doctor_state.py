"""`doctor --cluster` checks database, buckets and ledger with the settings and Secrets of the functions."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from base64 import b64encode
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from moto.server import ThreadedMotoServer

from harness.cluster.cluster_api import api_server
from harness.servers import minio, postgres_server
from harness.servers.http_server import free_port
from harness.servers.seaweedfs import s3_store
from harness.worlds.ledger_world import chain
from polyshare.core.advice.finding import Finding
from polyshare.core.transport.kubernetes import KubernetesApi
from polyshare.registry.catalogue import migrate
from polyshare.registry.ports import Bucket
from polyshare.stack.doctor.cluster_access import EarlierResults, ForwardedServers
from polyshare.stack.doctor.cluster_state import buckets, database, journal, ledger
from polyshare.verify.ledger.record import trust_root_document

pytestmark = pytest.mark.slow

SECRETS = {
    "store": dict(zip(("access_key", "secret_key"), minio.ROOT_KEY, strict=True)),
    "database": {"password": "pw"},
}
SETTINGS = {
    "DATABASE": "postgresql://polyshare@127.0.0.1:1/polyshare",
    "S3_ENDPOINT": "http://127.0.0.1:1",
    "S3_ACCESS_KEY_FILE": "/secrets/store/access_key",
    "S3_SECRET_KEY_FILE": "/secrets/store/secret_key",
    "FUNCTIONS_URL": "http://{function}.example.org",
    "EVENT_TOKEN_FILE": "/secrets/events/token",
    "JWT_ISSUER": "https://issuer.example.org",
    "JWKS_FILE": "",
}
See = Callable[..., ForwardedServers]


@pytest.fixture
def see(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[See]:
    """A cluster whose function `sweep` has these settings."""
    answers = {
        f"/api/v1/namespaces/polyshare/secrets/{name}": {
            "kind": "Secret",
            "data": {key: b64encode(value.encode()).decode() for key, value in data.items()},
        }
        for name, data in SECRETS.items()
    }
    with api_server(answers, tmp_path) as kubeconfig:
        monkeypatch.setenv("KUBECONFIG", str(kubeconfig))

        def seen(**changes: str) -> ForwardedServers:
            environ = [{"name": f"POLYSHARE_{k}", "value": v} for k, v in {**SETTINGS, **changes}.items()]
            spec = {
                "containers": [
                    {"env": environ, "volumeMounts": [{"name": n, "mountPath": f"/secrets/{n}"} for n in SECRETS]}
                ],
                "volumes": [{"name": n, "secret": {"secretName": n}} for n in SECRETS],
            }
            service: dict[str, Any] = {"metadata": {"name": "sweep"}, "spec": {"template": {"spec": spec}}}
            return ForwardedServers(EarlierResults(KubernetesApi.of_kubeconfig("polyshare"), {"sweep": service}))

        yield seen


def only(findings: Iterator[Finding]) -> Finding:
    (found,) = findings
    return found


def test_database_states_are_reported(see: See) -> None:
    assert "refused" in only(database(see())).found
    port = free_port()
    with postgres_server.server(listen_addresses="127.0.0.1", port=str(port)):
        url = f"postgresql://polyshare@127.0.0.1:{port}/postgres"
        bare = only(database(see(DATABASE=url + "?password_file=/secrets/database/password")))
        assert not bare.well
        assert "revision None" in bare.found
        assert "polyshare.catalogue upgrade" in bare.advice
        migrate.upgrade(url)
        assert only(database(see(DATABASE=url))).well
        assert only(database(see(DATABASE=url.replace("@", "@127.0.0.1:1,")))).well
        lost = only(database(see(DATABASE=f"postgresql://polyshare@127.0.0.1:{port}/nothing")))
        assert 'database "nothing" does not exist' in lost.found


def test_bucket_states_are_reported(see: See, tmp_path_factory: pytest.TempPathFactory) -> None:
    with minio.serving(tmp_path_factory.mktemp("minio")) as server:
        server.buckets("polyshare", retention_days=1)
        found = {one.what: one for one in buckets(see(S3_ENDPOINT=server.endpoint))}
        assert [one.well for one in found.values()] == [True] * 4
        assert found["bucket polyshare-blobs"].found.startswith(
            "default retention, which delays erasures; versioning is on"
        )
        assert found["bucket polyshare-journal"].found.startswith("no default retention")
        *_, missing = buckets(see(S3_ENDPOINT=server.endpoint, BUCKET_INBOX="no-such-bucket"))
        assert (missing.what, missing.well) == ("bucket no-such-bucket", False)


def test_an_outdated_database_is_reported(see, tmp_path_factory):
    port = free_port()
    url = f"postgresql://polyshare@127.0.0.1:{port}/postgres"
    database_server = postgres_server.server(listen_addresses="127.0.0.1", port=str(port))
    with minio.serving(tmp_path_factory.mktemp("minio")) as server, database_server:
        server.buckets("polyshare")
        migrate.upgrade(url)
        seen = see(S3_ENDPOINT=server.endpoint, DATABASE=url)
        assert list(journal(seen)) == []
        with seen.store() as store:
            store.put(Bucket.JOURNAL, "an-asset/registration", b"{}")
        assert "cronjob/rebuild" in only(journal(seen)).advice


def test_store_that_accepts_wrong_checksums_gets_a_staging_area(see: See) -> None:
    server = ThreadedMotoServer("127.0.0.1", 0, verbose=False)  # moto checks none
    server.start()
    try:
        endpoint = f"http://127.0.0.1:{server.get_host_and_port()[1]}"
        s3_store(endpoint, "a", "b").create_buckets()
        *_, store = buckets(see(S3_ENDPOINT=endpoint))
        assert store.well
        assert "the registry checks uploads" in store.found
    finally:
        server.stop()


def test_unreachable_store_is_reported(see: See) -> None:
    assert {finding.well for finding in buckets(see())} == {False}


def test_ledger_node_states_are_reported(see: See, tmp_path: Path) -> None:
    with chain(tmp_path / "ledger") as running:
        root = json.dumps(trust_root_document(running.trust_root))
        up, down = ledger(see(LEDGER_RPC=f"{running.rpc.url},http://127.0.0.1:1", TRUST_ROOT=root))
        assert up.well, up
        assert "its contracts match the trust root" in up.found
        assert not down.well
        other = json.dumps(trust_root_document(running.trust_root) | {"chain_id": 99})
        wrong = only(ledger(see(LEDGER_RPC=running.rpc.url, TRUST_ROOT=other)))
        assert "not 99" in wrong.found


def test_findings_contain_no_secret(see: See) -> None:
    findings = repr([*database(see()), *buckets(see())])
    for data in SECRETS.values():
        for value in data.values():
            assert f"{value}'" not in findings


def test_the_program_of_the_pod_uses_the_role_and_the_inner_address_of_the_functions(tmp_path: Path) -> None:
    """Without key files, boto3 takes the pod's credentials. Nothing answers at the clients' address."""
    port = free_port()
    url = f"postgresql://polyshare@127.0.0.1:{port}/postgres"
    database_server = postgres_server.server(listen_addresses="127.0.0.1", port=str(port))
    with minio.serving(tmp_path) as server, database_server:
        server.buckets("polyshare")
        migrate.upgrade(url)
        changes = {"DATABASE": url, "S3_ENDPOINT": server.endpoint, "S3_PUBLIC_ENDPOINT": "http://127.0.0.1:1"}
        changes |= {"S3_ACCESS_KEY_FILE": "", "S3_SECRET_KEY_FILE": "", "LEDGER_RPC": "http://127.0.0.1:1"}
        environ = {f"POLYSHARE_{name}": value for name, value in (SETTINGS | changes).items()}
        environ |= dict(zip(("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"), minio.ROOT_KEY, strict=True))
        command = [sys.executable, "-m", "polyshare.stack.doctor"]
        done = subprocess.run(command, env=os.environ | environ, capture_output=True, text=True, check=False)
    *findings, end = map(json.loads, done.stdout.splitlines())
    well = {finding["what"]: finding["well"] for finding in findings}
    assert (well["database"], well["object store"], well["ledger node 1"]) == (True, True, False)
    assert (end, done.returncode) == ({"well": False}, 1)
