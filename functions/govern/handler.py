"""govern: cancelling, sharing, visibility, aliases, revocation, erasure, pruning, attestations, and the audit log."""

from contextlib import suppress
from functools import partial
from typing import Annotated

from msgspec import Meta

from polyshare.core import api
from polyshare.core.domain.assets import LATEST_TIME, Visibility
from polyshare.core.http.threads import in_thread
from polyshare.errors import NotFound, Unavailable
from polyshare.registry.operations.audit import matching
from polyshare.registry.operations.deliveries import origins
from polyshare.registry.operations.governance import aliases, attestations, people, recall, tokens
from polyshare.registry.operations.governance import govern as operations
from polyshare.registry.operations.governance.impact import full_impact
from polyshare.registry.operations.governance.prune import prune as prune_name
from polyshare.registry.operations.governance.visibility import set_visibility
from polyshare.registry.operations.jobs import cancel as cancelling
from polyshare.registry.operations.retraining import listing, rules
from polyshare.registry.operations.retraining.stops import noticing_stops
from polyshare.registry.web.function import ApiFunction
from polyshare.registry.web.query import Cursor, Organisation, OrganisationQuery, Query, documented
from polyshare.registry.web.route import Answer, Call, Route
from polyshare.registry.web.waiting import Waiter

_STOP_SECONDS = 25.0  # less than the longest long poll, which proxies and clients allow


class AuditQuery(Query, frozen=True):
    organisation: Organisation = ""
    asset: Annotated[str, documented("UUID, org/name or org/name@version", minLength=1, maxLength=200)] = ""
    person: Annotated[str, documented("only the entries of this person and their tokens", minLength=1)] = ""
    action: Annotated[str, documented("only this action, such as register", minLength=1)] = ""
    since: Annotated[float, Meta(ge=0, le=LATEST_TIME, description="only from this Unix time on")] = 0
    until: Annotated[float, Meta(ge=0, le=LATEST_TIME, description="only before this Unix time")] = LATEST_TIME
    cursor: Cursor = ""


class AliasesQuery(Query, frozen=True):
    at: Annotated[float, Meta(ge=0, le=LATEST_TIME, description="also show the versions at this Unix time")] = 0


class ImpactQuery(Query, frozen=True):
    containing: Annotated[tuple[str, ...], documented("all versions of a name with this file, folder or pattern")] = ()


class GrantsQuery(Query, frozen=True):
    partner: Annotated[str, documented("warn only of a grant to this organisation", minLength=1, maxLength=64)] = ""
    visibility: Annotated[Visibility, documented("warn only of a change to this visibility")] = Visibility.PUBLIC


def share(call: Call[api.Share]) -> Answer:
    """Let an organisation read the asset or follow its alias, or only evaluate models on it."""
    return Answer(200, operations.share(call.ports, call.caller, call.path["ref"], call.body))


def unshare(call: Call[api.Unshare]) -> Answer:
    """Withdraw a grant."""
    return Answer(200, operations.unshare(call.ports, call.caller, call.path["ref"], call.body))


def visibility(call: Call[api.SetVisibility]) -> Answer:
    """Set the asset's visibility: private, organisation or public."""
    return Answer(200, set_visibility(call.ports, call.caller, call.path["ref"], call.body))


def grants(call: Call[None, GrantsQuery]) -> Answer:
    """The asset's visibility and grants."""
    query = call.query
    return Answer(
        200, operations.list_grants(call.ports, call.caller, call.path["ref"], query.partner, query.visibility)
    )


def list_aliases(call: Call[None, AliasesQuery]) -> Answer:
    """The alias history of the asset's name, with requirements and retraining rules."""
    return Answer(200, listing.with_rules(call.ports, call.caller, call.path["ref"], call.query.at or None))


def set_alias(call: Call[api.SetAlias]) -> Answer:
    """Point an alias to this version of the asset."""
    return Answer(200, aliases.set_alias(call.ports, call.caller, call.path["ref"], call.body))


