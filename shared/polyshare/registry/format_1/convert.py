"""Gives an asset of format 1 its new record, and writes it to the new journal."""

from __future__ import annotations

import time
from collections.abc import Iterator
from copy import deepcopy
from dataclasses import replace
from hashlib import sha256

import msgspec
import rfc8785

from polyshare.core.api import Conformance
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Action, Kind
from polyshare.core.domain.hashing import Digest
from polyshare.core.domain.job_request import inputs_of, read_request, request_root
from polyshare.core.domain.manifest import Entry, Manifest, commitment
from polyshare.core.domain.metadata import Metadata
from polyshare.core.earlier.format_1 import FORMER_ADDRESS, FORMER_TIME
from polyshare.errors import TooLarge
from polyshare.registry.catalogue.assets import Asset, JobResult
from polyshare.registry.context import Ports
from polyshare.registry.earlier.journal import reads_as_cancelled
from polyshare.registry.format_1.check import checked_files
from polyshare.registry.format_1.former import Former, Row
from polyshare.registry.operations import journal
from polyshare.registry.operations.documents import PERMANENT, files_document
from polyshare.registry.operations.governance import attestations, conformance
from polyshare.registry.operations.journal.changes import Attested, Change, JobEnded, Revoked, Shared
from polyshare.runner.jobs import dependencies_on
from polyshare.runner.sandbox import digest_of, resolve_environment
from polyshare.runner.translation import GATE
from polyshare.verify.ledger import MOST_ATTESTATIONS, Record, asset_address, read_trust_root


class AssetConverter:
    """Converts assets, each after those that it links to."""

    def __init__(self, former: Former, ports: Ports) -> None:
        self._former, self._ports = former, ports
        self._root = read_trust_root(ports.settings.trust_root)
        self._addresses: dict[str, bytes] = {}
        self._commitments: dict[str, bytes] = {}  # by asset id; job requests refer to their inputs by these hashes

    def convert(self, asset: Asset) -> None:
        """Give an asset its new record, and write it to the new journal.

        Raises Mismatch if one of its files changed.
        """
        links = [_only(row, "parent", "role") for row in self._former.rows("parents", asset=asset.id)]
        drops = [_only(row, "prefix", "etag", "listing") for row in self._former.rows("inbox_drops", asset=asset.id)]
        files = self._former.rows("files", asset=asset.id)
        record = replace(
            Record.decode(asset.kind, asset.on_ledger[0]),
            supersedes=self._addresses[asset.supersedes] if asset.supersedes else None,
            parents=tuple(self._addresses[link["parent"]] for link in links),
        )
        if asset.erased is None:
            files = checked_files(self._ports.store(), files)
            record, document = self._sealed(asset, record, links, files)
            changes = list(self._changes(asset, document["request"], files))
        else:
            document = {name: getattr(asset, name) for name in ("erased", "outcome", "revoked", "revocation_reason")}
            document["files"] = files_document({**file, "parts_root": ""} for file in files)  # for `sweep` to delete
            changes = []
        result = asset.result
        self._commitments[asset.id] = commitment(result.salt, _root(files, "result")) if result else record.commitment
        self._addresses[asset.id] = asset_address(self._root, asset.kind, record.encode())
        document |= {name: getattr(asset, name) for name in PERMANENT}
        document |= {"record": record.encode().hex(), "address": "0x" + self._addresses[asset.id].hex()}
        journal.write(self._ports, asset.id, document | {"parents": links, "drop": next(iter(drops), None)}, changes)

    def _sealed(self, asset: Asset, record: Record, links: list[Row], files: list[Row]) -> tuple[Record, Row]:
        fields = Metadata.from_json(asset.metadata).values()
        fields[FORMER_ADDRESS] = asset.address
        fields[FORMER_TIME] = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(asset.created))
        root, request, job = _root(files, "content"), None, None
        if asset.request is not None:
            request = self._request(asset, links, files)
            root = request_root(request)
            fields["environment"] = request["environment"]
            record = replace(record, environment=digest_of(request["environment"]))
            action = Action.TRAIN if asset.kind == Kind.MODEL else Action.TRANSLATE
            job = {"action": action, "organisations": self._readers(links) if asset.outcome is None else []}
        salt, metadata = self._ports.random.bytes(32), Metadata.seal(fields, self._ports.random.bytes)
        return replace(record, commitment=commitment(salt, root), metadata_root=metadata.root), {
            "salt": salt.hex(),
            "content_root": root.hex(),
            "metadata": metadata.to_json(),
            "request": request,
            "job": job,
            "files": files_document(file for file in files if file["part"] in ("content", "source")),
        }

    def _request(self, asset: Asset, links: list[Row], files: list[Row]) -> Row:
        request: Row = dict(asset.request or {})
        request["inputs"] = {link["role"]: self._commitments[link["parent"]].hex() for link in links}
        request["source"] = _root(files, "source").hex() if request["source"] else None
        if asset.outcome is None:
            request["environment"] = current_environment(request["environment"])
        if gate := request.pop("verifier", None):
            request["gate"] = resolve_environment(GATE) if asset.outcome is None else gate
        return request

    def _readers(self, links: list[Row]) -> list[str]:
        """Return the organisations whose read access an unfinished job gets.

        Format 1 checked the job's access to its inputs when the job was registered.
        """
        inputs = [link["parent"] for link in links]
        granted = {row["organisation"] for id in inputs for row in self._former.rows("grants", asset=id)}
        return sorted(granted | {self._former.asset(id).organisation for id in inputs})

    def _changes(self, asset: Asset, request: Row, files: list[Row]) -> Iterator[Change]:
        now = self._ports.clock.now()
        if asset.result is not None:
            yield JobEnded(
                at=now,
                reason=asset.reason,
                is_cancelled=reads_as_cancelled(asset.reason),
                **_result(asset.result, request, files),
            )
        for row in self._former.rows("grants", asset=asset.id):
            yield Shared(**_only(row, "organisation", "by", "at", "expires"))
        if asset.revoked is not None:
            yield Revoked(at=now, reason=asset.revocation_reason or "", time=int(asset.revoked))
        statements = self._former.rows("conformances", asset=asset.id)
        if len(statements) > MOST_ATTESTATIONS:
            raise TooLarge(f"it has {len(statements)} conformance statements, over the limit of {MOST_ATTESTATIONS}")
        for row in statements:
            made = decoding.convert({**row, "translation": asset.id}, Conformance)
            sealed = attestations.seal(self._ports, conformance.summary(made), made.organisation, made.at)
            yield Attested(at=now, attestation={**msgspec.to_builtins(sealed), conformance.KEY: made})


