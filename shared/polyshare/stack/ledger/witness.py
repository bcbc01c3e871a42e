"""A small witness of transparency logs, for partners who have none (https://c2sp.org/tlog-witness).

The witness signs a log's checkpoint only if the checkpoint's tree extends the tree that the witness signed before. So
the log's operator can't rewrite the log unnoticed.
"""

from __future__ import annotations

import base64
import binascii
import json
import threading
import time
from collections.abc import Sequence
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from polyshare.core.disk.private_files import write_private
from polyshare.core.domain.tree import check_growth
from polyshare.errors import Invalid, Mismatch
from polyshare.registry.ledger import read_secret
from polyshare.verify.ledger import WITNESS, Checkpoint, Note, VerifierKey, sign_note, signature_line, verifier_key

_LONGEST = 64 * 1024  # bytes of a request


class WitnessSigner:
    """A witness's key, and the checkpoint of each log that it signed last."""

    def __init__(self, folder: Path, name: str, logs: Sequence[VerifierKey]) -> None:
        from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        self._folder, self._logs, self._lock = folder, {log.name: log for log in logs}, threading.Lock()
        self._secret = Ed25519PrivateKey.from_private_bytes(read_secret(folder / "witness.key"))
        self.key = verifier_key(name, self._secret.public_key().public_bytes_raw(), WITNESS)

    def add_checkpoint(self, body: bytes) -> tuple[int, str]:
        """The status and the text of the answer to a request."""
        try:
            old, proof, note = _parse(body)
            checkpoint = note.checkpoint
        except Invalid as error:
            return 400, f"{error.message}\n"
        log = self._logs.get(checkpoint.origin)
        if log is None:
            return 404, f"unknown log {checkpoint.origin}\n"
        if not note.signed_by(log):
            return 403, "the log did not sign this checkpoint\n"
        if old > checkpoint.size:
            return 400, "the old size is larger than the checkpoint's\n"
        with self._lock:
            known = self._known(log)
            if old != known.size:
                return 409, f"{known.size}\n"
            try:
                if old:
                    check_growth(old, known.root, checkpoint.size, checkpoint.root, proof)
                elif proof:
                    return 400, "the first checkpoint has no proof\n"
            except Mismatch as error:
                return (409 if old == checkpoint.size else 422), f"{error.message}\n"
            state = {"size": checkpoint.size, "root": checkpoint.root.hex()}
            write_private(self._file(log), json.dumps(state))  # before the signature leaves
            return 200, signature_line(*sign_note(note.text, self.key, self._secret.sign, time=int(time.time())))

    def _known(self, log: VerifierKey) -> Checkpoint:
        try:
            state = json.loads(self._file(log).read_bytes())
        except FileNotFoundError:
            return Checkpoint(log.name, 0, b"")
        return Checkpoint(log.name, int(state["size"]), bytes.fromhex(state["root"]))

    def _file(self, log: VerifierKey) -> Path:
        since = f"-{log.since}" if log.since else ""
        return self._folder / f"{log.key.hex()}{since}.json"


def serve_witness(signer: WitnessSigner, host: str, port: int) -> ThreadingHTTPServer:
    """A server for `POST /add-checkpoint`, not yet running."""

    class Handler(BaseHTTPRequestHandler):
        timeout = 10

        def do_POST(self) -> None:
            length = self.headers.get("content-length", "")
            if self.path != "/add-checkpoint" or not length.isdecimal() or int(length) > _LONGEST:
                self.send_error(404 if self.path != "/add-checkpoint" else 413)
                return
            status, text = signer.add_checkpoint(self.rfile.read(int(length)))
            answer = text.encode()
            self.send_response(status)
            is_size = status == 409 and text.strip().isdecimal()
            self.send_header("content-type", "text/x.tlog.size" if is_size else "text/plain; charset=utf-8")
            self.send_header("content-length", str(len(answer)))
            self.end_headers()
            self.wfile.write(answer)

        def log_message(self, *arguments: object) -> None:
            pass

    server = ThreadingHTTPServer((host, port), Handler)
    server.daemon_threads = True
    return server


def _parse(body: bytes) -> tuple[int, list[bytes], Note]:
    """The old size, the consistency proof and the checkpoint. Raises Invalid."""
    try:
        head, _, note = body.decode().partition("\n\n")
        first, *lines = head.split("\n")
        word, _, number = first.partition(" ")
        if word != "old" or not number.isdecimal() or len(number) > 16 or len(lines) > 63:
            raise ValueError("the first line is not 'old SIZE'")
        proof = [base64.b64decode(line, validate=True) for line in lines]
    except (ValueError, binascii.Error) as error:
        raise Invalid(f"this is not a request to a witness: {error}") from error
    return int(number), proof, Note.parse(note)
