"""hf: the interface of the Hugging Face Hub, for its unmodified clients: set HF_ENDPOINT to this function."""

from __future__ import annotations

from typing import TypeVar

from polyshare.registry.huggingface import bodies
from polyshare.registry.huggingface.function import HubFunction
from polyshare.registry.huggingface.handlers import history
from polyshare.registry.huggingface.handlers.queries import (
    CommitsQuery,
    PartQuery,
    ReadQuery,
    RepositoriesQuery,
    WriteQuery,
)
from polyshare.registry.huggingface.handlers.reading import can_read, can_write, info, paths_info, resolve, tree, whoami
from polyshare.registry.huggingface.handlers.searching import search
from polyshare.registry.huggingface.handlers.uploading import (
    PARTS,
    admit_part,
    commit,
    create,
    no_xet,
    preupload,
    put_part,
    sent,
    start_uploads,
    validate_yaml,
    verify,
)
from polyshare.registry.operations.access import organisation_of
from polyshare.registry.web.route import Auth, Content, Handler, Route

_Body = TypeVar("_Body")
_CONTENT = {200: Content}


def _get(path: str, handler: Handler[None, ReadQuery]) -> Route:
    return Route("GET", path, handler, _CONTENT, auth="anyone", query=ReadQuery)


def _post(path: str, handler: Handler[_Body, WriteQuery], body: type[_Body], auth: Auth = "user") -> Route:
    return Route("POST", path, handler, _CONTENT, body=body, auth=auth, query=WriteQuery)


_REPOSITORY = "/api/{kind}/{org}/{name}"
_LFS = "/{org}/{name}.git/info/lfs/objects"

function = HubFunction(
    "hf",
    [
        _get("/api/whoami-v2", whoami),
        Route("GET", "/api/{kind}", search, _CONTENT, auth="anyone", query=RepositoriesQuery),
        _get(_REPOSITORY, info),
        _get(_REPOSITORY + "/revision/{revision}", info),
        _get(_REPOSITORY + "/tree/{revision}", tree),
        _get(_REPOSITORY + "/tree/{revision}/{path:path}", tree),
        _post(_REPOSITORY + "/paths-info/{revision}", paths_info, dict[str, object], auth="anyone"),
        _get(_REPOSITORY + "/auth-check", can_read),
        Route("GET", _REPOSITORY + "/auth-check/write", can_write, _CONTENT),
        Route("GET", _REPOSITORY + "/commits/{revision}", history.commits, _CONTENT, auth="anyone", query=CommitsQuery),
        _get(_REPOSITORY + "/refs", history.refs),
        _post(_REPOSITORY + "/tag/{revision}", history.create_tag, history.Tag),
        Route("DELETE", _REPOSITORY + "/tag/{revision}", history.delete_tag, _CONTENT),
        _get("/{org}/{name}/resolve/{revision}/{path:path}", resolve),
        _get("/{kind}/{org}/{name}/resolve/{revision}/{path:path}", resolve),
        _post("/api/repos/create", create, bodies.Create),
        _post("/api/validate-yaml", validate_yaml, dict, auth="anyone"),
        _post(_REPOSITORY + "/preupload/{revision}", preupload, bodies.Preupload),
        _get(_REPOSITORY + "/xet-write-token/{revision}", no_xet),
        *(_post(kind + _LFS + "/batch", start_uploads, bodies.Batch) for kind in ("", "/{kind}")),
        Route("PUT", PARTS, put_part, _CONTENT, auth="anyone", query=PartQuery, file="*", admit=admit_part),
        *(_post(kind + _LFS + "/sent", sent, dict, auth="anyone") for kind in ("", "/{kind}")),
        *(_post(kind + _LFS + "/verify", verify, bodies.Object) for kind in ("", "/{kind}")),
        Route(
            "POST",
            _REPOSITORY + "/commit/{revision}",
            commit,
            _CONTENT,
            query=WriteQuery,
            file="*",
            admit=lambda call: organisation_of(call.caller, call.path["org"]),
        ),
    ],
)
hf = function.serve
