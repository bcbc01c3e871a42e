"""The suites that CI leaves out. Each is a list of steps, and a step is the arguments of a call of `make`."""

from benchmarks.__main__ import BENCHES
from harness.seed import SEED

# Other suites run these tests.
_ELSEWHERE = (
    "tests/translation",
    "tests/gpu",
    "tests/systems/windows",
    "tests/e2e/test_keycloak.py",
    "tests/ports/test_sandbox_container.py",
)
_DESELECTED = " ".join(f"--deselect={path}" for path in _ELSEWHERE)

# The 1,000 histories of a suite run in parts, so that an interruption loses only one part.
_PART = 500
_PARTS = [f"TESTS=--first {first} --histories {_PART}" for first in range(SEED, SEED + 1_000, _PART)]

SUITES = {
    "witness": [["test-witness"]],
    "cloud-stores": [["test-cloud-stores"]],
    "keycloak": [["test-keycloak"]],
    "clients": [["test-clients"]],
    "podman": [["test-podman"]],
    "contracts": [["test-contracts"]],
    "qbft": [["test-qbft"]],
    "arm64": [["test-arm64"]],
    "windows": [["test-windows"]],
    "exhaustive": [["test-exhaustive", f"TESTS={_DESELECTED}"]],
    "translation": [["test-translation"]],
    "gpu": [["test-gpu"]],
    "images": [["images"], ["test-images"]],
    "tables": [["test-tables"]],
    "simulation": [["test-simulation", part] for part in _PARTS],
    "faults": [["test-faults"]],
    "guarantees": [["test-guarantees", part] for part in _PARTS],
    "benchmarks": [["bench", f"BENCH={name}"] for name in BENCHES],
    # The trial installs the Argo that these tests need, and leaves the cluster empty for the next suite.
    "cluster": [["demo-cluster", "YES=1"], ["test-cluster"], ["demo-cluster", "REMOVE=1", "YES=1"]],
    "platform": [["test-platform"]],
    "store-move": [["test-store-move"]],
    "upgrade": [["test-upgrade"]],
}
