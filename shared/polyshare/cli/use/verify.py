"""The commands `polyshare verify`, `prove`, `disclose` and `verifier`, which check proofs or write them for others."""

from __future__ import annotations

import io
from importlib import resources
from pathlib import Path
from typing import TYPE_CHECKING

import click
import msgspec

from polyshare.cli.output import Output, echo, following, mark, style, with_json
from polyshare.cli.units import max_age_option
from polyshare.cli.use.trust_root import chosen, is_first_use
from polyshare.core.advice import shell
from polyshare.core.api import Disclosure
from polyshare.core.domain import decoding
from polyshare.core.domain.listing import FileList, write
from polyshare.core.domain.manifest import LIST
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.errors import Conflict, Invalid, Misconfigured
from polyshare.verify import ProofSource, Report, node_source
from polyshare.verify import verify as check
from polyshare.verify.checks import disclose as make
from polyshare.verify.checks import is_asset_file, verify_disclosure, with_freshness
from polyshare.verify.document import DOCUMENT, files_of, manifest_of, only, refuse_duplicate_keys

if TYPE_CHECKING:
    from polyshare.client import Client

_MARKS = {"proven": ("✓", "green"), "refuted": ("✗", "red"), "open": ("–", "yellow")}
_File = click.Path(exists=True, dir_okay=False, path_type=Path)


@click.command()
@click.argument("path", type=click.Path(path_type=Path))
@click.option(
    "--proof", type=_File, metavar="FILE", help="A file from polyshare prove; needed if there is no polyshare.json."
)
@click.option("--trust", type=_File, metavar="FILE", help="A trust root's file.  [default: polyshare trust show]")
@click.option("--rpc", metavar="URL", help="Ask this node of the ledger for the newest state, not the registry.")
@click.option("--offline", is_flag=True, help="Use no network. Revocations after the proof was made stay unnoticed.")
@click.option("--partial", is_flag=True, help="Accept a folder that lacks some of the asset's files.")
@click.option("--allow-revoked", is_flag=True, help="Accept revoked sources. The asset itself must not be revoked.")
@max_age_option
@with_json
def verify(
    out: Output,
    path: Path,
    proof: Path | None,
    trust: Path | None,
    rpc: str | None,
    offline: bool,
    partial: bool,
    allow_revoked: bool,
    max_age: int | None,
) -> int:
    """Check a file or folder against the ledger, without trusting whoever sent it.

    Exit code 0: verified; 1: refuted or revoked; 2: something could not be checked.
    """
    root = chosen(trust)
    client = None if offline else _client(root)
    # A profile can pin contracts that `polyshare upgrade` has since replaced. `trusted` replaces them with
    # their verified successors, and leaves other profiles unchanged. Any other root is used as the user stated it.
    if client is not None and root is not None and root == client.profile.trust_root():
        root = client.trusted().trust_root()
    disclosure = None if proof else _disclosure(path)
    if disclosure is not None:
        report = verify_disclosure(disclosure, _required(root), path=str(path), allow_revoked=allow_revoked)
        report = with_freshness(report, max_age)
    else:
        report = check(
            path,
            root,
            client=client,
            source=_source_of_proofs(rpc, root, client),
            proof=proof,
            progress=out.progress,
            partial=partial,
            allow_revoked=allow_revoked,
            max_age=max_age,
        )
    return _answer(out, report, not trust and is_first_use())


def _source_of_proofs(rpc: str | None, root: TrustRoot | None, client: Client | None) -> ProofSource | None:
    """The node that the user named, else the registry, if there is one."""
    if rpc:
        return node_source(rpc, _required(root))
    return client.proofs() if client else None


def _required(root: TrustRoot | None) -> TrustRoot:
    if root is None:
        raise Misconfigured("this needs a trust root: pass --trust, or run polyshare trust pin")
    return root


@click.command()
@click.argument("ref")
@click.argument("paths", nargs=-1, metavar="[PATH]...")
@click.option(
    "-o", "--output", type=click.Path(dir_okay=False, path_type=Path), help="The file to write.  [default: NAME.proof]"
)
@with_json
def prove(out: Output, ref: str, paths: tuple[str, ...], output: Path | None) -> None:
    """Write a file that proves an asset, or only some of its files, to anyone with a copy of them."""
    from polyshare.client import choose_files

    with out.client() as client:
        document = client.checked_document(ref).to_pass_on()
        if document.proof is None:
            raise Conflict(f"{ref} is not on the ledger yet: try again in some seconds")
        if paths:
            listing = client.files(document)
            document = only(document, listing, choose_files(listing, paths).__contains__)
        file = output or Path(f"{document.name or document.id}.proof")
        if manifest_of(files_of(document)).is_packed:
            _write_list(client.files(document), file.with_name(LIST))
            out.note(f"keep {file.with_name(LIST)} with it: the list of the files")
    data = msgspec.json.encode(document)
    file.write_bytes(data)

    def print_text() -> None:
        echo(f"{style('wrote', fg='green', bold=True)} {file}, {len(data):,} bytes")
        following(f"polyshare verify FILE --proof {shell.quote(file)} --offline")

    out.answer({"file": str(file), "bytes": len(data), "id": document.id}, print_text)


