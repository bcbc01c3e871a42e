"""The images that infra/images/build.sh makes of `uv:` environments: their names, and how to add a missing one."""

from __future__ import annotations

from dataclasses import dataclass

from polyshare.errors import NotFound
from polyshare.runner.sandbox import definitions, environment

_TAG_LENGTH = 32  # hexadecimal digits of the environment's digest


@dataclass(frozen=True, slots=True)
class EnvironmentImage:
    """Its tag is the environment's digest, so an image built from another lock is never used."""

    prefix: str
    name: str
    tag: str

    def __str__(self) -> str:
        return f"{self.prefix}{self.name}:{self.tag}"

    @classmethod
    def of(cls, reference: str, prefix: str) -> EnvironmentImage:
        """The image of a pinned `uv:` environment."""
        name = reference.removeprefix("uv:").partition("@")[0]
        return cls(prefix, name, environment.digest_of(reference).hex()[:_TAG_LENGTH])

    @classmethod
    def parse(cls, image: str, prefix: str) -> EnvironmentImage | None:
        """None for any other image."""
        if not prefix or not image.startswith(prefix) or "@" in image:
            return None
        name, _, tag = image.removeprefix(prefix).partition(":")
        return cls(prefix, name, tag)

    @property
    def is_current(self) -> bool:
        """Whether this release builds it."""
        try:
            return self == self.of(environment.resolve_environment(f"uv:{self.name}"), self.prefix)
        except NotFound:
            return False

    def how_to_add(self) -> str:
        """The commands that add it, with its translator if it has one."""
        if not self.is_current:
            return f"an operator adds it with `{self._build(self.name)}` in a checkout of its release"
        commands = [self._build(self.name)]
        if translator := definitions.translator_of(self.name):
            commands.append(self._build(translator))
        return f"an operator adds it with `{' && '.join(commands)}`"

    def _build(self, name: str) -> str:
        return f"infra/images/build.sh uv:{name} {self.prefix}"
