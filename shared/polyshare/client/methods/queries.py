"""What the registry says of its assets, unchecked."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence

from polyshare import api
from polyshare.client.endpoint import segment
from polyshare.client.methods.connection import Connection
from polyshare.client.paging import entries
from polyshare.domain.assets import Reference
from polyshare.domain.metadata import Metadata
from polyshare.domain.migrated import FORMER_ADDRESS, is_address
from polyshare.errors import Mismatch, Unavailable

_LONG_POLL = 25.0  # seconds


class Queries(Connection):
    def status(self, ref: str, *, wait: float = 0, since: int | None = None, patience: float = 2) -> api.Status:
        """An asset's status. `wait` waits up to 30 seconds for a change after cursor `since`."""
        query = {"wait": wait or None, "since": since}
        return self._endpoint.call("GET", "query_status", segment(ref), api.Status, query=query, patience=patience)

    def queue(self) -> api.Queue:
        """The jobs that run and that wait, for admins."""
        return self._endpoint.call("GET", "query_status", "/", api.Queue)

    def follow(self, ref: str, *, seconds: float | None = None) -> Iterator[api.Status]:
        """Yield each new status until the asset is finished. Raises Unavailable after `seconds`."""
        end = None if seconds is None else time.monotonic() + seconds
        status = self.status(ref)
        yield status
        while not status.finished:
            left = _LONG_POLL if end is None else end - time.monotonic()
            if left <= 0:
                raise Unavailable(f"{ref} is still {status.state} after {seconds:g} seconds: polyshare status {ref}")
            status = self.status(status.id, wait=min(_LONG_POLL, left), since=status.cursor, patience=60)
            yield status

    def document(self, ref: str) -> api.AssetDocument:
        """The document needed to check an asset against the ledger. Raises Mismatch if it is that of another asset."""
        found = self._endpoint.call("GET", "fetch_asset", segment(ref), api.AssetDocument)
        if is_address(ref):
            if ref.lower() not in (
                found.address.lower(),
                Metadata.from_json(found.metadata).values().get(FORMER_ADDRESS),
            ):
                raise Mismatch(f"the registry answered with another asset than {ref}: {found.id}")
            return found
        wanted = Reference.parse(ref)
        for field in ("id", "organisation", "name", "version"):
            if getattr(wanted, field) not in (None, getattr(found, field)):
                raise Mismatch(f"the registry answered with another asset than {ref}: {found.id}")
        return found

    def contract(self, ref: str) -> api.ContractState:
        """The current state of the asset's contract, as read by the server."""
        return self._endpoint.call("GET", "prove", segment(ref), api.ContractState)

    def chain(self) -> api.Chain:
        """The ledger that the server writes to, according to the server."""
        return self._endpoint.call("GET", "prove", "/trust-root", api.Chain)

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
        """One page of the assets that the caller can read, newest first. Pass its `cursor` to get the next page.

        client.list(kind="model", where=["accuracy>0.9"], sort="accuracy") has the best models first. `sha256` is that
        of one of the asset's files.
        """
        query = {"q": q, "kind": kind, "organisation": organisation, "name": name, "cursor": cursor, "limit": limit}
        query |= {"where": ",".join(where) or None, "sort": sort, "show": ",".join(show) or None, "sha256": sha256}
        return self._endpoint.call("GET", "catalogue", "/", api.Listing, query=query)

    def lineage(self, ref: str) -> api.Lineage:
        """An asset's ancestors and children."""
        return self._endpoint.call("GET", "catalogue", segment(ref) + "/lineage", api.Lineage)

    def conformance(self, ref: str, *, cursor: str | None = None) -> api.Conformances:
        """One page of the conformance statements of a translation, or of a model's translations; newest first."""
        path = segment(ref) + "/conformance"
        return self._endpoint.call("GET", "translate", path, api.Conformances, query={"cursor": cursor})

    def by_content(self, content_root: bytes) -> api.Listing:
        """Assets with this content root that the caller can read."""
        return self._endpoint.call("GET", "catalogue", f"/content/{content_root.hex()}", api.Listing)

    def records(self, *, limit: int = 10_000_000) -> Iterator[api.Recorded]:
        """The contracts of all assets on the ledger, in any order, according to the registry.

        Raises Mismatch if the registry sends further pages after `limit` records.
        """

        def page(cursor: str | None) -> tuple[Sequence[api.Recorded], str | None]:
            found = self._endpoint.call("GET", "prove", "/records", api.Records, query={"cursor": cursor})
            return found.records, found.cursor

        return entries(page, "records", limit)

    def trust_root(self) -> api.TrustRootDocument:
        """What the registry says that its verifiers should trust. Compare it with a copy from another source."""
        return self._endpoint.call("GET", "prove", "/trust-root", api.TrustRootDocument)
