"""Creating repositories, uploading and committing."""

from __future__ import annotations

from collections.abc import Sequence
from urllib.parse import urlencode

from polyshare.core.disk.packs import LARGEST_FILE
from polyshare.core.domain.gitignore import GitIgnore
from polyshare.core.domain.hashing import part_size
from polyshare.core.domain.manifest import check_path
from polyshare.core.domain.selection import few
from polyshare.errors import Invalid
from polyshare.registry.huggingface.bodies import Batch, Create, Object, Preupload
from polyshare.registry.huggingface.handlers.queries import PartQuery, WriteQuery
from polyshare.registry.huggingface.operations import commits, large_files, reservations
from polyshare.registry.huggingface.operations import parts as hub_parts
from polyshare.registry.huggingface.operations.changes import is_left_out
from polyshare.registry.huggingface.protocol import as_json, endpoint, named, url_of, warning
from polyshare.registry.operations.storage.room import check_room
from polyshare.registry.operations.tallies import counting_refusal
from polyshare.registry.web.route import Answer, Call, Content

PARTS = "/api/lfs/parts"
# Always uploaded before the commit, because the package `datasets` deletes such files before it commits them.
_SENT_FIRST = (".parquet", ".arrow")


def create(call: Call[Create]) -> Answer:
    """Reserve a name."""
    body = call.body
    name, is_new = reservations.create(
        call.ports,
        call.caller,
        f"{body.type or 'model'}s",
        body.organization,
        body.name,
        body.wanted_visibility,
    )
    about = {"name": name, "url": url_of(call, f"{body.type or 'model'}s", name)}
    return Answer(200, as_json(about)) if is_new else Answer(409, as_json({**about, "error": f"{name} exists already"}))


def validate_yaml(call: Call) -> Answer:
    """Accept the metadata in a README.md: they are a file like others here. ModelCard sends no token."""
    return Answer(200, as_json({"errors": [], "warnings": []}))


def preupload(call: Call[Preupload]) -> Answer:
    """How to send each file: in the commit, or before it."""
    kind, name = named(call)
    base = reservations.newest(call.ports, call.caller, kind, name)
    files, ignored, rules = [], [], GitIgnore(call.body.gitIgnore or "")
    changed = 0  # bytes; a file of the same size may be unchanged, and large files are checked with their batch
    for file in call.body.files:
        if is_left_out(file.path) or rules.ignores(file.path):
            ignored.append(file.path)
            files.append({"path": file.path, "uploadMode": "regular", "shouldIgnore": True, "oid": None})
            continue
        is_large = file.size > LARGEST_FILE or file.path.endswith(_SENT_FIRST)
        known, mode = base.files.get(check_path(file.path)), "lfs" if is_large else "regular"
        oid = large_files.checked_sha256(base, known) if known and mode == "lfs" else None
        files.append({"path": file.path, "uploadMode": mode, "shouldIgnore": False, "oid": oid})
        if mode == "regular" and (known is None or known.size != file.size):
            changed += file.size
    with counting_refusal(call.ports):
        check_room(call.ports, base.asset.organisation, changed)
    return Answer(200, as_json({"files": files}, _left_out(ignored)))


def start_uploads(call: Call[Batch]) -> Answer:
    """URLs for files that are sent before the commit, in Git LFS's form with the Hub's extension for large files."""
    kind, name = named(call)
    wanted = list({one.oid: one for one in call.body.objects}.values())  # clients list a file once for each path
    here, objects = url_of(call, kind, name) + ".git/info/lfs/objects", []
    all_tickets = large_files.start_uploads(call.ports, call.caller, kind, name, wanted)
    for one, tickets in zip(wanted, all_tickets, strict=True):
        parts = [f"{endpoint(call)}{PARTS}?{urlencode({'ticket': ticket})}" for ticket in tickets]
        header = {f"{number:05}": url for number, url in enumerate(parts, 1)} | {"chunk_size": str(part_size(one.size))}
        actions = {"upload": {"href": f"{here}/sent", "header": header}, "verify": {"href": f"{here}/verify"}}
        about = {"oid": one.oid, "size": one.size, "authenticated": True}
        objects.append({**about, "actions": actions} if parts else about)
    return Answer(200, as_json({"transfer": "multipart", "objects": objects}))


def admit_part(call: Call[None, PartQuery]) -> None:
    hub_parts.admit(call.ports, call.query.ticket)


def put_part(call: Call[None, PartQuery]) -> Answer:
    """Store a part of a large file. Clients require an ETag, but the registry doesn't use it."""
    assert call.stream is not None
    hub_parts.put(call.ports, call.query.ticket, call.stream)
    return Answer(200, as_json({}, {"etag": '"stored"'}))


def sent(call: Call) -> Answer:
    """Nothing: clients send no token here. They then call `verify` with one."""
    return Answer(200, as_json({}))


def verify(call: Call[Object]) -> Answer:
    """Check a file in the store."""
    large_files.check(call.ports, call.caller, *named(call), call.body)
    return Answer(200, as_json({}))


def commit(call: Call[None, WriteQuery]) -> Answer:
    """Register the next version."""
    kind, name = named(call)
    if call.path["revision"] != "main" or call.query.create_pr:
        raise Invalid("a registry has versions, but no branches or pull requests: commit to main, then use create_tag")
    assert call.stream is not None
    oid, hidden = commits.commit(call.ports, call.caller, kind, name, call.stream)
    url = f"{url_of(call, kind, name)}/commit/{oid}"
    return Answer(200, as_json({"success": True, "commitOid": oid, "commitUrl": url}, _left_out(hidden)))


def _left_out(paths: Sequence[str]) -> dict[str, str]:
    return warning(f"left out hidden or ignored files: {few([path[:150] for path in paths])}") if paths else {}


def no_xet(call: Call) -> Answer:
    """Explain how to upload large files. The client shows only the URL that failed, so that has the reason."""
    kind, name = named(call)
    reason = url_of(call, kind, name) + "/this-registry-has-no-Xet-storage/set-HF_HUB_DISABLE_XET=1"
    return Answer(302, Content(iter(()), 0, "text/plain", {"location": reason}))
