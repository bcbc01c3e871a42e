"""Short hashes of the objects from which an inbox version was made, so that later steps recognise unchanged objects.

They are stored beside the version's blobs, and erased with them. A version can lack them: a backup leaves them out.
"""

from __future__ import annotations

from array import array
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable
from hashlib import blake2b

from polyshare.core.domain.listing import Dropped
from polyshare.errors import NotFound, TooLarge
from polyshare.registry.context import Ports
from polyshare.registry.operations.uploads.blobs import prefix
from polyshare.registry.ports import Bucket

_BYTES = 8  # of one fingerprint


class Fingerprints:
    """A set of objects, with 8 bytes for each."""

    def __init__(self, ascending: array[int]) -> None:
        self._ascending = ascending

    @classmethod
    def of(cls, objects: Iterable[Dropped]) -> Fingerprints:
        groups: dict[int, array[int]] = defaultdict(lambda: array("Q"))  # sorting all at once needs far more memory
        for item in objects:
            number = _fingerprint(item)
            groups[number >> 56].append(number)
        return cls(array("Q", (number for group in sorted(groups) for number in sorted(groups[group]))))

    @classmethod
    def load(cls, ports: Ports, organisation: str, asset: str, label: str = "") -> Fingerprints | None:
        """The stored fingerprints of a version, or None if it has none. A `label` names a further set of them."""
        try:
            return cls(array("Q", ports.store().get(Bucket.BLOBS, key_of(organisation, asset) + label)))
        except (NotFound, TooLarge, ValueError):
            return None

    def save(self, ports: Ports, organisation: str, asset: str, label: str = "") -> None:
        ports.store().put(Bucket.BLOBS, key_of(organisation, asset) + label, self._ascending.tobytes())

    def __contains__(self, item: Dropped) -> bool:
        number = _fingerprint(item)
        place = bisect_left(self._ascending, number)
        return place < len(self._ascending) and self._ascending[place] == number


def key_of(organisation: str, asset: str) -> str:
    return prefix(organisation, asset) + "fingerprints"


def _fingerprint(item: Dropped) -> int:
    described = f"{item.size} {item.etag} {item.path}".encode()
    return int.from_bytes(blake2b(described, digest_size=_BYTES).digest())
