"""Signatures of registrants, made by OpenSSH, in both verifiers."""

from __future__ import annotations

import base64
import shutil
import subprocess
from collections.abc import Iterator
from dataclasses import asdict, replace
from hashlib import sha256
from pathlib import Path
from typing import Any

import msgspec
import pytest

from harness.attackers.attacks import Case
from harness.fakes.ledger import FakeLedger
from harness.proofs.verdicts import in_javascript, judge
from harness.worlds.proven_world import ProvenWorld
from polyshare.client.auth.signing import sign
from polyshare.core.domain.signature import NAMESPACE, parse_key, signing_key, statement, training_root
from polyshare.errors import Invalid, Misconfigured
from polyshare.verify.checks.attestations import attestation_statement
from polyshare.verify.ledger.record import trust_root_document

pytestmark = pytest.mark.skipif(not shutil.which("ssh-keygen"), reason="there is no ssh-keygen")


@pytest.fixture
def keys(tmp_path: Path) -> Iterator[dict[str, Path]]:
    for name in ("alice", "mallory"):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / name], check=True)
    return {name: tmp_path / name for name in ("alice", "mallory")}  # type: ignore[return-value]


def outcome(
    folder: Path, key: Path | None, signers: dict[str, Path], which: str = "dataset", **changed: Any
) -> list[tuple[int, str]]:
    """The exit code and the detail of the claim `signed`, of each verifier."""

    def signed(kind: str, fields: dict[str, Any], root: bytes) -> dict[str, Any]:
        said = {
            "kind": kind,
            "organisation": "local",
            "name": {"dataset": "digits", "model": "model"}[kind],
            "metadata": fields,
            "root": root,
            **changed,
        }
        return {**fields, "signature": sign(key, statement(**said))} if key else fields

    world = ProvenWorld(folder, FakeLedger(), signed=signed)
    known = {name: " ".join(path.with_suffix(".pub").read_text().split()[:2]) for name, path in signers.items()}
    root = replace(world.ledger.trust_root(), finality=world.ledger.finality(), signers=known)
    document = world.proven(getattr(world, which))
    files = {path: data.decode() for path, data in world.files[document.id].items()}
    case = Case(trust_root_document(root), msgspec.to_builtins(document), files)
    report = judge(case, folder / "judged")
    (answer,) = in_javascript([asdict(case)])
    mine = {claim.name: claim.detail for claim in report.claims}
    theirs = {name: detail for name, _, detail in answer["claims"]}
    return [(report.exit_code, mine.get("signed", "")), (answer["exitCode"], theirs.get("signed", ""))]


@pytest.mark.parametrize("which", ["dataset", "model"])
def test_signer_is_named_and_others_are_not_accepted(keys: dict[str, Path], tmp_path: Path, which: str) -> None:
    alice, mallory = keys["alice"], keys["mallory"]
    first, second = outcome(tmp_path / "1", alice, {"alice": alice}, which)
    assert first == second
    assert first[0] == 0
    assert first[1].startswith("by alice, with the SSH key SHA256:")
    for found in outcome(tmp_path / "2", alice, {}, which):
        assert found[0] == 0
        assert "the holder of the SSH key" in found[1]
    for found in (
        *outcome(tmp_path / "3", mallory, {"alice": alice}, which),
        *outcome(tmp_path / "4", None, {"alice": alice}, which),
    ):
        assert found[0] == 2
    assert outcome(tmp_path / "5", None, {}, which) == [(0, ""), (0, "")]


@pytest.mark.parametrize("which", ["dataset", "model"])
@pytest.mark.parametrize(
    "changed", [{"name": "other"}, {"root": bytes(32)}, {"metadata": {}}, {"organisation": "acme"}]
)
def test_signature_of_another_registration_is_refuted(
    keys: dict[str, Path], tmp_path: Path, changed: dict[str, Any], which: str
) -> None:
    assert [code for code, _ in outcome(tmp_path / "w", keys["alice"], {}, which, **changed)] == [1, 1]


def test_missing_or_other_key_is_named(tmp_path: Path) -> None:
    with pytest.raises(Misconfigured, match="nothing"):
        sign(tmp_path / "nothing", b"")


def test_only_public_ed25519_keys_are_read(keys: dict[str, Path]) -> None:
    line = keys["alice"].with_suffix(".pub").read_text()
    kind, encoded = line.split()[:2]
    assert parse_key(f"{kind} {encoded}") == parse_key(line)
    for wrong in ("", kind, f"{kind} {encoded[:-4]}", f"{kind} !{encoded}", f"ssh-rsa {encoded}", f"{encoded} {kind}"):
        with pytest.raises(Invalid, match="is not the public part of an Ed25519 SSH key"):
            parse_key(wrong)


def test_signed_texts_never_change() -> None:
    """They are formats: old signatures must stay valid."""
    fields = {"licence": "CC0", "environment": "x", "version": 3, "signature": "y"}
    assert statement("dataset", "acme", None, fields, bytes(32)) == (
        b'{"content":"' + b"00" * 32 + b'","kind":"dataset","metadata":{"environment":"x","licence":"CC0"},'
        b'"name":null,"organisation":"acme"}'
    )
    assert b'"metadata":{"licence":"CC0"}' in statement("model", "acme", "m", fields, bytes(32))
    request = {"environment": "e", "inputs": {"train": "00"}, "parameters": {}, "program": None, "limits": {"cpus": 1}}
    signed = b'{"environment":"e","inputs":{"train":"00"},"parameters":{},"program":null,"source":null}'
    assert training_root(request) == sha256(signed).digest()
    made = attestation_statement("0xAB", "acme", "MATCH", {"cpu": "v3"}, "fine")
    assert made == b'{"asset":"0xab","detail":"fine","machine":{"cpu":"v3"},"organisation":"acme","outcome":"MATCH"}'


@pytest.mark.parametrize("key", ["01" + "00" * 31, "ec" + "ff" * 30 + "7f", "ee" + "ff" * 31])
def test_keys_that_fit_any_signature_are_refused(key: str) -> None:
    def string(*parts: bytes) -> bytes:
        return b"".join(len(part).to_bytes(4, "big") + part for part in parts)

    kind, point, anything = b"ssh-ed25519", bytes.fromhex(key), bytes([1, *bytes(63)])
    made = string(string(kind, point), b"polyshare", b"", b"sha512", string(kind, anything))
    with pytest.raises(Invalid):
        signing_key(base64.b64encode(b"SSHSIG\0\0\0\1" + made).decode(), b"whatever it says")


@pytest.mark.parametrize(("kind", "namespace"), [("ed25519", "git"), ("ecdsa", NAMESPACE)])
def test_signature_for_another_purpose_or_by_another_kind_of_key_is_refused(tmp_path, kind, namespace):
    key = tmp_path / "key"
    subprocess.run(["ssh-keygen", "-q", "-t", kind, "-N", "", "-f", key], check=True)
    command = ["ssh-keygen", "-Y", "sign", "-n", namespace, "-f", key]
    armoured = subprocess.run(command, input="statement", capture_output=True, text=True, check=True).stdout
    with pytest.raises(Invalid, match="not an SSH signature by an Ed25519 key for polyshare"):
        signing_key("".join(armoured.splitlines()[1:-1]), b"statement")
