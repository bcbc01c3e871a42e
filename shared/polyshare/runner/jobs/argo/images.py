"""The images that infra/images/build.sh makes of `uv:` environments: their names, and how to add a missing one."""

from __future__ import annotations

from dataclasses import dataclass

from polyshare.errors import NotFound
from polyshare.runner.sandbox import definitions, environment

_TAG_LENGTH = 32  # hexadecimal digits of the environment's digest


@dataclass(frozen=True, slots=True)
class EnvironmentImage:
    """The name of an environment's image. The tag is its digest, so an image from another lock is never used."""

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
        """Split an image's name. Returns None if it is not the image of a `uv:` environment under `prefix`."""
        if not prefix or not image.startswith(prefix) or "@" in image:
            return None
        name, _, tag = image.removeprefix(prefix).partition(":")
        return cls(prefix, name, tag)

    @property
    def is_current(self) -> bool:
        """Whether this release of polyshare builds this image."""
        try:
            return self == self.of(environment.resolve_environment(f"uv:{self.name}"), self.prefix)
        except NotFound:
            return False

    def how_to_add(self) -> str:
        """Returns advice with the commands that build this image, and the image of its translator if it has one."""
        if not self.is_current:
            return f"an operator adds it with `{self._build(self.name)}` in a checkout of its release"
        commands = [self._build(self.name)]
        if translator := definitions.translator_of(self.name):
            commands.append(self._build(translator))
        return f"an operator adds it with `{' && '.join(commands)}`"

    def _build(self, name: str) -> str:
        return f"infra/images/build.sh uv:{name} {self.prefix}"
