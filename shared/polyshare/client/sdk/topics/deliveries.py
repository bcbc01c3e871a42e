"""The methods that move a model to another registry."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, Any

from polyshare.client.files.notebook import default_progress
from polyshare.client.sdk.topics.session import Session
from polyshare.core import api
from polyshare.core.disk.progress import Progress
from polyshare.core.domain.assets import Visibility
from polyshare.core.domain.row_values import Reveal
from polyshare.errors import Invalid

if TYPE_CHECKING:
    from polyshare.client.deliveries.writing import WrittenDelivery


class Deliveries(Session):
    """A delivery is a folder with a model, its translation, the scores and the move that approved it, and proofs."""

    def deliver(
        self,
        ref: str,
        folder: str | PathLike[str],
        *,
        oci: bool = False,
        reveal: Sequence[Reveal] = (),
        progress: Progress | None = None,
    ) -> WrittenDelivery:
        """Write a delivery of a model that you govern. The delivery of a recalled model has only the recall.

        Example: `client.deliver("acme/late@production", "stick/late")`

        The same call resumes an interrupted one, or gives the folder newer proofs. Raises Conflict like `share`, and if
        the folder has other files.

        Args:
            folder: The destination.
            oci: Write it as an OCI image layout, whose digest is the same each time.
            reveal: The kinds of row values that you confirm: `rows`, `extremes` or `categories`.
        """
        from polyshare.client.deliveries import writing

        write = writing.write_image if oci else writing.write_folder
        return write(self._connection, ref, Path(folder), reveal, progress or default_progress())

    def import_delivery(
        self,
        path: str | PathLike[str],
        *,
        name: str | None = None,
        organisation: str | None = None,
        metadata: Mapping[str, Any] | None = None,
        visibility: Visibility | None = None,
        sign: str | PathLike[str] | None = None,
        allow_revoked: bool = False,
        progress: Progress | None = None,
    ) -> api.Imported:
        """Import a delivery from a trusted origin. A later one brings newer proofs or a recall, and no new version.

        Raises Forbidden for an untrusted origin, Mismatch if a file or a proof is wrong, and Conflict for a recalled
        model that was never imported.

        Args:
            path: The delivery's folder. For a model that was imported before, its polyshare-delivery.json is enough.
            name: `name` or `org/name`. Default: the model's name at its origin.
            visibility: `private`, `organisation` or `public`. Default: `private`.
            allow_revoked: Accept the files of another version that is revoked here. It never undoes a recall.
        """
        from polyshare.client.deliveries.importing import import_delivery
        from polyshare.client.registration.request import Details

        details = Details(name, organisation, metadata or {}, visibility, sign)
        progress = progress or default_progress()
        return import_delivery(self._connection, Path(path), details, progress, allow_revoked=allow_revoked)

    def trust_origin(
        self, trust_root: str | PathLike[str], origin: str, *, trusted: bool = True, organisation: str | None = None
    ) -> api.TrustedOrigins:
        """Let your organisation import the deliveries of an organisation on another ledger. Only for admins.

        Args:
            trust_root: The origin's file from `polyshare trust show --json`. Get it through a channel that you trust.
            origin: The organisation on that ledger.
            trusted: False ends the trust. Imported models stay.
        """
        try:
            stated = json.loads(Path(trust_root).read_bytes())
            root = api.decode(json.dumps(stated).encode(), api.TrustRootDocument)
        except (OSError, ValueError, Invalid) as error:
            raise Invalid(f"{trust_root} is not a trust root: {error}") from error
        organisation = organisation or self.profile.organisation
        signers = stated.get("signers") or {}
        body = api.TrustOrigin(
            trust_root=root, origin=origin, signers=signers, trusted=trusted, organisation=organisation
        )
        return self._endpoint.call("POST", "govern", "/origins", api.TrustedOrigins, body)

    def origins(self, *, organisation: str | None = None) -> api.TrustedOrigins:
        """The origins whose deliveries your organisation accepts."""
        query = {"organisation": organisation or self.profile.organisation}
        return self._endpoint.call("GET", "govern", "/origins", api.TrustedOrigins, query=query)
