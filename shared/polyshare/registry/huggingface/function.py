"""Reads queries and reports errors as the Hub's clients expect, and explains unsupported calls."""

from __future__ import annotations

import re
from collections.abc import Mapping

from starlette.requests import Request
from starlette.responses import Response

from polyshare.core.domain.assets import Caller
from polyshare.core.http.problems import problem
from polyshare.core.http.request import json_or_form_body
from polyshare.errors import Invalid, NotFound, PolyshareError
from polyshare.registry.huggingface.operations import repositories
from polyshare.registry.huggingface.protocol import as_header
from polyshare.registry.web.access.rate_limits import limit_requests
from polyshare.registry.web.function import ApiFunction
from polyshare.registry.web.function.core import ports_of
from polyshare.registry.web.function.routing import MatchedPath
from polyshare.registry.web.query import Query, read_query
from polyshare.registry.web.route import Route

_REPOSITORY = "/api/(models|datasets)/[^/]+/[^/]+/"
_REMOVE = "use polyshare revoke ORG/NAME@VERSION, or polyshare erase to delete a version's files"
_COPY = "download the files with snapshot_download, and upload them with upload_folder"
_UNSUPPORTED = {
    "/api/repos/delete": f"a repository can't be deleted: {_REMOVE}",
    "/api/repos/move": f"a repository can't be renamed: {_COPY}",
    _REPOSITORY + "(lfs-files/)?duplicate": f"the registry does not copy between repositories: {_COPY}",
    _REPOSITORY + "branch/.*": "there are no branches: commit to main, and name versions with create_tag",
    _REPOSITORY + "discussions.*": "there are no discussions or pull requests: commit to main",
    _REPOSITORY + "super-squash/.*": f"the history never changes: {_REMOVE}",
    _REPOSITORY + "lfs-files.*": f"files belong to versions: list them with list_repo_tree; to remove them, {_REMOVE}",
    _REPOSITORY + "(settings|user-access-request/.*)": (
        "access is set for each version: use polyshare visibility ORG/NAME@VERSION, or polyshare share"
    ),
    _REPOSITORY + "safetensors-metadata/.*": "use parse_safetensors_file_metadata for each file",
    "/api/settings/webhooks.*": "use polyshare webhook",
    "/api/(scheduled-)?jobs/.*": "use polyshare model add to run a training",
    "/api/(spaces|kernels|buckets|collections|papers|daily_papers)(/.*)?": (
        "a registry has only models and datasets: unset HF_ENDPOINT to use the Hub"
    ),
    f"/api/(users|organizations|settings)/.*|/api/[a-z]+-tags-by-type|{_REPOSITORY}(like|likers)": (
        "a registry has no profiles, likes or lists of tags: use whoami, list_models(author=ORG) or polyshare list"
    ),
    "(/datasets)?/[^/]+/[^/]+/info/refs": "a registry is no Git server: use hf download and hf upload",
}
_WITHOUT_ORGANISATION = "/api/(models|datasets)/[^/]+(/(revision|tree)/.*)?|(/datasets)?/[^/]+/resolve/.*"
_CODES = {
    repositories.EntryNotFound: "EntryNotFound",
    repositories.RevisionNotFound: "RevisionNotFound",
    NotFound: "RepoNotFound",
}


class HubFunction(ApiFunction):
    """A function for the clients of the Hugging Face Hub."""

    def find(self, path: str, method: str = "") -> MatchedPath:
        for pattern, advice in _UNSUPPORTED.items():
            if re.fullmatch(pattern, path):
                raise Invalid(f"polyshare does not support this call: {advice}")
        try:
            return super().find(path, method)
        except NotFound as error:
            if re.fullmatch(_WITHOUT_ORGANISATION, path):
                raise NotFound("a repository's name is ORG/NAME: add the organisation") from error
            raise _NoRoute(f"polyshare does not support {path[:200]}: see polyshare --help") from error

    def limit(self, request: Request, route: Route, caller: Caller) -> None:
        limit_requests(ports_of(request), request, route, caller, is_download="/resolve/" in route.path)

    def query(self, request: Request, route: Route) -> Query:
        """Parse the query string.

        Clients repeat a parameter for each item of a list; this joins the items with commas.
        """
        lists: dict[str, list[str]] = {}
        for name, item in request.query_params.multi_items():
            lists.setdefault(name, []).append(item)
        return read_query(route.query, ((name, ",".join(items)) for name, items in lists.items()))

    def body_as_json(self, body: bytes, headers: Mapping[str, str]) -> bytes:
        return json_or_form_body(body, headers)

    def refuse(self, request: Request, error: PolyshareError) -> Response:
        if error.status >= 500:
            error.fields.setdefault("error", error.message)
            return problem(error)
        error.fields["error"] = error.message
        headers = {"x-error-message": as_header(error.message)}  # an answer to HEAD has no body
        if isinstance(error, NotFound) and not isinstance(error, _NoRoute):
            headers["x-error-code"] = next(code for kind, code in _CODES.items() if isinstance(error, kind))
        return problem(error, headers)


class _NoRoute(NotFound):
    """There is no such route."""
