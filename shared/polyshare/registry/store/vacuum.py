"""Returns the space of deleted objects to SeaweedFS's disk, one volume at a time, while the store keeps serving."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field

from polyshare.errors import Unavailable
from polyshare.registry.store.reserve import Reserve, Space
from polyshare.registry.store.volumes import Volume, list_volumes

# A vacuum copies the rest of the volume, so it runs only if it frees enough. Each pair is the least share of the
# volume, and the least number of bytes. The second pair applies when disk space is scarce.
_WORTH, _WORTH_IF_SCARCE = (0.05, 1024 * 1024), (0.001, 64 * 1024)


@dataclass(slots=True)
class Vacuum:
    """Vacuums the volumes in the reserve's folder. `compact` makes the store vacuum one volume, and waits for it."""

    reserve: Reserve
    compact: Callable[[Volume], None]
    # The deleted bytes of each volume, cached until the volume changes.
    _deleted: dict[Volume, int] = field(default_factory=dict)

    def run(self) -> None:
        """Vacuum the volumes that are worth it. Raises OSError or Unavailable, after it has tried all of them."""
        failure = None
        for volume in self._due():
            try:
                self._vacuum(volume)
            except Unavailable as error:
                failure = error
        if failure is not None:
            raise failure

    def _vacuum(self, volume: Volume) -> None:
        space = Space.of(self.reserve.folder)
        if space.free + space.held < volume.size + space.store_minimum:
            raise Unavailable(f"the disk has no room for a copy of {volume.path}: free some space")
        revision = volume.revision()
        with self.reserve.lend(volume.size):
            self.compact(volume)
        if volume.path.exists() and volume.revision() == revision:  # the store reports no failures
            raise Unavailable(f"the store did not vacuum {volume.path}: see its log")

    def _due(self) -> list[Volume]:
        """Return the volumes that are worth a vacuum. The volume with the most deleted bytes comes first."""
        known, self._deleted = self._deleted, {}
        for volume in list_volumes(self.reserve.folder):
            with suppress(FileNotFoundError):  # the store is creating it
                self._deleted[volume] = known[volume] if volume in known else volume.deleted_bytes()
        space = Space.of(self.reserve.folder)
        share, least = _WORTH_IF_SCARCE if space.for_uploads < space.whole_reserve else _WORTH
        due = [volume for volume, deleted in self._deleted.items() if deleted >= max(volume.size * share, least)]
        return sorted(due, key=self._deleted.__getitem__, reverse=True)