def remove_alias(call: Call[api.RemoveAlias]) -> Answer:
    """Remove the alias in the reference."""
    return Answer(200, aliases.remove_alias(call.ports, call.caller, call.path["ref"], call.body.reason))


def require(call: Call[api.Require]) -> Answer:
    """Let an alias of the model's name move only to versions with good scores or an approval. Only for admins."""
    return Answer(200, aliases.require(call.ports, call.caller, call.path["ref"], call.body))


def unrequire(call: Call[api.Unrequire]) -> Answer:
    """Remove requirements of an alias of the model's name. Only for admins."""
    with noticing_stops(call.ports, call.caller) as stopped:
        found = aliases.unrequire(call.ports, call.caller, call.path["ref"], call.body)
    found.warnings += stopped
    return Answer(200, found)


def retrain(call: Call[api.Retrain]) -> Answer:
    """Set or remove the retraining rule of an alias of the model's name. Only for admins."""
    rules.retrain(call.ports, call.caller, call.path["ref"], call.body)
    try:
        return Answer(200, listing.with_rules(call.ports, call.caller, call.path["ref"]))
    except NotFound:  # an admin governs private models without reading them
        return Answer(200, api.Aliases([]))


async def cancel(call: Call) -> Answer:
    """Cancel the asset's upload or job. The answer waits up to 25 seconds for a training to save its work."""
    asset = await in_thread(partial(cancelling.cancel, call.ports, call.caller, call.path["ref"]))
    is_stopping = partial(cancelling.is_stopping, call.ports, asset)
    with suppress(Unavailable), Waiter(call, [asset], _STOP_SECONDS) as waiter:  # it is cancelled even without a wait
        while await in_thread(is_stopping):
            if not await waiter.is_woken():
                break
    return Answer(200, api.Governed(asset))


def impact(call: Call[None, ImpactQuery]) -> Answer:
    """What revoking or erasing the asset affects: descendants, aliases, and the organisations that fetched them."""
    return Answer(200, full_impact(call.ports, call.caller, call.path["ref"], call.query.containing))


def revoke(call: Call[api.Revoke]) -> Answer:
    """Mark the asset on the ledger, permanently, as not to be used."""
    with noticing_stops(call.ports, call.caller) as stopped:
        found = recall.revoke(call.ports, call.caller, call.path["ref"], call.body)
    found.warnings += stopped
    return Answer(200, found)


def attest(call: Call[api.Attest]) -> Answer:
    """State on the ledger what came of repeating a training, or of testing a translation on some hardware."""
    return Answer(200, attestations.attest(call.ports, call.caller, call.path["ref"], call.body))


def erase(call: Call[api.Erase]) -> Answer:
    """Permanently delete the files, metadata and salts of the asset and its translations."""
    with noticing_stops(call.ports, call.caller) as stopped:
        found = recall.erase(call.ports, call.caller, call.path["ref"], call.body)
    found.warnings += stopped
    return Answer(200, found)


def prune(call: Call[api.Prune]) -> Answer:
    """Show the old versions of a name that nothing needs, or erase the confirmed ones among them."""
    return Answer(200, prune_name(call.ports, call.caller, call.path["ref"], call.body))


def create_token(call: Call[api.CreateToken]) -> Answer:
    """Create a token for a machine: a role in one organisation, until a date."""
    return Answer(201, tokens.create(call.ports, call.caller, call.body))


def list_tokens(call: Call[None, OrganisationQuery]) -> Answer:
    """The valid tokens of an organisation: all for its admins, for others their own."""
    return Answer(200, tokens.listed(call.ports, call.caller, call.query.organisation or None))


def revoke_token(call: Call[None, OrganisationQuery]) -> Answer:
    """Revoke a token."""
    organisation = call.query.organisation or None
    with noticing_stops(call.ports, call.caller) as stopped:
        found = tokens.revoke(call.ports, call.caller, call.path["name"], organisation)
    found.warnings += stopped
    return Answer(200, found)


