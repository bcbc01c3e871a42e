"""reproduce."""

from __future__ import annotations

import click

from polyshare.cli.attestations import COLOURS, AttestOptions, print_attestation, with_attest
from polyshare.cli.output import Output, echo, mark, style, with_json
from polyshare.domain.migrated import RELEASE
from polyshare.errors import Unavailable
from polyshare.stack.layout import Layout
from polyshare.verify.migrated import migration

_WORDS = {
    "MATCH": "the same bytes as registered",
    "MISMATCH": "other bytes than registered, on the same class of machine",
    "DIFFERENT-ENVIRONMENT": "other bytes than registered, under other conditions: this proves nothing",
}


@click.command()
@click.argument("ref")
@with_json
@with_attest
def reproduce(out: Output, ref: str, attest: AttestOptions) -> int:
    """Repeat a training or an evaluation on this machine, and compare the files with the registered ones.

    The inputs are verified, and the job runs in the same environment without network. Exit code 0: the same
    bytes; 1: other bytes; 2: other bytes, but this machine differs from the first, or the first run resumed from a
    lost attempt.
    """
    from polyshare.client.trust.reproduce import reproduce as repeat

    with out.client() as client:
        document = client.checked_document(ref, proven=False)
        try:
            found = repeat(client, document, Layout.find().environments, lambda text: out.note(text.rstrip("\n")))
        except Unavailable as error:
            if not migration(document):
                raise
            raise Unavailable(error.message, f"This model was registered with release {RELEASE}.") from error
        other = ", ".join(path for path, is_same in found.files.items() if not is_same)
        made = attest(client, document, found.outcome, found.machine, f"other bytes: {other}"[:1000] if other else "")

    def print_text() -> None:
        for path, is_same in found.files.items():
            echo(f"  {mark('✓', 'green') if is_same else mark('✗', 'red')} {path}")
        if found.first_checkpoint:
            echo(f"  the first checkpoint that differs: {found.first_checkpoint}")
        for name, difference in found.differs.items():
            echo(f"  the first run differs in {name}: {difference}")
        echo(f"{style(found.outcome, fg=COLOURS[found.outcome], bold=True)}: {_WORDS[found.outcome]}")
        print_attestation(made)

    out.answer({"found": found, "attestation": made}, print_text)
    return {"MATCH": 0, "MISMATCH": 1}.get(found.outcome, 2)
