"""Describing and downloading repositories."""

from __future__ import annotations

from collections.abc import Iterator

from polyshare.core import api
from polyshare.core.disk.packs import LARGEST_FILE
from polyshare.errors import Unauthenticated
from polyshare.registry.huggingface.handlers.queries import ReadQuery
from polyshare.registry.huggingface.operations import repositories
from polyshare.registry.huggingface.protocol import as_json, as_time, named, tags_of
from polyshare.registry.operations.access import organisation_of
from polyshare.registry.operations.reading.fetch_asset import note_read, sign
from polyshare.registry.web.files.downloads import ranged
from polyshare.registry.web.route import Answer, Call, Content


def info(call: Call[None, ReadQuery]) -> Answer:
    """A repository and its files."""
    found = _repository(call)
    detailed = call.query.blobs.lower() == "true"
    keep = ("size", "lfs") if detailed else ()
    siblings = [
        {"rfilename": path, **{name: repositories.entry(file)[name] for name in keep}}
        for path, file in found.files.items()
    ]
    about = {"id": found.name, "sha": found.commit, "private": found.is_private, "siblings": siblings}
    asset = found.asset
    about |= {"author": asset.organisation, "lastModified": as_time(asset.created), "tags": tags_of(asset.fields)}
    return Answer(200, as_json({**about, "modelId": found.name, "disabled": False, "gated": False}))


def tree(call: Call[None, ReadQuery]) -> Answer:
    """The files in a folder."""
    recursive = call.query.recursive.lower() in ("true", "1")
    return Answer(200, as_json(list(_repository(call).entries(call.path.get("path", ""), recursive=recursive))))


def paths_info(call: Call[dict[str, object]]) -> Answer:
    """Some files and folders, by their paths."""
    found, wanted = _repository(call), call.body.get("paths", [])
    if not isinstance(wanted, list):
        wanted = [wanted]
    paths = [path for path in wanted if isinstance(path, str)]
    others = set(paths) - found.files.keys()
    folders = [one for one in found.entries("", recursive=True) if one["path"] in others] if others else []
    return Answer(
        200, as_json([repositories.entry(found.files[path]) for path in paths if path in found.files] + folders)
    )


def resolve(call: Call) -> Answer:
    """A file: small ones are answered directly, others by a redirect to the object store."""
    found, path = _repository(call), call.path["path"]
    headers = {"x-repo-commit": found.commit}
    file = found.files.get(path)
    if file is None:
        message = f"{found.name} has no file {path[:200]!r}"
        return Answer(404, as_json({"error": message}, {**headers, "x-error-code": "EntryNotFound"}))
    headers |= {"etag": f'"{file.sha256}"', "accept-ranges": "bytes"}
    if file.size <= LARGEST_FILE:

        def read(start: int, length: int) -> Iterator[bytes]:  # not for HEAD
            note_read(call.ports, call.caller, found.asset.id)
            yield found.read(call.ports, file)[start : start + length]

        return ranged(call, file.size, read, headers)
    (signed,) = sign(call.ports, call.caller, found.asset.id, api.AskDownloadUrls(paths=[path]))
    headers |= {"location": signed.url, "x-linked-etag": f'"{file.sha256}"', "x-linked-size": str(file.size)}
    return Answer(302, Content(iter(()), 0, "text/plain", headers))


def can_read(call: Call) -> Answer:
    """Whether the caller can download a repository."""
    repositories.find_version(call.ports, call.caller, *named(call), "main")
    return Answer(200, as_json({}))


def can_write(call: Call) -> Answer:
    """Whether the caller can commit to a repository."""
    organisation_of(call.caller, call.path["org"])
    return can_read(call)


def whoami(call: Call) -> Answer:
    """The caller."""
    if not call.caller.subject:
        raise Unauthenticated("this needs a token: set HF_TOKEN")
    organisations = [{"name": name, "type": "org"} for name in call.caller.organisations]
    return Answer(200, as_json({"type": "user", "name": call.caller.subject, "orgs": organisations, "auth": {}}))


def _repository(call: Call) -> repositories.Repository:
    kind, name = named(call)
    return repositories.find(call.ports, call.caller, kind, name, call.path.get("revision", "main"))
