"""What a hostile server, mirror or node can send: each attack changes a valid case, and no verifier may accept it.

A case has only JSON values, so that verifiers in other languages get the same.
"""

from __future__ import annotations

import base64
import copy
import hashlib
import json
import uuid
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cache
from typing import Any

import msgspec
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from harness.attackers.validators import EVIL, HONEST, Sealer, change, sealed
from harness.fakes import ledger_state as fake_state
from harness.proofs.vectors import FOLDER
from polyshare.core.api import SealedHeader
from polyshare.core.domain import rlp
from polyshare.core.domain.assets import Kind
from polyshare.core.domain.hashing import digest_bytes
from polyshare.core.domain.manifest import Entry, Manifest
from polyshare.core.domain.metadata import Metadata, keccak256
from polyshare.core.domain.tree import Tree
from polyshare.core.domain.trust_root import Log, Validators
from polyshare.verify.ledger.headers import Header
from polyshare.verify.ledger.notes import WITNESS, Checkpoint, Note, VerifierKey, sign_note, verifier_key
from polyshare.verify.ledger.record import (
    ATTESTATIONS,
    RESULT,
    REVOCATION,
    SUCCESSOR,
    asset_address,
    clone_code,
    read_trust_root,
    trust_root_document,
)

DATASET, MODEL, TRANSLATION = 0, 1, 2


@dataclass
class Case:
    """A trust root, a document with its proof, and the text of the files beside it."""

    trust: dict[str, Any]
    document: dict[str, Any]
    files: dict[str, str]

    @property
    def proof(self) -> dict[str, Any]:
        found: dict[str, Any] = self.document["proof"]
        return found

    @property
    def content(self) -> dict[str, Any]:
        result = self.document["result"]
        found: dict[str, Any] = result["content"] if result else self.document["content"]
        return found

    def use(self, **parts: Any) -> None:
        """Replace parts of the proof."""
        self.proof.update(msgspec.to_builtins(parts))

    @property
    def header(self) -> Header:
        return Header(base64.b64decode(self.proof["block"]["header"]))

    @property
    def nodes(self) -> list[bytes]:
        return [base64.b64decode(node) for node in self.proof["nodes"]]


@cache
def _vector(name: str) -> dict[str, Any]:
    found: dict[str, Any] = json.loads((FOLDER / f"{name}.json").read_bytes())
    return found


def case(name: str, index: int = 0) -> Case:
    """A valid case from a real ledger; from the laboratory's validators if `name` is lab."""
    found = copy.deepcopy(_vector("log" if name == "lab" else name))
    made = Case(found["trust"], found["documents"][index], found["files"][index])
    if name == "lab":
        contracts = read_trust_root({**made.trust, "log": None})
        pinned = Validators(10, frozenset(one.address for one in HONEST))
        made.trust = trust_root_document(replace(contracts, finality=pinned))
        made.use(block=sealed(made.header.state_root, HONEST[:3]), log=None)
    return made


ATTACKS: dict[str, tuple[str, int, Callable[[Case], None]]] = {}


def attack(name: str, base: str = "log", index: int = MODEL) -> Callable[[Callable[[Case], None]], None]:
    def add(function: Callable[[Case], None]) -> None:
        assert name not in ATTACKS
        ATTACKS[name] = base, index, function

    return add


def attacked(name: str) -> Case:
    base, index, function = ATTACKS[name]
    made = case(base, index)
    function(made)
    return made


# --- files --------------------------------------------------------------------------------------------------------


def _register(found: Case, path: str, text: str) -> None:
    """List a file as if it were registered, with a content root that fits."""
    found.files = {path: text}
    digest = digest_bytes(text.encode())
    found.content["files"] = [{"path": path, "size": len(text), "digest": str(digest), "parts_root": ""}]


@attack("a changed file")
def _(found: Case) -> None:
    found.files["model.skops"] = "wEights"


@attack("a file too many")
def _(found: Case) -> None:
    found.files["install.py"] = "import os"


@attack("two files swapped", index=DATASET)
def _(found: Case) -> None:
    first, second = found.files
    found.files[first], found.files[second] = found.files[second], found.files[first]


@attack("a renamed file")
def _(found: Case) -> None:
    found.files = {"better.skops": found.files["model.skops"]}


@attack("no files")
def _(found: Case) -> None:
    found.files = {}


@attack("another file with a fitting list")
def _(found: Case) -> None:
    _register(found, "model.skops", "evil")


@attack("another file with a fitting list and root")
def _(found: Case) -> None:
    _register(found, "model.skops", "evil")
    entry = Entry("model.skops", digest_bytes(b"evil"))
    found.content["root"] = Manifest.of([entry]).content_root.hex()


