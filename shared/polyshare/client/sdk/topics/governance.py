"""The methods that govern assets."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from os import PathLike
from pathlib import Path

from msgspec.structs import replace

from polyshare.client.calls.endpoint import segment
from polyshare.client.sdk.topics.evaluation import as_list, wait_for_scores
from polyshare.client.sdk.topics.session import Session
from polyshare.core import api
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Visibility
from polyshare.core.domain.row_values import Reveal
from polyshare.errors import Conflict, Forbidden, NotFound


class Governance(Session):
    """Only an asset's registrant and its organisation's admins can govern it. Others get Forbidden."""

    def share(
        self, ref: str, organisation: str, *, expires: float | None = None, reveal: Sequence[Reveal] = ()
    ) -> api.Grants:
        """Let another organisation read an asset. If an admin names an alias, the grant follows it.

        Raises Conflict if it is a model with values of rows that the organisation can't read, and names their kinds.

        Args:
            organisation: The organisation that gets the grant.
            expires: The end of the grant, in Unix seconds. Default: never.
            reveal: The kinds of such values that you confirm: `rows`, `extremes` or `categories`.
        """
        body = api.Share(organisation=organisation, expires=expires, reveal=list(reveal))
        return self._govern(ref, "share", api.Grants, body)

    def unshare(self, ref: str, organisation: str) -> api.Grants:
        """End a grant. Raises Conflict if there is none.

        Args:
            organisation: The organisation that has the grant.
        """
        return self._govern(ref, "unshare", api.Grants, api.Unshare(organisation=organisation))

    def set_visibility(
        self,
        ref: str,
        visibility: Visibility,
        *,
        reveal: Sequence[Reveal] = (),
        same_files: api.SameFiles = None,
        fewer_readers: bool = False,
    ) -> api.Grants:
        """Set an asset's visibility. Grants are not affected. Raises Conflict like `share`.

        For `org/name` without a version, a narrower visibility applies to all versions that you govern.

        Args:
            visibility: `private`, `organisation` or `public`.
            reveal: The kinds of row values that you confirm, as in `share`.
            fewer_readers: Narrow several versions, even if an alias then loses readers. Default: raise Conflict.
        """
        body = api.SetVisibility(
            visibility=visibility, reveal=list(reveal), same_files=same_files, fewer_readers=fewer_readers
        )
        return self._govern(ref, "visibility", api.Grants, body)

    def grants(self, ref: str, *, partner: str | None = None, visibility: Visibility | None = None) -> api.Grants:
        """An asset's visibility and grants, with any warnings against giving it more readers.

        Args:
            partner: Warn only of a grant to this organisation.
            visibility: Warn only of a change to this visibility.
        """
        query = {"partner": partner, "visibility": visibility}
        return self._endpoint.call("GET", "govern", segment(ref) + "/grants", api.Grants, query=query)

    def aliases(self, ref: str, *, at: float | None = None) -> api.Aliases:
        """The history of all aliases of an asset's name, newest first, with their requirements and retraining rules.

        Args:
            at: A Unix time. The answer's `held` has the versions that had the aliases then, with data and scores.
        """
        return self._endpoint.call("GET", "govern", segment(ref) + "/aliases", api.Aliases, query={"at": at})

    def set_alias(
        self,
        ref: str,
        alias: str,
        *,
        reason: str | None = None,
        sign: str | PathLike[str] | None = None,
        fewer_readers: bool = False,
        allow_revoked: bool = False,
    ) -> api.Aliases:
        """Point `org/name@alias` at a version. Raises Invalid if it has no name.

        Raises Conflict if the version is unusable, or lacks the scores or the approval that the alias requires. The
        answer's `warnings` say if followers can't use the version, or if it needs other inputs than the previous one.

        If this version or the alias's present one was trained on rows of a required dataset, the method evaluates
        both on the other rows, and waits for that.

        Args:
            alias: A name such as `production`.
            reason: The alias's history and the move's proof show it to all readers. It can't be erased.
            sign: The file of an Ed25519 SSH key. Its signature shows that the registry did not make the move itself.
            fewer_readers: Move the alias even if some of its readers can't read this version. Default: raise Conflict.
            allow_revoked: Accept revoked sources, but no revoked version.
        """
        request = api.SetAlias(alias=alias, reason=reason, fewer_readers=fewer_readers, allow_revoked=allow_revoked)
        try:
            return self._move_alias(ref, request, sign)
        except Conflict as refusal:
            if "evaluate" not in refusal.fields:
                raise
            self._compare(refusal)
        return self._move_alias(ref, request, sign)

    def _compare(self, refusal: Conflict) -> None:
        """Run the evaluation that the registry demands before an alias moves. Raises `refusal` if it is denied."""
        body = replace(
            decoding.convert(refusal.fields["evaluate"], api.Evaluate), organisation=self.profile.organisation
        )
        try:
            found = self._endpoint.call("POST", "evaluate", "/", api.Evaluation, body)
        except (Forbidden, NotFound) as error:
            raise refusal from error
        if failure := wait_for_scores(self._endpoint, found).error:
            raise Conflict(f"the comparison with the alias's present version failed: {failure}") from refusal

    def _move_alias(self, ref: str, request: api.SetAlias, sign: str | PathLike[str] | None) -> api.Aliases:
        if sign is not None:
            from polyshare.client.proofs.signed_moves import set_signed_alias

            return set_signed_alias(self._connection, ref, request, Path(sign))
        return self._govern(ref, "alias", api.Aliases, request)

    def remove_alias(self, ref: str, *, reason: str | None = None) -> api.Aliases:
        """Remove an alias. Raises Invalid unless `ref` has the form `org/name@alias`.

        Args:
            reason: The alias's history shows it to all readers. It can't be erased.
        """
        return self._govern(ref, "unalias", api.Aliases, api.RemoveAlias(reason=reason))

    def cancel(self, ref: str) -> api.Governed:
        """Cancel an upload or a job. Raises Conflict if it has finished.

        A running training gets SIGTERM, and its saved files are kept. If that takes over 25 seconds, this method
        returns before the training has ended: use `follow` to wait for it.
        """
        return self._govern(ref, "cancel", api.Governed, None)

    def impact(self, ref: str, *, containing: Sequence[str] = ()) -> api.Governed:
        """The effects of revoking or erasing an asset and the versions with its files: descendants, aliases, readers.

        Args:
            containing: Files, folders or patterns, as in `erase`.
        """
        query = {"containing": as_list(containing)}
        return self._endpoint.call("GET", "govern", segment(ref) + "/impact", api.Governed, query=query)

    def revoke(
        self, ref: str, reason: str, *, descendants: bool = False, same_files: api.SameFiles = None
    ) -> api.Governed:
        """Mark an asset and its translations on the ledger as not to be used. This can't be undone.

        Raises Invalid for `org/name` without a version, and Conflict if it was already revoked for another reason.

        Args:
            reason: The text that readers see, up to 1,000 characters.
            descendants: Also revoke all assets made from it that you can govern.
        """
        body = api.Revoke(reason=reason, descendants=descendants, same_files=same_files)
        return self._govern(ref, "revoke", api.Governed, body)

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
        """Record on the ledger the outcome of repeating a training, or of testing a translation on your hardware.

        You need not govern the asset. Raises Conflict if it is unfinished, or your organisation attested it 20 times.

        Args:
            outcome: `MATCH`, `SAME-MODEL`, `MISMATCH` or `DIFFERENT-ENVIRONMENT`.
            machine: The class of the machine, as 1 to 20 properties.
            detail: A comment of up to 1,000 characters.
        """
        from polyshare.verify.checks import attestation_statement

        document = ref if isinstance(ref, api.AssetDocument) else self._client.document(ref)
        body = api.Attest(outcome=outcome, machine=dict(machine), detail=detail)
        body.organisation = organisation or self.profile.organisation
        if sign is not None:
            from polyshare.client.auth.signing import sign as make
            from polyshare.client.auth.signing import signer

            by = signer(body.organisation)
            body.signature = make(Path(sign), attestation_statement(document.address, by, outcome, machine, detail))
        return self._govern(document.id, "attest", api.Attestation, body)

    def conform(self, translation: str, statement: api.Statement) -> api.Conformance:
        """Attest a translation with measured figures. Raises Invalid if the statement is about other files.

        Args:
            translation: A reference to the translation.
            statement: The `statement` that `polyshare conform --json` prints.
        """
        path = segment(translation) + "/conformance"
        return self._endpoint.call("POST", "translate", path, api.Conformance, statement)

    def erase(
        self,
        ref: str,
        *,
        confirm: str,
        descendants: bool = False,
        same_files: api.SameFiles = None,
        containing: Sequence[str] = (),
        remove_scores: bool = False,
    ) -> api.Governed:
        """Delete the files, metadata and salts of an asset and its translations. Raises Conflict if it is unfinished.

        Args:
            confirm: The asset's UUID, because an erasure can't be undone.
            descendants: Also erase the models, translations and evaluations that were made from it, and end their
                jobs. `impact` lists them first. `ungoverned` of the answer counts those that you can't erase.
            containing: Erase all versions of `org/name` that have one of these files, folders or patterns. A later
                version must lack them. Confirm the `id` that `impact` returns for the same paths.
            remove_scores: Don't keep the overall scores of erased evaluations for the histories of aliases.
        """
        body = api.Erase(
            confirm=confirm,
            descendants=descendants,
            same_files=same_files,
            containing=as_list(containing),
            remove_scores=remove_scores,
        )
        return self._govern(ref, "erase", api.Governed, body)

    def prune(
        self,
        name: str,
        *,
        keep: int | None = None,
        older_than: float | None = None,
        confirm: Sequence[str] | None = None,
        work: bool = False,
    ) -> api.Pruned:
        """Show which old versions of a name can be erased. With `confirm`, erase them and their translations.

        Versions with an alias, sources of other assets, and the newest usable version always stay.

        Args:
            name: `org/name`, or a name in your profile's organisation.
            keep: The number of newest usable versions to keep.
            older_than: Erase only versions that are older than this many seconds.
            confirm: The UUIDs of the `versions` of an earlier answer. Those that are needed by now are kept.
            work: Delete only the versions' work files, such as spare checkpoints. The models and their proofs stay.
        """
        if "/" not in name and self.profile.organisation:
            name = f"{self.profile.organisation}/{name}"

        def send(ids: list[str] | None) -> api.Pruned:
            body = api.Prune(keep=keep, older_than=older_than, confirm=ids, work=work)
            return self._govern(name, "prune", api.Pruned, body)

        if not confirm:
            return send(None)
        answers = [send(list(confirm[at : at + api.MAX_PRUNED])) for at in range(0, len(confirm), api.MAX_PRUNED)]
        versions = [one for answer in answers for one in answer.versions]
        return api.Pruned(erased=True, versions=versions, kept=answers[-1].kept, bytes=sum(a.bytes for a in answers))

    def usage(self, *, organisation: str | None = None) -> api.Usage:
        """The stored bytes and the quota of the organisations in which you can publish, with the bytes of each name.

        Args:
            organisation: Only this organisation.
        """
        return self._endpoint.call("GET", "catalogue", "/usage", api.Usage, query={"organisation": organisation})

    def audit(
        self,
        *,
        organisation: str | None = None,
        asset: str | None = None,
        person: str | None = None,
        action: str | None = None,
        since: float | None = None,
        until: float | None = None,
        cursor: str | None = None,
    ) -> api.AuditLog:
        """One page of the audit log, newest first.

        Args:
            asset: Only the entries about this asset.
            person: Only the entries of this person, of their tokens, and about their role.
            action: Only this action, such as `register` or `set role`.
            since: Only the entries from this Unix time on.
            until: Only the entries before this Unix time.
        """
        filters = {"asset": asset, "person": person, "action": action, "since": since, "until": until}
        query = {"organisation": organisation, **filters, "cursor": cursor}
        return self._endpoint.call("GET", "govern", "/audit", api.AuditLog, query=query)
