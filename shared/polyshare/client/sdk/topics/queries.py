"""The methods that ask the registry."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from polyshare.client.calls import queries
from polyshare.client.calls.endpoint import segment
from polyshare.client.calls.paging import entries
from polyshare.client.sdk.topics.session import Session
from polyshare.core import api


class Queries(Session):
    """Queries return the registry's answers without checking them against the ledger."""

    def status(self, ref: str, *, wait: float = 0, since: int | None = None, patience: float = 2) -> api.Status:
        """An asset's status.

        Args:
            wait: Seconds to wait for a change, at most 30.
            since: The `cursor` of the last status that you saw.
            patience: Seconds to retry while the registry is unreachable.
        """
        return queries.status(self._connection, ref, wait=wait, since=since, patience=patience)

    def queue(self) -> api.Queue:
        """The running and waiting jobs. Raises Forbidden unless you are an admin."""
        return self._endpoint.call("GET", "query_status", "/", api.Queue)

    def follow(self, ref: str, *, seconds: float | None = None) -> Iterator[api.Status]:
        """Yield each new status until the asset is finished. A failed job raises nothing: check the last `state`.

        Args:
            seconds: Raise Unavailable after this time. Default: no limit.
        """
        return queries.follow(self._connection, ref, seconds)

    def document(self, ref: str) -> api.AssetDocument:
        """The document needed to check an asset against the ledger. Raises Mismatch if it is that of another asset."""
        return queries.document(self._connection, ref)

    def contract(self, ref: str) -> api.ContractState:
        """The state of an asset's contract, as the server reads it. Raises Conflict if it has no contract yet."""
        return self._endpoint.call("GET", "prove", segment(ref), api.ContractState)

    def chain(self) -> api.Chain:
        """The ledger that the server writes to, according to the server."""
        return queries.chain(self._connection)

    def list(
        self,
        *,
        q: str | None = None,
        kind: str | None = None,
        organisation: str | None = None,
        name: str | None = None,
        cursor: str | None = None,
        limit: int | None = None,
        where: Sequence[str] = (),
        sort: str | None = None,
        show: Sequence[str] = (),
        sha256: str | None = None,
    ) -> api.Listing:
        """One page of the assets that you can read, newest first.

        Args:
            q: An alias or a part of the name, optionally after `organisation/`.
            kind: `dataset`, `model`, `imported_model` or `translation`.
            organisation: Only assets of this organisation.
            name: Only versions of this name.
            limit: Assets per page, at most 100. Default: 50.
            where: Conditions on metadata, metrics or parameters, such as `["accuracy>0.9"]`.
            sort: `FIELD` for the largest first, or `FIELD:asc`. A sorted list has only one page.
            show: Further fields to return in each asset's `fields`.
            sha256: Only assets with a file of this digest.
        """
        return queries.assets(
            self._connection,
            q=q,
            kind=kind,
            organisation=organisation,
            name=name,
            cursor=cursor,
            limit=limit,
            where=",".join(where) or None,
            sort=sort,
            show=",".join(show) or None,
            sha256=sha256,
        )

    def lineage(self, ref: str) -> api.Lineage:
        """An asset's ancestors and children."""
        return queries.lineage(self._connection, ref)

    def conformance(self, ref: str, *, cursor: str | None = None) -> api.Conformances:
        """One page of the conformance statements of a translation, or of a model's translations; newest first."""
        path = segment(ref) + "/conformance"
        return self._endpoint.call("GET", "translate", path, api.Conformances, query={"cursor": cursor})

    def by_content(self, content_root: bytes) -> api.Listing:
        """The assets that you can read and that have exactly this content.

        Args:
            content_root: The Merkle root of the files, 32 bytes.
        """
        return queries.by_content(self._connection, content_root)

    def records(self, *, limit: int = 10_000_000) -> Iterator[api.Recorded]:
        """The contracts of all assets on the ledger, in any order, according to the registry.

        Args:
            limit: Raise Mismatch if the registry sends further pages after this many records.
        """

        def page(cursor: str | None) -> tuple[Sequence[api.Recorded], str | None]:
            found = self._endpoint.call("GET", "prove", "/records", api.Records, query={"cursor": cursor})
            return found.records, found.cursor

        return entries(page, "records", limit)

    def trust_root(self) -> api.TrustRootDocument:
        """The trust root that the registry offers. Compare it with a copy from another source."""
        return self._endpoint.call("GET", "prove", "/trust-root", api.TrustRootDocument)
