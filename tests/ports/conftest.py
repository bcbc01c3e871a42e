from __future__ import annotations

from collections.abc import Iterator

import pytest

from harness.servers import minio as minio_server
from harness.servers.seaweedfs import SeaweedFS, serving
from harness.servers.stores import Emulator, emulating
from harness.worlds.ledger_world import Deployed, chain, qbft
from polyshare.registry.store.s3 import S3Store


@pytest.fixture(scope="session")
def seaweedfs(slow: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[SeaweedFS]:
    with serving(tmp_path_factory.mktemp("seaweedfs")) as running:
        yield running


@pytest.fixture(scope="session")
def minio(slow: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[minio_server.Minio]:
    with minio_server.serving(tmp_path_factory.mktemp("minio")) as running:
        yield running


@pytest.fixture(scope="session")
def on_minio(minio: minio_server.Minio) -> S3Store:
    return minio.store(minio.buckets("polyshare"))


@pytest.fixture(scope="module")
def azurite(slow: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Emulator]:
    with emulating("azurite", tmp_path_factory.mktemp("azurite")) as running:
        yield running


@pytest.fixture(scope="module")
def fake_gcs(slow: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Emulator]:
    with emulating("fake-gcs", tmp_path_factory.mktemp("fake-gcs")) as running:
        yield running


@pytest.fixture(scope="module")
def moto(slow: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Emulator]:
    with emulating("moto", tmp_path_factory.mktemp("moto")) as running:
        yield running


@pytest.fixture(scope="module")
def on_chain(slow: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Deployed]:
    with chain(tmp_path_factory.mktemp("chain")) as started:
        yield started


@pytest.fixture(scope="module")
def on_qbft(slow: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Deployed]:
    with qbft(tmp_path_factory.mktemp("qbft")) as deployed:
        yield deployed