def _write_list(listing: FileList, path: Path) -> None:
    """Write an asset's list of files to `path`.

    Raises Conflict if that would put another list into a fetched folder, which needs its own.
    """
    data = io.BytesIO()
    write(listing, data)
    if path.is_file() and path.read_bytes() == data.getvalue():
        return
    if path.with_name(DOCUMENT).exists():
        raise Conflict(f"{path.parent} is a fetched folder with other files: write the proof elsewhere, with -o")
    path.unlink(missing_ok=True)  # it may be a link
    path.write_bytes(data.getvalue())


@click.command()
@click.argument("ref")
@click.option("--field", "names", multiple=True, required=True, metavar="NAME", help="A metadata field; repeatable.")
@click.option(
    "-o", "--output", type=click.Path(dir_okay=False, path_type=Path), required=True, help="The file to write."
)
@with_json
def disclose(out: Output, ref: str, names: tuple[str, ...], output: Path) -> None:
    """Write a file that proves chosen metadata fields of an asset, without revealing the others."""
    with out.client() as client:
        data = msgspec.json.encode(make(client.checked_document(ref), names))
    output.write_bytes(data)

    def print_text() -> None:
        echo(f"{style('wrote', fg='green', bold=True)} {output}, {len(data):,} bytes")
        following(f"polyshare verify {shell.quote(output)}")

    out.answer({"file": str(output), "fields": names}, print_text)


@click.command()
@click.option(
    "-o",
    "--output",
    type=click.Path(dir_okay=False, path_type=Path),
    default="verify.html",
    help="The file to write.",
    show_default=True,
)
@with_json
def verifier(out: Output, output: Path) -> None:
    """Write a web page that verifies files, for people without polyshare.

    It is one file, works offline, and sends nothing anywhere.
    """
    page = resources.files("polyshare.verify").joinpath("javascript", "verify.html").read_bytes()
    output.write_bytes(page)
    out.answer({"file": str(output)}, lambda: echo(f"wrote {output}: open it in a browser"))


def _disclosure(path: Path) -> Disclosure | None:
    """Parse a file from `polyshare disclose`. Returns None for any other file.

    It also returns None for a file of a fetched asset that was replaced by a disclosure, so that the change is noticed.
    """
    if not path.is_file() or path.stat().st_size > 2**24:
        return None
    with path.open("rb") as file:
        if not file.read(64).startswith(b'{"schema":"polyshare/disclosure/') or is_asset_file(path):
            return None
        file.seek(0)
        try:
            refuse_duplicate_keys(data := file.read())
            return decoding.decode(data, Disclosure)
        except (msgspec.MsgspecError, ValueError, RecursionError) as error:
            raise Invalid(f"{path} is not a valid disclosure: {error}") from error


def _client(root: TrustRoot | None) -> Client | None:
    """A client of the profile's registry. None if there is no profile, or it trusts another ledger than `root`."""
    from polyshare.client import Client, Profile

    try:
        profile = Profile.read()
    except Misconfigured:
        return None
    client, known = Client(profile), profile.trust_root()
    if root is not None and known is not None and known.registry != root.registry:
        known = client.trusted().trust_root()  # `root` may have the successors of the profile's contracts
    return client if root is None or known is None or known.registry == root.registry else None


def _answer(out: Output, report: Report, first_use: bool) -> int:
    def print_text() -> None:
        _print_report(report)
        if first_use and report.vouched:
            echo(style("You trust these keys on first use: the registry itself sent them.", fg="yellow"))
            following("polyshare trust diff FILE    with a copy that you got in another way")

    out.answer({**report.to_json(), "first_use": first_use}, print_text)
    return report.exit_code


def _colour(report: Report) -> str:
    if report.exit_code == 1:
        return "red"
    return "yellow" if report.exit_code or report.reservations else "green"


def _print_report(report: Report) -> None:
    echo(style(report.summary, fg=_colour(report), bold=True))
    if report.notice:
        echo(style(report.notice, fg="yellow"))
    echo(f"{report.path}  {style(report.subject, bold=True)}" if report.subject else report.path)
    width = max((len(claim.label) for claim in report.claims), default=0)
    for claim in report.claims:
        echo(f"  {mark(*_MARKS[claim.outcome])} {claim.label:<{width}}  {claim.detail}")
    counts = [(outcome, sum(claim.outcome == outcome for claim in report.claims)) for outcome in _MARKS]
    summary = ", ".join(f"{count} {outcome}" for outcome, count in counts if count)
    if report.vouched:
        summary += f"; vouched for by {report.vouched}"
    echo(summary)
