"""A transparency log of block headers, for the embedded chain, whose blocks have no signatures of validators.

The operator signs each header that a proof uses, and independent *witnesses* sign too. Headers are the leaves of a
Merkle tree that only grows. A *checkpoint* is the tree's signed size and root hash. Each header contains its parent's
hash, so the newest covers all blocks before it. A witness signs only trees that extend the tree it signed before, so a
rewritten history would need other witnesses.

The formats and the protocol are those of public transparency logs, so their witnesses work here:
https://c2sp.org/tlog-witness
"""

from __future__ import annotations

import base64
import enum
import fcntl
import json
import os
import re
import secrets
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path

from polyshare.core.api import LogProof
from polyshare.core.disk.full import unavailable_if_full
from polyshare.core.disk.private_files import write_private
from polyshare.core.domain.tree import Tree
from polyshare.core.domain.trust_root import Log
from polyshare.errors import Invalid, Misconfigured
from polyshare.verify.ledger import Checkpoint, Header, Note, VerifierKey, sign_note, verifier_key

_WITNESS_SECONDS = 3.0  # the time limit for a witness's whole answer
_SILENT_SECONDS = 10.0  # a witness that gave no valid signature is not asked again for this time
_RENEW_SECONDS = 10.0  # when a checkpoint is this old, witnesses are asked for signatures with a new date
_LARGEST_ANSWER = 64 * 1024
_LENGTH = 4  # bytes before each header in the file
_SIZE = re.compile(r"\s*[0-9]{1,16}\s*")


@dataclass(frozen=True, slots=True)
class Witness:
    """A witness: the URL before `/add-checkpoint`, and its verifier key."""

    url: str
    key: VerifierKey


class Standing(enum.StrEnum):
    """A witness's answer to a checkpoint."""

    SIGNS = "signs this log"
    NOT_ASKED = "was not asked yet"
    SILENT = "does not answer"
    UNKNOWN = "does not know this log"
    AHEAD = "has signed entries that this log lacks"


_REFUSALS: dict[int, Standing] = {
    HTTPStatus.FORBIDDEN: Standing.UNKNOWN,
    HTTPStatus.NOT_FOUND: Standing.UNKNOWN,
    HTTPStatus.CONFLICT: Standing.AHEAD,
    HTTPStatus.UNPROCESSABLE_ENTITY: Standing.AHEAD,
}


@dataclass(frozen=True, slots=True)
class _Answer:
    standing: Standing
    signatures: tuple[tuple[str, bytes], ...] = ()


