"""Access, aliases, recall and attestations."""

from __future__ import annotations

from collections.abc import Mapping
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, TypeVar

from polyshare import api
from polyshare.client.endpoint import segment
from polyshare.client.methods.queries import Queries
from polyshare.domain.assets import Visibility

if TYPE_CHECKING:
    pass

_T = TypeVar("_T")


class Governance(Queries):
    def share(self, ref: str, organisation: str, *, expires: float | None = None) -> api.Grants:
        """Let an organisation read an asset, until `expires` (Unix seconds)."""
        return self._govern(ref, "share", api.Grants, api.Share(organisation=organisation, expires=expires))

    def unshare(self, ref: str, organisation: str) -> api.Grants:
        """Revoke an organisation's grant."""
        return self._govern(ref, "unshare", api.Grants, api.Unshare(organisation=organisation))

    def set_visibility(self, ref: str, visibility: Visibility) -> api.Grants:
        """Set an asset's visibility. Grants are not affected."""
        return self._govern(ref, "visibility", api.Grants, api.SetVisibility(visibility=visibility))

    def grants(self, ref: str) -> api.Grants:
        """An asset's visibility and grants."""
        return self._endpoint.call("GET", "govern", segment(ref) + "/grants", api.Grants)

    def aliases(self, ref: str) -> api.Aliases:
        """The history of all aliases of an asset's name, newest first."""
        return self._endpoint.call("GET", "govern", segment(ref) + "/aliases", api.Aliases)

    def set_alias(self, ref: str, alias: str) -> api.Aliases:
        """Point `org/name@alias` at this version."""
        return self._govern(ref, "alias", api.Aliases, api.SetAlias(alias=alias))

    def remove_alias(self, ref: str) -> api.Aliases:
        """Remove an alias, `org/name@alias`."""
        return self._govern(ref, "unalias", api.Aliases, None)

    def cancel(self, ref: str) -> api.Governed:
        """Cancel an upload, a training or a translation."""
        return self._govern(ref, "cancel", api.Governed, None)

    def impact(self, ref: str) -> api.Governed:
        """What revoking or erasing an asset affects: descendants, aliases, and the organisations that fetched them."""
        return self._endpoint.call("GET", "govern", segment(ref) + "/impact", api.Governed)

    def revoke(self, ref: str, reason: str, *, descendants: bool = False) -> api.Governed:
        """Mark an asset and its translations on the ledger as not to be used, with a reason. This can't be undone.

        `descendants` also revokes everything made from it that the caller can govern.
        """
        return self._govern(ref, "revoke", api.Governed, api.Revoke(reason=reason, descendants=descendants))

    def attest(
        self,
        ref: str | api.AssetDocument,
        outcome: api.Repeated,
        machine: Mapping[str, str],
        *,
        detail: str = "",
        organisation: str | None = None,
        sign: str | PathLike[str] | None = None,
    ) -> api.Attestation:
        """State on the ledger what came of repeating a training, or of testing a translation on some hardware.

        `machine` is the class of the machine. `sign` is the file of an Ed25519 SSH key, as for `add_dataset`.
        """
        document = ref if isinstance(ref, api.AssetDocument) else self.document(ref)
        body = api.Attest(outcome=outcome, machine=dict(machine), detail=detail)
        body.organisation = organisation or self.profile.organisation
        if sign is not None:
            from polyshare.client.auth.signing import sign as make
            from polyshare.client.auth.signing import signer
            from polyshare.verify.attestations import statement

            by = signer(body.organisation)
            body.signature = make(Path(sign), statement(document.address, by, outcome, machine, detail))
        return self._govern(document.id, "attest", api.Attestation, body)

    def conform(self, translation: str, statement: api.Statement) -> api.Conformance:
        """Attest a translation with the measured figures: the `statement` that `polyshare conform --json` prints."""
        path = segment(translation) + "/conformance"
        return self._endpoint.call("POST", "translate", path, api.Conformance, statement)

    def erase(self, ref: str, *, confirm: str) -> api.Governed:
        """Delete the files and salts of an asset and its translations permanently. `confirm` repeats its UUID."""
        return self._govern(ref, "erase", api.Governed, api.Erase(confirm=confirm))

    def audit(
        self, *, organisation: str | None = None, asset: str | None = None, cursor: str | None = None
    ) -> api.AuditLog:
        """One page of the audit log, newest first."""
        query = {"organisation": organisation, "asset": asset, "cursor": cursor}
        return self._endpoint.call("GET", "govern", "/audit", api.AuditLog, query=query)

    def _govern(self, ref: str, action: str, kind: type[_T], body: object) -> _T:
        return self._endpoint.call("POST", "govern", f"{segment(ref)}/{action}", kind, body)
