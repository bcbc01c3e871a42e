"""The limits of a command in a sandbox."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from polyshare.errors import Invalid

_GIB = 1024**3


@dataclass(frozen=True, slots=True)
class Limits:
    """The limits of a job. They apply to all its processes together."""

    memory_bytes: int = 2 * _GIB
    processes: int = 256  # including threads
    cpus: int = 1  # cores, and the size of thread pools
    wall_seconds: float = 3600
    disk_bytes: int = 4 * _GIB  # model, output, temporary files and home together
    files: int = 10_000  # including folders
    log_bytes: int = 1024 * 1024  # of the beginning and the end together
    gpus: int = 0  # whole ones, used by no other job

    def __post_init__(self) -> None:
        for name in self.__slots__:
            value = getattr(self, name)
            if not (value > 0 or (name == "gpus" and value == 0)):
                raise Invalid(f"limit {name} must be positive, not {value}")

    @classmethod
    def from_json(cls, document: Mapping[str, object]) -> Limits:
        """Read the limits of a job document. Missing ones have their default. Raises Invalid."""
        known = {}
        for name, value in document.items():
            if name not in cls.__slots__ or isinstance(value, bool) or not isinstance(value, int | float):
                raise Invalid(
                    f"invalid limit {name[:50]!r} = {str(value)[:50]}: use numbers for {', '.join(cls.__slots__)}"
                )
            known[name] = value if name == "wall_seconds" else int(value)
        return cls(**known)  # type: ignore[arg-type]

    @property
    def most_tasks(self) -> int:
        """The kernel's limit of tasks: above `processes`, so that sampling can report the exceeded limit."""
        return 2 * self.processes + 16

    def to_json(self) -> dict[str, float]:
        return {name: getattr(self, name) for name in self.__slots__}