class HeaderLog:
    """The log in a folder: its key, its headers and its newest checkpoint. Several processes can use it."""

    def __init__(self, folder: Path) -> None:
        self._folder, self._tree, self._read = folder, Tree(()), 0
        self._newest = b""
        self._sizes: dict[str, int] = {}  # by witness URL: the size of the tree that the witness signed last
        self._silent: dict[str, float] = {}  # by witness URL: the monotonic time until which it is not asked

    @property
    def key(self) -> VerifierKey:
        """The log's public key, which verifiers save in their trust root. The first call creates the log."""
        from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

        public = Ed25519PrivateKey.from_private_bytes(self._secret()).public_key().public_bytes_raw()
        return verifier_key(f"polyshare/{public.hex()[:16]}", public).log_since(self._since())

    def header_for(self, newest: bytes) -> bytes:
        """Choose the header for a proof: the log's last header if it has the same state as `newest`, or else `newest`.

        A restart of the node makes new blocks without new records. If these blocks were logged, an earlier backup would
        lack log entries although it lacks no record.
        """
        with self._locked():
            self._load()
            is_same = self._newest and Header(self._newest).state_root == Header(newest).state_root
            return self._newest if is_same else newest

    def replace(self, now: int) -> None:
        """Continue as a new log with the same key and headers, which witnesses and verifiers have to accept."""
        with self._locked():
            (self._folder / "checkpoint").unlink(missing_ok=True)
            write_private(self._folder / "since", str(max(now, self._since() + 1)))

    def ask_witnesses(self) -> list[tuple[Witness, Standing]]:
        """Whether each witness still signs this log."""
        with self._locked():
            self._load()
            if not self._tree.size:  # there is no checkpoint to sign yet
                return [(witness, Standing.NOT_ASKED) for witness in self.witnesses()]
            note = self._own_note()
            return [(witness, self._ask(witness, note).standing) for witness in self.witnesses()]

    def trust(self) -> Log:
        """Return the log's part of a trust root: its key, and the witnesses, of which more than half must sign."""
        witnesses = self.witnesses()
        return Log(self.key.text, tuple(one.key.text for one in witnesses), len(witnesses) // 2 + 1 if witnesses else 0)

    def witnesses(self) -> list[Witness]:
        """Raises Misconfigured."""
        try:
            rows = json.loads((self._folder / "witnesses.json").read_bytes())
            return [Witness(str(row["url"]), VerifierKey(str(row["key"]))) for row in rows]
        except FileNotFoundError:
            return []
        except (OSError, ValueError, KeyError, TypeError, Invalid) as error:
            raise Misconfigured(f"{self._folder / 'witnesses.json'} is malformed: {error}") from error

    def set_witnesses(self, witnesses: Sequence[Witness]) -> None:
        rows = [{"url": witness.url, "key": witness.key.text} for witness in witnesses]
        with self._locked():
            write_private(self._folder / "witnesses.json", json.dumps(rows, indent=2).encode())

    def prove(self, header: bytes, known: int = 0, *, newest_at: int | None = None) -> LogProof:
        """Prove that the log has a header. If it's new, add it, sign a checkpoint and ask the witnesses to sign too.

        `known` is the size of the log that the caller saw last. With `newest_at`, the proof also shows that the header
        was still the newest at that time: the checkpoint gets dated signatures, and the log does not grow.
        """
        with unavailable_if_full("the ledger"), self._locked():
            self._load()
            if header != self._newest:
                self._append(header)
            index = self._tree.size - 1
            checkpoint = self._checkpoint()
            if checkpoint is None or self._needs_signatures(checkpoint, newest_at):
                checkpoint = self._sign(checkpoint)
            if newest_at is not None:
                checkpoint = self._dated(checkpoint, newest_at)
            growth = self._tree.prove_growth(known) if known <= self._tree.size else []
            return LogProof(str(checkpoint), index, self._tree.prove(index), growth)

    def _append(self, header: bytes) -> None:
        with (self._folder / "headers").open("r+b" if self._read else "w+b") as file:
            file.truncate(self._read)  # a crash can leave half a header
            file.seek(self._read)
            file.write(len(header).to_bytes(_LENGTH, "big") + header)
            file.flush()
            os.fsync(file.fileno())
            self._read = file.tell()
        self._add(header)

    def _add(self, header: bytes) -> None:
        self._tree.append(header)
        self._newest = header

    def _load(self) -> None:
        """Read headers that other processes added."""
        try:
            with (self._folder / "headers").open("rb") as file:
                file.seek(self._read)
                while len(length := file.read(_LENGTH)) == _LENGTH:
                    header = file.read(int.from_bytes(length, "big"))
                    if len(header) < int.from_bytes(length, "big"):
                        return
                    self._add(header)
                    self._read = file.tell()
        except FileNotFoundError:
            return

    def _checkpoint(self) -> Note | None:
        try:
            return Note.parse((self._folder / "checkpoint").read_text())
        except FileNotFoundError:
            return None

    def _needs_signatures(self, note: Note, now: int | None) -> bool:
        if note.checkpoint.size != self._tree.size or self._lacks_witnesses(note):
            return True
        return now is not None and self._has_old_signatures(now)

    def _lacks_witnesses(self, note: Note) -> bool:
        return any(not note.signed_by(witness.key) for witness in self._asked())

    def _has_old_signatures(self, now: int) -> bool:
        """Whether the witnesses' signatures are due for renewal.

        The age is that of the checkpoint's file, not of the signatures. Otherwise a witness with a slow clock would be
        asked for every proof.
        """
        age = now - (self._folder / "checkpoint").stat().st_mtime
        return abs(age) >= _RENEW_SECONDS and bool(self._asked())

    def _asked(self) -> list[Witness]:
        return [one for one in self.witnesses() if self._silent.get(one.url, 0.0) < time.monotonic()]

    def _own_note(self) -> Note:
        key = self.key
        text = Checkpoint(key.name, self._tree.size, self._tree.root).text
        return Note(text, (sign_note(text, key, self._signature),))

    def _dated(self, note: Note, now: int) -> Note:
        return Note(note.text, (*note.signatures, sign_note(note.text, self.key.dating, self._signature, time=now)))

    def _signature(self, message: bytes) -> bytes:
        from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

        return Ed25519PrivateKey.from_private_bytes(self._secret()).sign(message)

    def _sign(self, before: Note | None) -> Note:
        """Sign and save a checkpoint of the current tree, with the signatures of the witnesses.

        If the log has not grown since the checkpoint `before`, a witness that doesn't sign now keeps its earlier
        signature.
        """
        note = self._own_note()
        signatures = list(note.signatures)
        if witnesses := self._asked():
            with ThreadPoolExecutor(len(witnesses)) as threads:
                answers = list(threads.map(lambda witness: self._ask(witness, note), witnesses))
            signatures += [one for answer in answers for one in answer.signatures]
        if before is not None and before.text == note.text:
            signatures += before.signatures
        candidates = Note(note.text, tuple(signatures))
        cosigned = (candidates.signature_of(witness.key) for witness in self.witnesses())
        note = Note(note.text, (*note.signatures, *filter(None, cosigned)))
        write_private(self._folder / "checkpoint", str(note).encode())
        return note

    def _ask(self, witness: Witness, note: Note) -> _Answer:
        """Ask a witness for its signature. An invalid one counts as no answer."""
        import httpx

        self._silent[witness.url] = time.monotonic() + _SILENT_SECONDS
        try:
            status, answer = self._submit(witness, note)
            if status != HTTPStatus.OK:
                return _Answer(_REFUSALS.get(status, Standing.SILENT))
            signed = Note.parse(f"{note.text}\n{answer}")
        except (httpx.HTTPError, httpx.InvalidURL, Invalid):
            return _Answer(Standing.SILENT)
        # Keep only the witness's own, because a note can have only a limited number of signatures.
        for one in signed.signatures:
            if Note(note.text, (one,)).signed_by(witness.key):
                self._sizes[witness.url] = self._tree.size
                self._silent.pop(witness.url)
                return _Answer(Standing.SIGNS, (one,))
        return _Answer(Standing.SILENT)

    def _submit(self, witness: Witness, note: Note) -> tuple[int, str]:
        """Send a checkpoint, with the proof that it extends the one that the witness signed last."""

        def post(old: int) -> tuple[int, str]:
            proof = "".join(f"{base64.b64encode(one).decode()}\n" for one in self._tree.prove_growth(old))
            return _post(f"{witness.url}/add-checkpoint", f"old {old}\n{proof}\n{note}".encode())

        status, answer = post(self._sizes.get(witness.url, 0))
        states_its_size = status == HTTPStatus.CONFLICT and _SIZE.fullmatch(answer)
        if states_its_size and int(answer) <= self._tree.size:
            return post(int(answer))
        return status, answer

    def _since(self) -> int:
        try:
            return int((self._folder / "since").read_text())
        except FileNotFoundError:
            return 0

    def _secret(self) -> bytes:
        self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        return read_secret(self._folder / "log.key")

    @contextmanager
    def _locked(self) -> Iterator[None]:
        self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        with (self._folder / "lock").open("a") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            yield


def _post(url: str, body: bytes) -> tuple[int, str]:
    """The status and text of an answer. Raises httpx.HTTPError if it is too slow or too long."""
    import httpx

    until, text = time.monotonic() + _WITNESS_SECONDS, b""
    with httpx.stream("POST", url, content=body, timeout=_WITNESS_SECONDS) as answer:
        for piece in answer.iter_bytes():
            text += piece
            if len(text) > _LARGEST_ANSWER or time.monotonic() > until:
                raise httpx.ReadTimeout("the answer is too slow or too long")
        return answer.status_code, text.decode(errors="replace")


def read_secret(path: Path) -> bytes:
    """The secret Ed25519 key in a file, which the first call creates. Raises Misconfigured."""
    if not path.exists():
        draft = path.with_name(f".{path.name}.{secrets.token_hex(4)}")
        write_private(draft, secrets.token_bytes(32).hex().encode())
        with suppress(FileExistsError):  # another process created it first: that key counts
            os.link(draft, path)
        draft.unlink()
    try:
        secret = bytes.fromhex(path.read_text())
    except (OSError, ValueError) as error:
        raise Misconfigured(f"the key {path} can't be read: {error}") from error
    if len(secret) != 32:
        raise Misconfigured(f"{path} is not an Ed25519 key of 64 hexadecimal digits")
    return secret