@attack("another dataset's file with a fitting list and root", index=DATASET)
def _(found: Case) -> None:
    _register(found, "train/a.csv", "evil")
    found.content["root"] = Manifest.of([Entry("train/a.csv", digest_bytes(b"evil"))]).content_root.hex()


@attack("a result with other files for a dataset, which has none", index=DATASET)
def _(found: Case) -> None:
    found.document["result"] = case("log", MODEL).document["result"]
    _register(found, "train/a.csv", "evil")
    found.content["root"] = Manifest.of([Entry("train/a.csv", digest_bytes(b"evil"))]).content_root.hex()


@attack("a model without its request")
def _(found: Case) -> None:
    request = found.document["request"]
    found.document["content"] = {"salt": request["salt"], "root": request["root"], "files": []}
    found.document["request"] = None


for _path in ("../evil", "/etc/evil", "a/../../evil", "a\\evil", "evil\0", "a//evil", "./evil", "", "polyshare.json"):

    @attack(f"a file at {_path!r}")
    def _(found: Case, path: str = _path) -> None:
        found.content["files"].append({**found.content["files"][0], "path": path})


@attack("a file listed twice")
def _(found: Case) -> None:
    found.content["files"] *= 2


@attack("one file with the proof of another", index=DATASET)
def _(found: Case) -> None:
    entries = Manifest.of(Entry(path, digest_bytes(text.encode())) for path, text in found.files.items()).entries
    tree = Tree(entry.leaf for entry in entries)
    listed = next(file for file in found.content["files"] if file["path"] == entries[0].path)
    proof = {"index": 1, "hashes": [one.hex() for one in tree.prove(1)]}
    found.content.update(files=[listed], total=2, proofs=[proof])
    found.files = {entries[0].path: found.files[entries[0].path]}


@attack("a file without its proof", index=DATASET)
def _(found: Case) -> None:
    found.content.update(files=found.content["files"][:1], total=2, proofs=[])
    found.files = {found.content["files"][0]["path"]: found.files[found.content["files"][0]["path"]]}


# --- the document -------------------------------------------------------------------------------------------------

for _name, _value in {
    "name": "better",
    "version": 2,
    "organisation": "famous",
    "registrant": "you",
    "kind": "imported_model",
    "id": "6fa459ea-ee8a-4ca4-894e-db77e160355e",
    "address": "0x" + "11" * 20,
    "record": "00",
}.items():

    @attack(f"another {_name}")
    def _(found: Case, name: str = _name, value: object = _value) -> None:
        found.document[name] = value


@attack("another organisation, sealed anew")
def _(found: Case) -> None:
    fields = {**Metadata.from_json(found.document["metadata"]).values(), "organisation": "famous"}
    found.document["organisation"] = "famous"
    found.document["metadata"] = Metadata.seal(fields, bytes).to_json()


@attack("a metadata field more")
def _(found: Case) -> None:
    found.document["metadata"]["fields"].append({"name": "award", "value": "best", "salt": "00" * 32})


@attack("a metadata field less")
def _(found: Case) -> None:
    found.document["metadata"]["fields"].pop()


@attack("another registry")
def _(found: Case) -> None:
    found.document["chain"]["registry"] = "0x" + "11" * 20


@attack("another chain")
def _(found: Case) -> None:
    found.document["chain"]["chain_id"] = 1


@attack("the proof of another asset")
def _(found: Case) -> None:
    other = case("log", DATASET).document
    found.document.update({name: other[name] for name in ("address", "record", "proof")})


@attack("a record that was never written")
def _(found: Case) -> None:
    record = bytearray.fromhex(found.document["record"])
    record[1] ^= 1
    root = read_trust_root(found.trust)
    found.document["record"] = record.hex()
    found.document["id"] = str(uuid.UUID(bytes=bytes(record[1:17])))
    found.document["address"] = "0x" + asset_address(root, 2, bytes(record)).hex()


for _name, _value in {
    "other parameters": {"parameters": {"seed": 1}},
    "another environment": {"environment": "uv:sklearn@sha256:" + "cd" * 32},
    "other inputs": {"inputs": {"dataset": "00" * 32}},
}.items():

    @attack(_name)
    def _(found: Case, value: Any = _value) -> None:
        found.document["request"]["request"].update(value)


# --- results and lineage ------------------------------------------------------------------------------------------

for _name, _value in {
    "a result that failed": {"outcome": 2},
    "another run record": {"run": {"subject": []}},
    "another provenance": {"provenance": "00" * 32},
}.items():

    @attack(_name)
    def _(found: Case, value: Any = _value) -> None:
        found.document["result"].update(value)


