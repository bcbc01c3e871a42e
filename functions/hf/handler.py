"""hf: the interface of the Hugging Face Hub, for its unmodified clients: set HF_ENDPOINT to this function."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator
from functools import wraps
from typing import Any
from urllib.parse import urlsplit

from polyshare import api
from polyshare.domain.assets import Visibility
from polyshare.domain.hashing import part_size
from polyshare.domain.manifest import check_path
from polyshare.errors import Invalid, NotFound, PolyshareError, Unauthenticated
from polyshare.operations.access import organisation_of
from polyshare.operations.compat import hub, hub_commits
from polyshare.operations.reading.fetch_asset import note_read, sign
from polyshare.operations.reading.lineage import listing
from polyshare.settings import function_url
from polyshare.transport.packs import LARGEST_FILE
from polyshare.web.function import Answer, Call, Content, Function, Route

_CODES = {hub.EntryNotFound: "EntryNotFound", hub.RevisionNotFound: "RevisionNotFound", NotFound: "RepoNotFound"}
_SENT_FIRST = (".parquet", ".arrow")  # the package datasets deletes such files before it commits them
_QUERY = (
    *("search", "author", "filter", "limit", "sort", "direction", "full", "config", "cardData", "blobs", "expand"),
    *("securityStatus", "recursive", "cursor", "download"),
)


def _answered(handler: Callable[[Call], Answer]) -> Callable[[Call], Answer]:
    """Answer errors in the form that clients know."""

    @wraps(handler)
    def answer(call: Call) -> Answer:
        try:
            return handler(call)
        except NotFound as error:
            code = next(code for kind, code in _CODES.items() if isinstance(error, kind))
            return Answer(404, _json({"error": error.message}, {"x-error-code": code, **_message(error)}))
        except PolyshareError as error:
            error.fields.setdefault("error", error.message)
            raise

    return answer


@_answered
def search(call: Call) -> Answer:
    """Search models or datasets by name."""
    author, words = call.query.get("author", ""), call.query.get("search", "").rpartition("/")[2]
    found = []
    for kind in hub.kinds(call.path["kind"]):
        found += listing(call.ports, call.caller, kind=kind.label, organisation=author, q=words, limit=100).assets
    found = [one for one in found if not one.revoked and not one.erased]
    named = {f"{one.organisation}/{one.name}": one for one in reversed(found) if one.name and one.address}
    shown = [
        {"id": name, "sha": (one.address or "").removeprefix("0x"), "private": one.visibility != "public", "tags": []}
        for name, one in reversed(named.items())
    ]
    return Answer(200, _json(shown[: call.integer("limit", 100, maximum=1000)]))


@_answered
def info(call: Call) -> Answer:
    """A repository and its files."""
    found = _repository(call)
    detailed = call.query.get("blobs", "").lower() == "true"
    keep = ("size", "lfs") if detailed else ()
    siblings = [
        {"rfilename": path, **{name: hub.entry(file)[name] for name in keep}} for path, file in found.files.items()
    ]
    about = {"id": found.name, "sha": found.commit, "private": found.is_private, "tags": [], "siblings": siblings}
    return Answer(200, _json({**about, "modelId": found.name, "disabled": False, "gated": False}))


@_answered
def tree(call: Call) -> Answer:
    """The files in a folder."""
    recursive = call.query.get("recursive", "").lower() in ("true", "1")
    return Answer(200, _json(list(_repository(call).entries(call.path.get("path", ""), recursive=recursive))))


@_answered
def paths_info(call: Call) -> Answer:
    """Some files, by their paths."""
    found, wanted = _repository(call), call.body.get("paths", [])
    paths = [path for path in (wanted if isinstance(wanted, list) else [wanted]) if isinstance(path, str)]
    return Answer(200, _json([hub.entry(found.files[path]) for path in paths if path in found.files]))


@_answered
def resolve(call: Call) -> Answer:
    """A file: small ones are answered directly, others by a redirect to the object store."""
    found, path = _repository(call), call.path["path"]
    headers = {"x-repo-commit": found.commit}
    file = found.files.get(path)
    if file is None:
        message = f"{found.name} has no file {path[:200]!r}"
        return Answer(404, _json({"error": message}, {**headers, "x-error-code": "EntryNotFound"}))
    headers |= {"etag": f'"{file.sha256}"', "accept-ranges": "bytes"}
    if file.size <= LARGEST_FILE:
        start, end, status = 0, file.size, 200
        if wanted := re.fullmatch(r"bytes=(\d{1,18})-(\d{0,18})", call.headers.get("range", "")):
            start, end, status = int(wanted[1]), min(int(wanted[2] or file.size) + 1, file.size), 206
            headers["content-range"] = f"bytes {start}-{end - 1}/{file.size}"

        def read() -> Iterator[bytes]:  # not for HEAD
            note_read(call.ports, call.caller, found.asset.id)
            yield found.read(call.ports, file)[start:end]

        return Answer(status, Content(read(), max(0, end - start), "application/octet-stream", headers))
    (signed,) = sign(call.ports, call.caller, found.asset.id, api.AskDownloadUrls(paths=[path]))
    headers |= {"location": signed.url, "x-linked-etag": f'"{file.sha256}"', "x-linked-size": str(file.size)}
    return Answer(302, Content(iter(()), 0, "text/plain", headers))


def whoami(call: Call) -> Answer:
    """The caller."""
    if not call.caller.subject:
        raise Unauthenticated("this needs a token: set HF_TOKEN")
    organisations = [{"name": name, "type": "org"} for name in call.caller.organisations]
    return Answer(200, _json({"type": "user", "name": call.caller.subject, "orgs": organisations, "auth": {}}))


@_answered
def create(call: Call) -> Answer:
    """Reserve a name."""
    body: hub_commits.Create = call.body
    public = body.visibility == "public" or body.private is False
    name, is_new = hub_commits.create(
        call.ports,
        call.caller,
        f"{body.type or 'model'}s",
        body.organization,
        body.name,
        Visibility.PUBLIC if public else Visibility.ORGANISATION,
    )
    about = {"name": name, "url": _url(call, f"{body.type or 'model'}s", name)}
    return Answer(200, _json(about)) if is_new else Answer(409, _json({**about, "error": f"{name} exists already"}))


def validate_yaml(call: Call) -> Answer:
    """Accept the metadata in a README.md: they are a file like others here."""
    return Answer(200, _json({"errors": [], "warnings": []}))


@_answered
def preupload(call: Call) -> Answer:
    """How to send each file: in the commit, or before it to the store."""
    kind, name = _named(call)
    base = hub_commits.newest(call.ports, call.caller, kind, name)
    files = []
    for file in call.body.files:
        is_large = file.size > LARGEST_FILE or file.path.endswith(_SENT_FIRST)
        known, mode = base.files.get(check_path(file.path)), "lfs" if is_large else "regular"
        oid = hub_commits.checked_sha256(base, known) if known and mode == "lfs" else None
        is_hidden = any(part.startswith(".") for part in file.path.split("/"))  # polyshare registers no hidden files
        files.append({"path": file.path, "uploadMode": mode, "shouldIgnore": is_hidden, "oid": oid})
    return Answer(200, _json({"files": files}))


@_answered
def start_uploads(call: Call) -> Answer:
    """URLs for files that are sent to the store, in Git LFS's form with the Hub's extension for large files."""
    kind, name = _named(call)
    wanted = list({one.oid: one for one in call.body.objects}.values())  # clients list a file once for each path
    here, objects = _url(call, kind, name) + ".git/info/lfs/objects", []
    urls = hub_commits.start_uploads(call.ports, call.caller, kind, name, wanted)
    for one, parts in zip(wanted, urls, strict=True):
        header = {f"{number:05}": url for number, url in enumerate(parts, 1)} | {"chunk_size": str(part_size(one.size))}
        actions = {"upload": {"href": f"{here}/sent", "header": header}, "verify": {"href": f"{here}/verify"}}
        about = {"oid": one.oid, "size": one.size, "authenticated": True}
        objects.append({**about, "actions": actions} if parts else about)
    return Answer(200, _json({"transfer": "multipart", "objects": objects}))


def sent(call: Call) -> Answer:
    """Nothing: clients send no token here. They then call `verify` with one."""
    return Answer(200, _json({}))


@_answered
def verify(call: Call) -> Answer:
    """Check a file in the store."""
    hub_commits.check(call.ports, call.caller, *_named(call), call.body)
    return Answer(200, _json({}))


@_answered
def commit(call: Call) -> Answer:
    """Register the next version."""
    kind, name = _named(call)
    if call.path["revision"] != "main" or call.query.get("create_pr"):
        raise Invalid("a registry has versions, but no branches or pull requests: commit to main")
    assert call.file is not None
    oid = hub_commits.commit(call.ports, call.caller, kind, name, call.file.content)
    url = f"{_url(call, kind, name)}/commit/{oid}"
    return Answer(200, _json({"success": True, "commitOid": oid, "commitUrl": url}))


def no_xet(call: Call) -> Answer:
    """Explain how to upload large files. The client shows only the URL that failed, so that has the reason."""
    kind, name = _named(call)
    reason = _url(call, kind, name) + "/this-registry-has-no-Xet-storage/set-HF_HUB_DISABLE_XET=1"
    return Answer(302, Content(iter(()), 0, "text/plain", {"location": reason}))


def _repository(call: Call) -> hub.Repository:
    kind, name = _named(call)
    return hub.find(call.ports, call.caller, kind, name, call.path.get("revision", "main"))


def _message(error: PolyshareError) -> dict[str, str]:
    """The header with the reason, which clients show: an answer to HEAD has no body."""
    return {"x-error-message": error.message.encode("ascii", "replace").decode().replace("\n", " ")}


def _named(call: Call) -> tuple[str, str]:
    return call.path.get("kind", "models"), f"{call.path['org']}/{call.path['name']}"


def _url(call: Call, kind: str, name: str) -> str:
    """The URL of a repository below the client's HF_ENDPOINT, whose host the client names in its request."""
    settings = call.ports.settings
    function = urlsplit(function_url(settings.public_url or settings.functions_url, "hf"))
    own = function._replace(netloc=call.headers.get("host") or function.netloc).geturl().rstrip("/")
    return f"{own}/{name}" if kind == "models" else f"{own}/{kind}/{name}"


