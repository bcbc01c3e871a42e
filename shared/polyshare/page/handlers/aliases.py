"""The form that moves an alias. If a retraining rule trained the model, an admin's move also approves the model."""

from __future__ import annotations

from msgspec.json import encode

from polyshare.core import api
from polyshare.errors import Conflict, Forbidden, NotFound
from polyshare.page.answers import Page, Redirect, path_of
from polyshare.registry.operations.governance.aliases import set_alias
from polyshare.registry.operations.registration.evaluations import evaluate
from polyshare.registry.web.route import Answer, Call


def move(call: Call[dict[str, str]]) -> Answer:
    """Point an alias to this version, as `polyshare alias set` does. Warnings get a page of their own."""
    ref, form = call.path["ref"], call.body
    fields = {
        "alias": form.get("alias", "").strip().removeprefix("@"),
        "reason": form.get("reason", "").strip() or None,
        "fewer_readers": form.get("fewer_readers") == "on",
    }
    body = api.decode(encode(fields), api.SetAlias)
    try:
        warnings = set_alias(call.ports, call.caller, ref, body).warnings
    except Conflict as refusal:
        if "evaluate" in refusal.fields and _start_comparison(call, refusal):
            raise Conflict(
                f"@{body.alias} has not moved yet, because both versions must first be scored on the rows that neither "
                "has seen. That evaluation has started: set the alias again when the tab Scores shows its result"
            ) from refusal
        raise
    if warnings:
        return Answer(200, Page("moved.html", {"ref": ref, "alias": body.alias, "warnings": warnings}))
    return Answer(303, Redirect(path_of(ref) + "?tab=aliases"))


def _start_comparison(call: Call[dict[str, str]], refusal: Conflict) -> bool:
    """Start the evaluation that the alias needs before it can move. Returns False if the caller may not start it."""
    try:
        evaluate(call.ports, call.caller, api.decode(encode(refusal.fields["evaluate"]), api.Evaluate))
    except (Forbidden, NotFound):
        return False
    return True