@attack("the result of another model")
def _(found: Case) -> None:
    other = case("log", TRANSLATION)
    found.document["result"], found.files = other.document["result"], other.files


@attack("an ancestor with another record", index=TRANSLATION)
def _(found: Case) -> None:
    for relative in found.document["lineage"]:
        relative["record"] = found.document["record"]


@attack("other inputs beside the record", index=TRANSLATION)
def _(found: Case) -> None:
    own, model, dataset = found.document["lineage"]
    assert own["parents"] == [model["address"]]
    own["parents"] = [dataset["address"]]


@attack("an ancestor with another name's id")
def _(found: Case) -> None:
    for relative in found.document["lineage"]:
        relative["id"] = "6fa459ea-ee8a-4ca4-894e-db77e160355e"


@attack("an input with another result", index=TRANSLATION)
def _(found: Case) -> None:
    for relative in found.document["lineage"]:
        if relative["result"]:
            relative["result"]["commitment"] = "00" * 32


# --- the ledger's state -------------------------------------------------------------------------------------------


def _state(found: Case, **changed: bytes) -> tuple[bytes, list[bytes]]:
    """The state root and the nodes of a ledger on which everything in the document is true."""
    root = read_trust_root(found.trust)
    nodes: dict[bytes, bytes] = {}
    kind = next(kind for kind in Kind if kind.label == found.document["kind"])
    code = clone_code(root.definitions[kind], bytes.fromhex(found.document["record"]))
    address = bytes.fromhex(found.document["address"][2:])
    storage = {RESULT: changed.get("result", b"\1" * 32), REVOCATION: changed.get("revocation", bytes(32))}
    storage |= {SUCCESSOR: changed.get("successor", bytes(32)), ATTESTATIONS: changed.get("attestations", bytes(32))}
    return fake_state.state_root({address: fake_state.Contract(code, storage)}, nodes), list(nodes.values())


@attack("no proof")
def _(found: Case) -> None:
    found.document["proof"] = None


@attack("an invented state under the real header")
def _(found: Case) -> None:
    found.use(nodes=_state(found)[1])


@attack("an invented header and state")
def _(found: Case) -> None:
    root, nodes = _state(found)
    found.use(nodes=nodes, block=SealedHeader(fake_state.header_of(root, 9, 1_800_000_000)))


@attack("an invented state under a header without seals", "qbft")
def _(found: Case) -> None:
    root, nodes = _state(found)
    found.use(nodes=nodes, block=SealedHeader(fake_state.header_of(root, 9, 1_800_000_000)))


@attack("a later time in the header")
def _(found: Case) -> None:
    items = rlp.decode(found.header.encoded)
    assert isinstance(items, list)
    items[11] = (1_900_000_000).to_bytes(4, "big")
    found.use(block=SealedHeader(rlp.encode(items)))


@attack("a later time in a sealed header", "qbft")
def _(found: Case) -> None:
    items = rlp.decode(found.header.encoded)
    assert isinstance(items, list)
    items[11] = (1_900_000_000).to_bytes(4, "big")
    found.proof["block"]["header"] = base64.b64encode(rlp.encode(items)).decode()


@attack("a revocation hidden by leaving out its node", "lab")
def _(found: Case) -> None:
    root, nodes = _state(found, revocation=b"\2" * 32)
    found.use(block=sealed(root, HONEST[:3]), nodes=[node for node in nodes if b"\2" * 32 not in node])


@attack("a revocation hidden by an empty storage", "lab")
def _(found: Case) -> None:
    root, nodes = _state(found, revocation=b"\2" * 32)
    _, others = _state(found)
    found.use(block=sealed(root, HONEST[:3]), nodes=[*others, *nodes[-1:]])


@attack("a newer version hidden by leaving out its node", "lab", DATASET)
def _(found: Case) -> None:
    root, nodes = _state(found, result=bytes(32), successor=b"\2" * 32)
    found.use(block=sealed(root, HONEST[:3]), nodes=[node for node in nodes if b"\2" * 32 not in node])


@attack("more attestations than any registry accepts", "lab", DATASET)
def _(found: Case) -> None:
    root, nodes = _state(found, result=bytes(32), attestations=b"\2" * 32)
    found.use(block=sealed(root, HONEST[:3]), nodes=nodes)


@attack("a revocation that isn't on the ledger yet")
def _(found: Case) -> None:
    found.document["revoked"] = {"reason": "wrong labels", "at": 1_700_000_000, "anchored": False}