def list_people(call: Call[None, OrganisationQuery]) -> Answer:
    """The people of an organisation, with their roles. Only for admins."""
    return Answer(200, people.listed(call.ports, call.caller, call.query.organisation or None))


def set_role(call: Call[api.SetRole]) -> Answer:
    """Lower or remove a person. Only for admins."""
    with noticing_stops(call.ports, call.caller) as stopped:
        found = people.set_role(call.ports, call.caller, call.body)
    found.warnings += stopped
    return Answer(200, found)


def list_origins(call: Call[None, OrganisationQuery]) -> Answer:
    """The origins whose deliveries an organisation accepts."""
    return Answer(200, origins.listed(call.ports, call.caller, call.query.organisation or None))


def trust_origin(call: Call[api.TrustOrigin]) -> Answer:
    """Accept the deliveries of an organisation on another ledger, or stop accepting them. Only for admins."""
    return Answer(200, origins.set_trust(call.ports, call.caller, call.body))


def audit(call: Call[None, AuditQuery]) -> Answer:
    """The audit log of an organisation or an asset, newest first."""
    query = call.query
    found = operations.audit_log(
        call.ports,
        call.caller,
        *matching(query.person, query.action, query.since, query.until),
        organisation=query.organisation or None,
        asset=query.asset or None,
        cursor=query.cursor or None,
    )
    return Answer(200, found)


function = ApiFunction(
    "govern",
    [
        Route("GET", "/audit", audit, {200: api.AuditLog}, query=AuditQuery),
        Route("GET", "/origins", list_origins, {200: api.TrustedOrigins}, query=OrganisationQuery),
        Route("POST", "/origins", trust_origin, {200: api.TrustedOrigins}, body=api.TrustOrigin),
        Route("GET", "/people", list_people, {200: api.People}, query=OrganisationQuery),
        Route("POST", "/people", set_role, {200: api.People}, body=api.SetRole),
        Route("GET", "/tokens", list_tokens, {200: api.MachineTokens}, query=OrganisationQuery),
        Route("POST", "/tokens", create_token, {201: api.MachineToken}, body=api.CreateToken),
        Route("POST", "/tokens/{name}/revoke", revoke_token, {200: api.MachineTokens}, query=OrganisationQuery),
        Route("GET", "/{ref}/grants", grants, {200: api.Grants}, query=GrantsQuery),
        Route("POST", "/{ref}/share", share, {200: api.Grants}, body=api.Share),
        Route("POST", "/{ref}/unshare", unshare, {200: api.Grants}, body=api.Unshare),
        Route("POST", "/{ref}/visibility", visibility, {200: api.Grants}, body=api.SetVisibility),
        Route("GET", "/{ref}/aliases", list_aliases, {200: api.Aliases}, auth="anyone", query=AliasesQuery),
        Route("POST", "/{ref}/alias", set_alias, {200: api.Aliases}, body=api.SetAlias),
        Route("POST", "/{ref}/unalias", remove_alias, {200: api.Aliases}, body=api.RemoveAlias),
        Route("POST", "/{ref}/require", require, {200: api.Aliases}, body=api.Require),
        Route("POST", "/{ref}/unrequire", unrequire, {200: api.Aliases}, body=api.Unrequire),
        Route("POST", "/{ref}/retrain", retrain, {200: api.Aliases}, body=api.Retrain),
        Route("POST", "/{ref}/cancel", cancel, {200: api.Governed}),
        Route("GET", "/{ref}/impact", impact, {200: api.Governed}, query=ImpactQuery),
        Route("POST", "/{ref}/revoke", revoke, {200: api.Governed}, body=api.Revoke),
        Route("POST", "/{ref}/attest", attest, {200: api.Attestation}, body=api.Attest),
        Route("POST", "/{ref}/erase", erase, {200: api.Governed}, body=api.Erase),
        Route("POST", "/{ref}/prune", prune, {200: api.Pruned}, body=api.Prune),
    ],
)
govern = function.serve