def current_environment(pinned: str) -> str:
    """The environment in which a job runs now: the same container image, or this release's `uv:` environment."""
    return resolve_environment(pinned.partition("@")[0]) if pinned.startswith("uv:") else pinned


def _result(result: JobResult, request: Row, files: list[Row]) -> Row:
    run = deepcopy(result.run)
    if "predicate" in run:  # format 1 listed each input file, also for callers who can't read the input
        build = run["predicate"]["buildDefinition"]
        others = [one for one in build["resolvedDependencies"] if one["name"].startswith(("uv:", "oci:"))]
        build["resolvedDependencies"] = dependencies_on(inputs_of(read_request(request))) + others
    digests = {file["path"]: file["digest"].removeprefix("sha256:") for file in files if file["part"] == "result"}
    for output in run.get("subject", ()):
        if output["name"] in digests:
            output["digest"] = {"sha256": digests[output["name"]]}
    return {
        "outcome": result.outcome,
        "salt": result.salt.hex(),
        "content_root": _root(files, "result").hex(),
        "metadata": result.metadata,
        "run": run,
        "provenance": sha256(rfc8785.dumps(run)).hexdigest(),
        "files": files_document(file for file in files if file["part"] in ("result", "report")),
    }


def _root(files: list[Row], part: str) -> bytes:
    chosen = (file for file in files if file["part"] == part)
    entries = (Entry(file["path"], Digest.parse(file["digest"], file["size"], file["parts_root"])) for file in chosen)
    return Manifest.of(entries).content_root


def _only(row: Row, *names: str) -> Row:
    return {name: row[name] for name in names}
