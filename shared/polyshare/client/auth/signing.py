"""Signs registrations with an SSH key, by OpenSSH: with a key file, or with a key that an SSH agent keeps."""

from __future__ import annotations

import subprocess
from pathlib import Path
from typing import TYPE_CHECKING

from polyshare.api import RegisterModel
from polyshare.domain.manifest import commitment
from polyshare.errors import Conflict, Misconfigured
from polyshare.verify.document import content_of
from polyshare.verify.signature import NAMESPACE, parse_key, training_root

if TYPE_CHECKING:
    from polyshare.client.methods.reading import Reading

_SECONDS = 120  # to enter a passphrase, or to touch a token


def sign(key: Path, statement: bytes) -> str:
    """An SSH signature in base64. `key` is a private key's file, or the public one's if an agent has it."""
    command = ["ssh-keygen", "-q", "-Y", "sign", "-n", NAMESPACE, "-f", str(key.expanduser())]
    try:
        public = key.expanduser().with_name(key.name.removesuffix(".pub") + ".pub")
        parse_key(public.read_text())
        done = subprocess.run(command, input=statement, capture_output=True, timeout=_SECONDS, check=True)
    except (OSError, UnicodeError, subprocess.TimeoutExpired) as error:
        raise Misconfigured(f"can't sign with {key}: {error}") from error
    except subprocess.CalledProcessError as error:
        raise Misconfigured(f"can't sign with {key}: {error.stderr.decode(errors='replace').strip()}") from error
    return "".join(line for line in done.stdout.decode().splitlines() if not line.startswith("-----"))


def pin_training(client: Reading, request: RegisterModel, source: str | None) -> bytes:
    """The root of a training to sign: see `training_root`. `source` is the content root of its code.

    Inputs are verified and named by their ids, the environment by its digest: so the registry can't choose others.
    """
    from polyshare.sandbox.environment import resolve

    if "@sha256:" not in request.image:
        request.image = resolve(request.image)
    named = dict(request.inputs) if request.dataset is None else {**request.inputs, "dataset": request.dataset}
    commitments = {}
    for channel, reference in named.items():
        document = client.checked_document(reference)
        content = content_of(document)
        if content is None:
            raise Conflict(f"{reference} has no files yet: a training can use it when it is finished")
        commitments[channel] = commitment(bytes.fromhex(content.salt), bytes.fromhex(content.root)).hex()
        named[channel] = document.id
    request.dataset, request.inputs = named.pop("dataset", None), named
    return training_root(
        {
            "environment": request.image,
            "inputs": commitments,
            "parameters": request.parameters,
            "program": request.program if source else None,
            "source": source,
        }
    )


def signer(organisation: str | None) -> str:
    if organisation is None:
        raise Misconfigured("to sign, name your organisation")
    return organisation