@attack("a revocation", "lab", DATASET)
def _(found: Case) -> None:
    root, nodes = _state(found, result=bytes(32), revocation=b"\2" * 32)
    found.use(block=sealed(root, HONEST[:3]), nodes=nodes)


@attack("an ancestor that isn't on the ledger", "lab")
def _(found: Case) -> None:
    root, nodes = _state(found)
    found.use(block=sealed(root, HONEST[:3]), nodes=nodes)


for _position in (0, -1):

    @attack(f"node {_position} of the tries left out")
    def _(found: Case, position: int = _position) -> None:
        found.proof["nodes"].pop(position)

    @attack(f"node {_position} of the tries changed")
    def _(found: Case, position: int = _position) -> None:
        node = bytearray(found.nodes[position])
        node[-1] ^= 1
        found.proof["nodes"][position] = base64.b64encode(node).decode()


def _with_root_node(found: Case, node: bytes) -> None:
    found.use(block=sealed(keccak256(node), HONEST[:3]), nodes=[node])


for _name, _node in {
    "a trie's node with leading zeros": b"\xf8\x00" + b"\x80" * 17,
    "a trie's node in the long form": b"\xf8\x11" + b"\x80" * 17,
    "a trie's node with bytes after it": b"\xd1" + b"\x80" * 17 + b"\0",
    "an empty list as a trie's node": b"\xc0",
    "a trie's node that leads nowhere": rlp.encode([b"\0", bytes(32)]),
    "a trie's node that isn't a list": rlp.encode(b"node"),
    "a trie's node with three items": rlp.encode([b"", b"", b""]),
}.items():

    @attack(_name, "lab")
    def _(found: Case, node: bytes = _node) -> None:
        _with_root_node(found, node)


@attack("a trie's node of a thousand nested lists", "lab")
def _(found: Case) -> None:
    node = b"\xc0"
    for _ in range(1000):
        node = rlp._with_length(0xC0, node)
    _with_root_node(found, node)


# --- seals --------------------------------------------------------------------------------------------------------


def _sealed(name: str, by: list[Sealer], listed: list[Sealer] = HONEST, **options: Any) -> None:
    @attack(name, "lab")
    def _(found: Case) -> None:
        found.use(block=sealed(found.header.state_root, by, listed, **options))


_sealed("two of four seals", HONEST[:2])
_sealed("one seal three times", HONEST[:1] * 3)
_sealed("no seals", [])
_sealed("seals of strangers", EVIL)
_sealed("seals of strangers, who are listed", EVIL, EVIL)
_sealed("two real seals and two of strangers", HONEST[:2] + EVIL[:2])
_sealed("seals that were made malleable", HONEST, high=True)


@attack("real keys with seals of strangers", "lab")
def _(found: Case) -> None:
    found.use(block=SealedHeader(sealed(found.header.state_root, EVIL).header, [one.public for one in HONEST]))


@attack("more keys than seals", "lab")
def _(found: Case) -> None:
    found.proof["block"]["keys"].append(found.proof["block"]["keys"][0])


@attack("a key that is not a point of the curve", "lab")
def _(found: Case) -> None:
    found.proof["block"]["keys"][0] = base64.b64encode(b"\1" * 64).decode()


@attack("seals of another block", "lab")
def _(found: Case) -> None:
    real, other = (rlp.decode(one.header) for one in (sealed(bytes(32), HONEST), sealed(b"\1" * 32, EVIL, block=101)))
    assert isinstance(real, list)
    assert isinstance(other, list)
    other[12], other[3] = real[12], found.header.state_root
    found.use(block=SealedHeader(rlp.encode(other), [one.public for one in HONEST]))


def _changed(name: str, headers: Callable[[], list[SealedHeader]]) -> None:
    @attack(f"new validators, {name}", "lab")
    def _(found: Case) -> None:
        found.use(changes=[headers()], block=sealed(found.header.state_root, EVIL, EVIL))


_changed("sealed only by themselves", lambda: change(EVIL, EVIL, count=5))
_changed("sealed by one real one", lambda: change(EVIL, [*HONEST[:1], *EVIL], count=5))
_changed("in one proposer's header", lambda: change(EVIL, HONEST, count=1))
_changed(
    "in headers that aren't consecutive",
    lambda: [*change(EVIL, HONEST, count=1), *change(EVIL, HONEST, count=1, block=70)],
)
_changed("in one of two headers", lambda: _followed(change(EVIL, HONEST, count=1), HONEST))
_changed("before the pinned block", lambda: change(EVIL, HONEST, block=5))


