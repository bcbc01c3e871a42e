"""Repeats a training on this machine, in the same environment and from the same inputs, and compares the files."""

from __future__ import annotations

import re
import tempfile
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

from polyshare.api import AssetDocument, Repeated
from polyshare.domain.manifest import LIST
from polyshare.errors import Conflict, Invalid
from polyshare.jobs import contract, outputs
from polyshare.jobs.channels import channel_files
from polyshare.sandbox.choose import choose
from polyshare.sandbox.environment import machine_class, prepare
from polyshare.sandbox.limits import Limits
from polyshare.verify.attestations import DIFFERENT, MATCH, MISMATCH
from polyshare.verify.document import DOCUMENT, files_of

if TYPE_CHECKING:
    from polyshare.client import Client

_STEP = re.compile(r"(?:checkpoint|ckpt|epoch|step)[-_=]?(\d+)")  # checkpoint-500/…, epoch=1-step=500.ckpt


@dataclass(frozen=True, slots=True)
class Repetition:
    """The outcome of a repeated training. Results can be compared only on machines of the same class."""

    outcome: Repeated
    files: dict[str, bool]  # by path, whether the bytes are the same
    machine: dict[str, str]  # the class of this machine
    differs: dict[str, str] = field(default_factory=dict)  # from the first machine, by property
    first_checkpoint: str = ""  # the earliest checkpoint with other bytes, if the training left some


def reproduce(client: Client, ref: str | AssetDocument, cache: Path, say: Callable[[str], None]) -> Repetition:
    """Repeat a training. `cache` is the folder of environments; `say` shows the progress of installing one.

    Raises Invalid if `ref` is not a trained model, Conflict if the training fails here.
    """
    document = client.checked_document(ref)
    if document.kind != "model" or document.request is None or document.result is None or not files_of(document):
        raise Invalid(f"{document.id} is not a trained model")
    build = document.result.run["predicate"]["buildDefinition"]["internalParameters"]
    limits = Limits.from_json(build["limits"])
    if limits.gpus:
        raise Invalid(f"{document.id} was trained on a GPU: repeat it with polyshare model add --like {document.id}")
    with tempfile.TemporaryDirectory(prefix="polyshare-") as name:
        layout = contract.Layout(Path(name) / "job")
        layout.make()
        channels = list(dict.fromkeys(_fetch(client, document, layout, Path(name))))
        _run(document.request.request, layout, channels, limits, cache, say)
        found = outputs.collect(layout.model, most_bytes=limits.disk_bytes)
        mine = {entry.path: str(entry.digest) for entry in outputs.manifest(layout.model, found).entries}
    theirs = {file.path: file.digest for file in files_of(document)}
    files = {path: mine.get(path) == theirs.get(path) for path in sorted({*mine, *theirs})}
    here = machine_class(limits.cpus)
    differs = {
        name: f"{value}, not {here.get(name)}" for name, value in build["class"].items() if value != here.get(name)
    }
    outcome: Repeated
    if all(files.values()):
        outcome = MATCH
    elif differs:
        outcome = DIFFERENT
    else:
        outcome = MISMATCH
    return Repetition(outcome, files, here, differs, _first_checkpoint(path for path in files if not files[path]))


def _first_checkpoint(paths: Iterable[str]) -> str:
    """The checkpoint of the earliest step."""
    steps = {path: [int(number) for number in _STEP.findall(path)] for path in paths}
    return min((path for path in steps if steps[path]), key=lambda path: steps[path], default="")


def _fetch(client: Client, document: AssetDocument, layout: contract.Layout, folder: Path) -> Iterator[str]:
    """Download and verify the inputs. Yields the channel of each file."""
    known = {relative.address: relative for relative in document.lineage}
    own = known[document.address]
    for number, (role, address) in enumerate(zip(own.roles, own.parents, strict=True)):
        parent = known.get(address)
        if parent is None or parent.id is None:
            raise Conflict(f"you can't read the input {role!r} of {document.id}, {address}: ask its owner to share it")
        client.fetch(parent.id, folder / str(number))
        yield from _place(folder / str(number), role, own.roles, layout)
    if document.source:
        client.fetch(document, folder / "source", part="source")
        (folder / "source").rename(layout.code)


def _place(folder: Path, role: str, roles: Collection[str], layout: contract.Layout) -> Iterator[str]:
    """Move an input's files to its channels."""
    found = {path.relative_to(folder).as_posix() for path in folder.rglob("*") if path.is_file()}
    paths = sorted(found - {DOCUMENT, LIST})  # in a manifest's order: the job had its channels in this order too
    for channel, inner, path in channel_files(role, paths, str, roles):
        target = layout.channel(channel) / inner
        target.parent.mkdir(parents=True, exist_ok=True)
        (folder / path).rename(target)
        yield channel


def _run(
    request: Mapping[str, Any],
    layout: contract.Layout,
    channels: list[str],
    limits: Limits,
    cache: Path,
    say: Callable[[str], None],
) -> None:
    """Run the training. Raises Conflict if it fails."""
    reference = request["environment"]
    invocation = contract.Invocation(
        request.get("parameters") or {}, request.get("program"), request.get("contract", 1)
    )
    try:
        prepared, sandbox = prepare(reference, cache, say), choose(reference)
        run = contract.training(prepared, layout, invocation, channels, limits, layout.work / "run.log")
        finished = sandbox.run(run)
    except (KeyError, TypeError) as error:
        raise Invalid(f"the training's request is malformed: {error!r}") from error
    if finished.status != "done":
        raise Conflict(f"the training fails here: {finished.reason}")
