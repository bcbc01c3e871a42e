"""The command `polyshare reproduce`, which repeats a training or an evaluation here, and compares the files.

Some frameworks save the same model as different bytes in each run. The model's translation, its ONNX version, can then
show that the models are the same. For files that no translation covers, the training may run once more: if they differ
between the two local runs too, their bytes prove nothing, and the exit code is 2.
"""

from __future__ import annotations

from functools import partial

import click

from polyshare.cli.attestations import COLOURS, AttestOptions, print_attestation, with_attest
from polyshare.cli.options import ALLOW_REVOKED
from polyshare.cli.output import Output, echo, mark, style, with_json
from polyshare.client.trust import stored_definitions
from polyshare.core.earlier.format_1 import RELEASE
from polyshare.errors import Unavailable
from polyshare.stack.folder import Layout
from polyshare.verify.checks import migration

_WORDS = {
    "MATCH": "the same bytes as registered",
    "SAME-MODEL": "the same model in other bytes, as far as the lines above show",
    "MISMATCH": "other bytes than registered, on the same class of machine",
    "DIFFERENT-ENVIRONMENT": "other bytes than registered, for the reasons above: this proves nothing",
}


@click.command()
@click.argument("ref")
@click.option(
    "--trust-environment",
    is_flag=True,
    help="Install the job's environment from the registry, even if no known release has it.",
)
@ALLOW_REVOKED
@with_json
@with_attest
def reproduce(out: Output, ref: str, trust_environment: bool, allow_revoked: bool, attest: AttestOptions) -> int:
    """Repeat a training or an evaluation on this machine, and compare the files with the registered ones.

    The inputs are verified, and the job runs in the same environment without network. Exit code 0: the same
    bytes, or the same model in other bytes; 1: another result; 2: another result, but this machine differs from the
    first, the first run resumed from a lost attempt, or files without a translation differ in each run.
    """
    from polyshare.runner.local import reproduce as repeat

    def say(text: str) -> None:
        out.note(text.rstrip("\n"))

    with out.client() as client:
        document = client.checked_document(ref, proven=False)
        try:
            found = repeat(
                client,
                document,
                partial(stored_definitions, client),
                Layout.find().environments,
                say,
                trust_environment=trust_environment,
                allow_revoked=allow_revoked,
            )
        except Unavailable as error:
            if not migration(document):
                raise
            raise Unavailable(error.message, f"This model was registered with release {RELEASE}.") from error
        made = attest(client, document, found.outcome, found.machine, found.detail)

    def print_text() -> None:
        for path, is_same in found.files.items():
            if is_same:
                echo(f"  {mark('✓', 'green')} {path}")
            elif path in found.differences:
                sign = mark("–", "yellow") if found.outcome == "SAME-MODEL" else mark("✗", "red")
                echo(f"  {sign} {path}: {found.differences[path]}")
        for sentence in found.shown:
            echo(f"  {sentence}")
        if found.first_checkpoint:
            echo(f"  the first checkpoint that differs: {found.first_checkpoint}")
        for name, difference in found.differs.items():
            echo(f"  the first run differs in {name}: {difference}")
        for cause in found.causes:
            echo(f"  likely cause: {cause}")
        echo(f"{style(found.outcome, fg=COLOURS[found.outcome], bold=True)}: {_WORDS[found.outcome]}")
        print_attestation(made)

    out.answer({"found": found, "attestation": made}, print_text)
    return {"MATCH": 0, "SAME-MODEL": 0, "MISMATCH": 1}.get(found.outcome, 2)