def _followed(headers: list[SealedHeader], listed: list[Sealer]) -> list[SealedHeader]:
    """A proposer's forged list, and the next header with the real one."""
    last = Header(headers[-1].header)
    return [*headers, sealed(bytes(32), HONEST, listed, block=last.number + 1, parent=last.hash)]


@attack("new validators left out", "qbft-other-validators", 0)
def _(found: Case) -> None:
    found.use(changes=[])


# --- logs and witnesses -------------------------------------------------------------------------------------------


def _note(found: Case) -> Note:
    return Note.parse(found.proof["log"]["checkpoint"])


def _log_key(found: Case) -> VerifierKey:
    return VerifierKey(found.trust["log"]["key"])


@attack("no checkpoint")
def _(found: Case) -> None:
    found.use(log=None)


@attack("a checkpoint without signatures")
def _(found: Case) -> None:
    found.proof["log"]["checkpoint"] = f"{_note(found).text}\n"


def _own_log(found: Case, name: str) -> None:
    """An invented state, logged by an attacker's log of this name."""
    secret = Ed25519PrivateKey.from_private_bytes(bytes(32))
    key = verifier_key(name, secret.public_key().public_bytes_raw())
    root, nodes = _state(found)
    header = fake_state.header_of(root, 9, 1_800_000_000)
    tree = Tree([header])
    text = Checkpoint(name, 1, tree.root).text
    found.use(nodes=nodes, block=SealedHeader(header))
    found.proof["log"] = {"checkpoint": str(Note(text, (sign_note(text, key, secret.sign),))), "index": 0, "hashes": []}


@attack("an attacker's log")
def _(found: Case) -> None:
    _own_log(found, "attacker")


@attack("an attacker's log with the name of the real one")
def _(found: Case) -> None:
    _own_log(found, _log_key(found).name)


@attack("an attacker's log with the name and the key's id of the real one")
def _(found: Case) -> None:
    key = _log_key(found)
    _own_log(found, key.name)
    note = _note(found)
    (name, signature) = note.signatures[0]
    real = hashlib.sha256(key.name.encode() + b"\n" + key.key).digest()[:4]
    found.proof["log"]["checkpoint"] = str(Note(note.text, ((name, real + signature[4:]),)))


@attack("a checkpoint of another size")
def _(found: Case) -> None:
    log = found.proof["log"]
    lines = log["checkpoint"].split("\n")
    log["checkpoint"] = "\n".join([lines[0], str(int(lines[1]) + 1), *lines[2:]])


@attack("a header that the log doesn't have")
def _(found: Case) -> None:
    root, nodes = _state(found)
    found.use(nodes=nodes, block=SealedHeader(fake_state.header_of(root, 9, 1_800_000_000)))


@attack("another position in the log")
def _(found: Case) -> None:
    found.proof["log"]["index"] += 1


@attack("a hash too many in the log's proof")
def _(found: Case) -> None:
    found.proof["log"]["hashes"].append(base64.b64encode(bytes(32)).decode())


@attack("a checkpoint without its witness", "log-with-witness", 0)
def _(found: Case) -> None:
    note = _note(found)
    found.proof["log"]["checkpoint"] = str(Note(note.text, note.signatures[:1]))


@attack("a witness's signature with another time", "log-with-witness", 0)
def _(found: Case) -> None:
    note = _note(found)
    name, signature = note.signatures[1]
    later = signature[:4] + (2**31).to_bytes(8, "big") + signature[12:]
    found.proof["log"]["checkpoint"] = str(Note(note.text, (note.signatures[0], (name, later))))


@attack("the log as its own witness", "log-with-witness", 0)
def _(found: Case) -> None:
    note, witness = _note(found), VerifierKey(found.trust["log"]["witnesses"][0])
    forged = Ed25519PrivateKey.from_private_bytes(bytes(32))
    key = verifier_key(witness.name, forged.public_key().public_bytes_raw(), WITNESS)
    signatures = note.signatures[0], sign_note(note.text, key, forged.sign, time=1_800_000_000)
    found.proof["log"]["checkpoint"] = str(Note(note.text, signatures))


@attack("one witness under two names", "log-with-witness", 0)
def _(found: Case) -> None:
    witness = VerifierKey(found.trust["log"]["witnesses"][0])
    twin = verifier_key("twin", witness.key[1:], WITNESS)
    finality = Log(found.trust["log"]["key"], (witness.text, twin.text), 2)
    found.trust = trust_root_document(replace(read_trust_root(found.trust), finality=finality))
    note = _note(found)
    found.proof["log"]["checkpoint"] = str(Note(note.text, (*note.signatures, ("twin", note.signatures[1][1]))))