def _json(value: Any, headers: dict[str, str] | None = None) -> Content:
    data = json.dumps(value).encode()
    return Content(iter([data]), len(data), "application/json", headers or {})


def _get(path: str, handler: Callable[[Call], Answer]) -> Route:
    return Route("GET", path, handler, {200: Content}, auth="anyone", query=_QUERY)


def _post(path: str, handler: Callable[[Call], Answer], body: Any = None, **more: Any) -> Route:
    return Route("POST", path, handler, {200: Content}, body=body, query=("create_pr",), **more)


_REPOSITORY = "/api/{kind}/{org}/{name}"
_LFS = "/{org}/{name}.git/info/lfs/objects"

function = Function(
    "hf",
    [
        _get("/api/whoami-v2", whoami),
        _get("/api/{kind}", search),
        _get(_REPOSITORY, info),
        _get(_REPOSITORY + "/revision/{revision}", info),
        _get(_REPOSITORY + "/tree/{revision}", tree),
        _get(_REPOSITORY + "/tree/{revision}/{path:path}", tree),
        _post(_REPOSITORY + "/paths-info/{revision}", paths_info, dict, auth="anyone"),
        _get("/{org}/{name}/resolve/{revision}/{path:path}", resolve),
        _get("/{kind}/{org}/{name}/resolve/{revision}/{path:path}", resolve),
        _post("/api/repos/create", create, hub_commits.Create),
        _post("/api/validate-yaml", validate_yaml, dict),
        _post(_REPOSITORY + "/preupload/{revision}", preupload, hub_commits.Preupload),
        _get(_REPOSITORY + "/xet-write-token/{revision}", no_xet),
        *(_post(kind + _LFS + "/batch", start_uploads, hub_commits.Batch) for kind in ("", "/{kind}")),
        *(_post(kind + _LFS + "/sent", sent, dict, auth="anyone") for kind in ("", "/{kind}")),
        *(_post(kind + _LFS + "/verify", verify, hub_commits.Object) for kind in ("", "/{kind}")),
        _post(
            _REPOSITORY + "/commit/{revision}",
            commit,
            file="*",
            admit=lambda call: organisation_of(call.caller, call.path["org"]),
        ),
    ],
    forms=True,
)
hf = function.serve
