"""Commits and tags."""

from __future__ import annotations

from typing import Any

from msgspec import Struct

from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.huggingface.handlers.queries import CommitsQuery
from polyshare.registry.huggingface.operations import refs as hub_refs
from polyshare.registry.huggingface.operations import repositories
from polyshare.registry.huggingface.protocol import as_json, as_time, endpoint, named, warning
from polyshare.registry.web.route import Answer, Call


class Tag(Struct):
    tag: str
    message: str | None = None


def commits(call: Call[None, CommitsQuery]) -> Answer:
    """A page of the versions up to a revision, newest first."""
    kind, name = named(call)
    size = max(1, call.query.limit)
    found = hub_refs.commits(call.ports, call.caller, kind, name, call.path["revision"], size + 1)
    headers = {}
    if len(found) > size:
        following = f"{endpoint(call)}/api/{kind}/{name}/commits/{found[-1].version}?limit={size}"
        headers["link"] = f'<{following}>; rel="next"'
    return Answer(200, as_json([_commit(asset) for asset in found[:size]], headers))


def refs(call: Call) -> Answer:
    """The branch main, and the aliases as tags."""
    newest = repositories.find_version(call.ports, call.caller, *named(call), "main")
    tags = [_ref("tags", *tag) for tag in hub_refs.tags(call.ports, call.caller, newest).items()]
    branches = [_ref("heads", "main", repositories.commit_of(newest))]
    return Answer(200, as_json({"branches": branches, "tags": tags, "converts": [], "pullRequests": []}))


def create_tag(call: Call[Tag]) -> Answer:
    """Set a new alias."""
    hub_refs.create_tag(call.ports, call.caller, *named(call), call.path["revision"], call.body.tag)
    headers = warning("the message of a tag is not stored: use commit_message") if call.body.message else {}
    return Answer(200, as_json({}, headers))


def delete_tag(call: Call) -> Answer:
    """Remove an alias."""
    hub_refs.delete_tag(call.ports, call.caller, *named(call), call.path["revision"])
    return Answer(200, as_json({}))


def _commit(asset: Asset) -> dict[str, Any]:
    return {
        "id": repositories.commit_of(asset),
        "authors": [{"user": asset.owner}],
        "date": as_time(asset.created),
        "title": str(asset.fields.get("commit_message") or f"Version {asset.version or 1}"),
        "message": str(asset.fields.get("commit_description") or ""),
    }


def _ref(folder: str, name: str, commit: str) -> dict[str, str]:
    return {"name": name, "ref": f"refs/{folder}/{name}", "targetCommit": commit}
