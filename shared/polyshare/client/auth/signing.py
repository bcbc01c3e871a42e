"""Signs registrations with an SSH key, by OpenSSH: with a key file, or with a key that an SSH agent keeps."""

from __future__ import annotations

import subprocess
from pathlib import Path

from polyshare.core.domain.signature import NAMESPACE, parse_key
from polyshare.errors import Misconfigured

_SECONDS = 120  # to enter a passphrase, or to touch a token


def sign(key: Path, statement: bytes) -> str:
    """An SSH signature in base64. `key` is a private key's file, or the public one's if an agent has it."""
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
