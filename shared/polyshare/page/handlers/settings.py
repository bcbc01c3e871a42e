"""Forms that govern an asset."""

from __future__ import annotations

from polyshare.core import api
from polyshare.core.domain.assets import Role, Visibility, alias_reference, check_alias
from polyshare.core.domain.row_values import Reveal
from polyshare.errors import Invalid, NotFound
from polyshare.page import formats
from polyshare.page.answers import Page, Redirect, path_of
from polyshare.registry.operations.access import organisation_of
from polyshare.registry.operations.governance import govern, recall
from polyshare.registry.operations.governance.impact import full_impact
from polyshare.registry.operations.governance.visibility import set_visibility
from polyshare.registry.operations.jobs.cancel import cancel
from polyshare.registry.operations.reading.lineage import lineage
from polyshare.registry.operations.reading.status import status as status_of
from polyshare.registry.web.route import Answer, Call

_SAME_FILES: dict[str, api.SameFiles] = {"all": "all", "this": "this"}


def impact(call: Call) -> Answer:
    """Show what a revocation affects, and ask for its confirmation."""
    found = full_impact(call.ports, call.caller, call.path["ref"])
    titles = {one.id: _title(call, one.id) for one in found.descendants[:100] if one.kind == "translation"}
    values = {"impact": found, "title": _title(call, found.id), "titles": titles}
    return Answer(200, Page("revoke.html", values))


def act(call: Call[dict[str, str]]) -> Answer:
    """Cancel, share, unshare or revoke an asset, or change who can see it."""
    ports, caller, ref, form = call.ports, call.caller, call.path["ref"], call.body
    organisation, tab = form.get("organisation", "").strip(), "?tab=settings"
    reveal = [kind for kind in Reveal if kind in form.get("reveal", "").split(",")]
    same_files = _SAME_FILES.get(form.get("same_files", ""))
    match call.path["action"]:
        case "cancel":
            cancel(ports, caller, ref)
            tab = ""
        case "share":
            govern.share(ports, caller, _shared(call), api.Share(organisation=organisation, reveal=reveal))
        case "unshare":
            govern.unshare(ports, caller, ref, api.Unshare(organisation=organisation))
        case "visibility":
            chosen = form.get("visibility", "")
            if chosen not in [one.value for one in Visibility]:
                raise Invalid(f"unknown visibility {chosen[:50]!r}")
            body = api.SetVisibility(visibility=Visibility(chosen), reveal=reveal, same_files=same_files)
            set_visibility(ports, caller, ref, body)
        case "revoke":
            reason = form.get("reason", "").strip()
            if not 0 < len(reason) <= 1000:
                raise Invalid("give a reason of up to 1,000 characters: it is shown to everybody who uses the asset")
            descendants = form.get("descendants") == "on"
            recall.revoke(ports, caller, ref, api.Revoke(reason=reason, descendants=descendants, same_files=same_files))
            tab = ""
        case other:
            raise Invalid(f"unknown action {other[:50]!r}")
    try:
        status_of(ports, caller, ref)
    except NotFound:  # an admin governs private assets without reading them
        return Answer(303, Redirect("/"))
    return Answer(303, Redirect(path_of(ref) + tab))


def _shared(call: Call[dict[str, str]]) -> str:
    """Return the reference to share: the asset, or the alias in the form.

    Raises Forbidden if the form has an alias and the caller is not an admin.
    """
    if not (alias := call.body.get("alias")):
        return call.path["ref"]
    status = status_of(call.ports, call.caller, call.path["ref"])
    organisation_of(call.caller, status.organisation, role=Role.ADMIN)
    return alias_reference(status, check_alias(alias))


def _title(call: Call, asset: str) -> str:
    try:
        family = lineage(call.ports, call.caller, asset).assets
    except NotFound:
        return asset
    return formats.label(family[0], family)
