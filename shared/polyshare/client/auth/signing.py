"""Signs registrations, moves of aliases and attestations with `ssh-keygen`, using a key file or an SSH agent."""

from __future__ import annotations

import subprocess
from pathlib import Path

from polyshare.core.domain.signature import NAMESPACE, parse_key
from polyshare.errors import Misconfigured

_SECONDS = 120  # to enter a passphrase, or to touch a token


def sign(key: Path, statement: bytes) -> str:
    """Sign a statement, and return the signature in base64.

    `key` is the file of the private key, or of the public key if an SSH agent has the private one.
    """
    command = ["ssh-keygen", "-q", "-Y", "sign", "-n", NAMESPACE, "-f", str(key.expanduser())]
    try:
        public = key.expanduser().with_name(key.name.removesuffix(".pub") + ".pub")
        parse_key(public.read_text("utf-8", "replace"))
        done = subprocess.run(command, input=statement, capture_output=True, timeout=_SECONDS, check=True)
    except (OSError, UnicodeError, subprocess.TimeoutExpired) as error:
        raise Misconfigured(f"can't sign with {key}: {error}") from error
    except subprocess.CalledProcessError as error:
        first, *more = error.stderr.decode(errors="replace").strip().splitlines() or [""]
        raise Misconfigured(f"can't sign with {key}: {first}", *more) from error
    return "".join(line for line in done.stdout.decode().splitlines() if not line.startswith("-----"))


def signer(organisation: str | None) -> str:
    if organisation is None:
        raise Misconfigured("to sign, name your organisation")
    return organisation
