"""Presents a name and its versions as MLflow's RegisteredModel and ModelVersion. MLflow's stages are aliases here."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from functools import cached_property
from typing import Any

from mlflow.entities.model_registry import (
    ModelVersion,
    ModelVersionTag,
    RegisteredModel,
    RegisteredModelAlias,
    RegisteredModelTag,
)

from polyshare.client import Client
from polyshare.client.integrations.mlflow.metadata import DELETED, MODEL, RUN, RUN_LINK, fields_of, read_model, tags_of
from polyshare.client.integrations.mlflow.plugins import names
from polyshare.core.api import AssetDocument, Listed
from polyshare.core.domain.assets import COMPLETE, alias_in
from polyshare.core.domain.foreign_aliases import STAGE_PREFIX, from_alias
from polyshare.errors import NotFound

STAGES = ("Production", "Staging", "Archived")


def stage_aliases(stage: str) -> tuple[str, str]:
    """The two aliases that can represent a stage, by precedence: a prefixed one, and the stage's name in lower case.

    The prefixed alias is for a model that uses the plain name as an ordinary alias.
    """
    return STAGE_PREFIX + stage.lower(), stage.lower()


class NamedModel:
    """The model org/name. It caches the registry's answers, so use an instance for only one call of MLflow."""

    def __init__(self, client: Client, name: str, versions: list[Listed] | None = None) -> None:
        self.client, self.name, self._versions = client, name, versions

    @property
    def versions(self) -> list[Listed]:
        """The readable versions, newest first. Raises NotFound if there are none."""
        if self._versions is None:
            self._versions = names.versions(self.client, self.name)
        if not self._versions:
            raise NotFound(f"there is no model {self.name!r} that you can read")
        return self._versions

    @cached_property
    def aliases(self) -> dict[str, int]:
        """The versions by alias. The history lacks moves to unreadable versions, so each alias is resolved."""
        last = {move.alias: move for move in reversed(self.client.aliases(self.name).moves)}
        found = {}
        for alias in sorted(alias for alias, move in last.items() if not move.removed):
            with suppress(NotFound):
                found[alias] = self.client.status(f"{self.name}@{alias}").version or 0
        return found

    def stage_alias(self, stage: str) -> str:
        special, usual = stage_aliases(stage)
        return special if special in self.aliases else usual

    def stage_of(self, number: int | None) -> str:
        return next((stage for stage in STAGES if self.aliases.get(self.stage_alias(stage)) == number), "None")

    def latest(self, stages: Sequence[str] = ()) -> list[Any]:
        """The newest usable version in each of these stages, or in all; newest first."""
        usable = [one.version or 0 for one in self.versions if one.state in COMPLETE and not one.revoked]
        found = {stage: self.aliases.get(self.stage_alias(stage)) for stage in STAGES}
        skipped = {one.version for one in self.versions if one.skipped}
        unstaged = (number for number in usable if self.stage_of(number) == "None")
        found["None"] = next((number for number in unstaged if number not in skipped), None)
        if stages:  # a revoked version stays in its stage, so that loading it gives the reason
            for stage in stages:
                if stage != "None" and found[stage]:
                    found[stage] = self._document(self.stage_alias(stage)).version
            numbers = {found[stage] for stage in stages}
        else:
            numbers = {number for number in found.values() if number in usable}
            numbers = numbers or {self.client.status(self.name).version}
        return [self.version(number) for number in sorted(filter(None, numbers), reverse=True)]

    def version(self, which: int | str, name: str | None = None) -> Any:
        """The ModelVersion with a number or an alias. Raises NotFound."""
        return self.entity(self._document(which), name)

    def _document(self, which: int | str) -> AssetDocument:
        """The document of a version number or an alias.

        An alias is proven here, because MLflow then loads the model by the version number alone.
        """
        reference = f"{self.name}@{which}"
        if alias_in(reference):
            return self.client.checked_document(reference, proven=False)
        return self.client.document(reference)

    def entity(self, document: AssetDocument, name: str | None = None) -> Any:
        fields = fields_of(document)
        if DELETED in fields:
            raise NotFound(f"version {document.version} of {self.name} was deleted in MLflow before the import")
        status = "READY" if document.state in COMPLETE else "PENDING_REGISTRATION"
        return ModelVersion(
            name or self.name.replace("/", "."),
            str(document.version),
            milliseconds(document.created),
            milliseconds(document.created),
            description=fields.get("description"),
            user_id=document.registrant,
            current_stage=self.stage_of(document.version),
            source=f"polyshare:/{self.name}@{document.version}",
            run_id=fields.get(RUN),
            run_link=fields.get(RUN_LINK),
            status="FAILED_REGISTRATION" if document.state == "failed" else status,
            status_message=f"revoked: {document.revoked.reason}" if document.revoked else document.reason,
            tags=[ModelVersionTag(*tag) for tag in tags_of(fields).items()],
            aliases=[alias for alias, number in self._written_aliases().items() if number == document.version],
        )

    def registered(self, name: str) -> Any:
        """The RegisteredModel."""
        latest, (description, tags) = self.latest(), self.about()
        return RegisteredModel(
            name,
            milliseconds(self.versions[-1].created),
            milliseconds(self.versions[0].created),
            description,
            latest,
            [RegisteredModelTag(*tag) for tag in tags.items()],
            [RegisteredModelAlias(alias, str(number)) for alias, number in self._written_aliases().items()],
        )

    def about(self) -> tuple[str | None, dict[str, str]]:
        """The description and the tags of the model, from the newest version that has them."""
        found = next((one for one in self.versions if MODEL in one.fields), None)
        return read_model(fields_of(self.client.document(found.id)).get(MODEL) if found else None)

    def _written_aliases(self) -> dict[str, int]:
        stages = {stage_aliases(stage)[0] for stage in STAGES}
        return {from_alias(alias): number for alias, number in self.aliases.items() if alias not in stages}


def milliseconds(seconds: float) -> int:
    return int(seconds * 1000)
