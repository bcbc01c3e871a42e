from __future__ import annotations

from dataclasses import replace

import pytest

from polyshare.core.domain.hashing import digest_bytes
from polyshare.core.domain.manifest import Entry
from polyshare.core.domain.wheel import Wheel
from polyshare.runner.earlier.records import class_of
from polyshare.runner.jobs.record import RunRecord, comparable
from polyshare.runner.sandbox.limits import Limits


def record(job: str, started: float, threads: str = "1") -> RunRecord:
    return RunRecord(
        job=job,
        attempt=1,
        action="train",
        builder="urn:x",
        started=started,
        environment="uv:sklearn@sha256:" + "a" * 64,
        parameters={"c": 1},
        limits=Limits(),
        inputs={"dataset": "c" * 64, "source": "d" * 64},
        machine={"threads": threads},
        wheels=[Wheel("numpy", "2", "b" * 64)],
    )


def test_run_record_is_an_in_toto_statement_with_slsa_provenance() -> None:
    statement = record("j", 0).statement([Entry("m", digest_bytes(b"model"))], now=1)
    assert statement["_type"] == "https://in-toto.io/Statement/v1"
    assert statement["predicateType"] == "https://slsa.dev/provenance/v1"
    assert statement["subject"][0]["digest"] == {"sha256": digest_bytes(b"model").sha256.hex()}
    definition = statement["predicate"]["buildDefinition"]
    assert [(d["name"], *d["digest"].items()) for d in definition["resolvedDependencies"]] == [
        ("dataset", ("polyshareCommitment", "c" * 64)),
        ("source", ("polyshareContentRoot", "d" * 64)),
        ("uv:sklearn", ("sha256", "a" * 64)),
    ]
    assert statement["predicate"]["runDetails"]["metadata"]["finishedOn"] == "1970-01-01T00:00:01Z"


def test_run_comparison_ignores_job_ids_and_times() -> None:
    outputs = [Entry("m", digest_bytes(b"model"))]
    one, other = (comparable(record(job, t).statement(outputs)) for job, t in (("a", 0.0), ("b", 9.0)))
    assert one == other
    assert comparable(record("a", 0, threads="2").statement(outputs))[0] != one[0]


def test_class_has_the_number_of_the_contracts_revision() -> None:
    conditions, _ = comparable(replace(record("j", 0), contract=6).statement([]))
    assert conditions["class"] == {"threads": "1", "contract": "6"}


@pytest.mark.parametrize(("stored", "number"), [("3", "3"), ("revision 4", "4"), ("the rules of revision 5", "5")])
def test_stored_spellings_of_a_revision_are_read(stored: str, number: str) -> None:
    assert class_of({"cpu": "x86-64 v3", "contract": stored}) == {"cpu": "x86-64 v3", "contract": number}
