"""What the certificates of served translations say about a version: its inputs and its classes."""

from __future__ import annotations

from contextlib import suppress

import msgspec

from polyshare.core.domain.assets import Caller, alias_reference
from polyshare.errors import Erased, PolyshareError
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.files import MAIN, file_rows
from polyshare.registry.context import Ports
from polyshare.registry.operations.evaluations.pins import served_translation
from polyshare.registry.operations.reading.fetch_asset import read_file
from polyshare.registry.operations.uploads.stored_files import StoredFiles
from polyshare.runner.translation import Certificate, decode_certificate, input_differences

_FILE = "certificate.json"
_LARGEST = 16 * 1024 * 1024  # bytes


def input_warnings(ports: Ports, caller: Caller, previous: Asset, model: Asset, alias: str) -> list[str]:
    """A warning if the alias's new version needs other inputs than its previous one, as far as the caller can tell."""
    before = served_certificate(ports, caller, previous)
    after = before and served_certificate(ports, caller, model)
    if before is None or after is None:
        return []
    found = input_differences(before, after)
    if not found:
        return []
    served = f"{previous.reference}, which {alias_reference(model, alias)} served until now"
    return [f"{model.reference} needs other inputs than {served}: {'; '.join(found)}"]


def classes_of(ports: Ports, caller: Caller, model: Asset) -> list[str]:
    """The classes that a model's served translation predicts; empty if they are unknown."""
    certificate = served_certificate(ports, caller, model)
    return list(map(str, certificate.rules()["classes"])) if certificate else []


def certificate_of(ports: Ports, translation: str) -> Certificate:
    """The certificate of a finished translation. This checks no access. Raises Unavailable, or Erased."""
    with ports.catalogue.reading() as connection:
        stored = StoredFiles.of_rows(file_rows(connection, translation, MAIN))
    file = stored.find(ports, [_FILE]).get(_FILE)
    if file is None:
        raise Erased(f"the translation {translation} was erased")
    return decode_certificate(stored.read(ports, file, _LARGEST))


def served_certificate(ports: Ports, caller: Caller, model: Asset) -> Certificate | None:
    """The certificate of the translation that a model serves; None if there is none, or it can't be read.

    It raises nothing, because an alias must be able to move even while the store is down.
    """
    with ports.catalogue.reading() as connection:
        translation = served_translation(connection, model, ports.clock.now())
    return readable_certificate(ports, caller, translation.id) if translation else None


def readable_certificate(ports: Ports, caller: Caller, translation: str) -> Certificate | None:
    """A translation's certificate; None if the caller can't read it, or the store is down."""
    with suppress(PolyshareError, msgspec.MsgspecError):
        return decode_certificate(read_file(ports, caller, translation, _FILE, limit=_LARGEST))
    return None
