"""Import models from an MLflow registry: the one that MLFLOW_REGISTRY_URI or MLFLOW_TRACKING_URI names.

A name, a version number or an alias means the same files afterwards as in MLflow. A model for which that is impossible
is refused.
"""

from __future__ import annotations

import re
import tempfile
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import mlflow
from mlflow import MlflowClient

from polyshare.client import Client
from polyshare.client.files.notebook import default_progress
from polyshare.client.integrations.mlflow import metadata
from polyshare.client.integrations.mlflow.origin import SCHEME, mlflow_errors, registry_address, version_page
from polyshare.client.integrations.mlflow.plugins import names
from polyshare.client.integrations.mlflow.plugins.aliases import copy_aliases
from polyshare.core.advice import shell
from polyshare.core.api import Listed, Registered
from polyshare.errors import Conflict, Invalid, Misconfigured, NotFound, PolyshareError, Unauthenticated, Unavailable


def import_versions(client: Client, source: str, name: str | None = None, **options: Any) -> Iterator[Registered]:
    """Import mlflow://NAME/VERSION, all versions of mlflow://NAME, or all models for mlflow://, with their aliases.

    Versions that were imported before are skipped, so the same call continues after an interruption. `options` are
    those of `Client.import_model`. If some of several models fail, it raises Conflict after importing the others.
    """
    model, number = _split(source)
    if registry_address().startswith("polyshare:"):
        raise Misconfigured("MLflow's registry is polyshare itself: set MLFLOW_REGISTRY_URI to the one to import")
    with mlflow_errors(source):
        is_plain = re.fullmatch(r"[\w .-]+", model)  # MLflow's filters can't escape quotes
        found = mlflow.search_model_versions(filter_string=f"name='{model}'" if is_plain else None)
    models: dict[str, dict[int, Any]] = {}
    for one in found:
        if model in ("", one.name) and one.status != "FAILED_REGISTRATION":
            models.setdefault(one.name, {})[int(one.version)] = one
    if not models or (number is not None and number not in models[model]):
        raise NotFound(f"{registry_address()} has no {source}")
    if name and len(models) > 1:
        raise Invalid(f"one name would merge {len(models)} models: import each with {SCHEME}NAME")
    problems = []
    for original, versions in sorted(models.items()):
        try:
            yield from _Import(client, original, versions, name, options).run(number)
        except PolyshareError as error:
            if len(models) == 1 or isinstance(error, Unauthenticated):
                raise
            problems.append(f"{original}: {error.message}")
    if problems:
        raise Conflict(f"{len(problems)} of {len(models)} models were not imported completely:", *problems)


class _Import:
    """The import of one MLflow model. Revoked placeholders take the numbers of versions that MLflow has deleted.

    If the user chose a `name`, the imported versions can follow existing ones, and so get new numbers.
    """

    def __init__(
        self, client: Client, model: str, versions: dict[int, Any], name: str | None, options: dict[str, Any]
    ) -> None:
        self.client, self.model, self.versions, self.options = client, model, versions, options
        self.note = (options.get("progress") or default_progress()).note
        self.is_chosen = bool(name)
        prefix, _, short = (name or "").rpartition("/")
        owner = prefix or options.get("organisation") or client.profile.organisation
        if not owner:
            raise Invalid("the import has no organisation: add --organisation")
        self.name = f"{owner}/{short}" if name else self._default_name(owner)
        self.existing = names.versions(client, self.name)
        self.known = self._known(self.existing)

    def run(self, only: int | None) -> Iterator[Registered]:
        """Import the version `only`, or all. Earlier versions are imported too, unless the user chose the name."""
        is_alone = self.is_chosen and only is not None
        wanted = self._wanted(only, is_alone)
        last = self._last_number()
        self._revoke_leftover_placeholders()
        numbers = {number: one.version or 0 for number, one in self.known.items()}
        for number in (one for one in wanted if one not in self.known):
            if number <= last and not self.is_chosen:
                self._refuse_taken(number)
                continue
            while last + 1 < number and not is_alone:
                last = self._add_placeholder(last + 1)
            registered = self._add(number)
            last = numbers[number] = registered.version or 0
            if only in (None, number):
                yield registered
            else:
                self.note(f"also registered {self.name}@{number}, so that version {only} keeps its number")
        self._note_new_numbers(numbers, wanted)
        if numbers:
            self._copy_aliases(numbers)

    def _wanted(self, only: int | None, is_alone: bool) -> list[int]:
        """MLflow's numbers of the versions to import."""
        if only is None:
            return sorted(self.versions)
        if is_alone:
            return [only]
        return [number for number in sorted(self.versions) if number <= only]

    def _revoke_leftover_placeholders(self) -> None:
        """Revoke the placeholders that an interrupted import has registered, but not yet revoked."""
        for one in self.existing:
            if self._is_placeholder(one) and not one.revoked:
                self._revoke_placeholder(one.id)

    def _note_new_numbers(self, numbers: dict[int, int], wanted: list[int]) -> None:
        for number, here in sorted(numbers.items()):
            if here != number and number in wanted:
                self.note(f"version {number} of {self.model!r} is {self.name}@{here}")

    def _copy_aliases(self, numbers: dict[int, int]) -> None:
        with mlflow_errors(SCHEME + self.model):
            aliases = MlflowClient().get_registered_model(self.model).aliases
        copy_aliases(self.client, self.name, aliases, self.versions, numbers, self.note)

    def _default_name(self, owner: str) -> str:
        """The `org/name` to import the model under. Raises Conflict if that name belongs to another asset."""
        name = names.stored_name(self.client, owner, self.model)
        existing, short = names.versions(self.client, name), name.partition("/")[2]
        if not existing and short != self.model and self._is_model(short):
            name = names.unique_name(owner, self.model)  # the plain name is another model's own
        elif not all(map(self._is_placeholder, existing)) and not self._known(existing):
            imported = names.listed(self.client, organisation=owner, kind="imported_model")
            chosen = Counter(one.name for one in imported if self._is_same(one))
            if not chosen:
                raise Conflict(f"{name} is another asset than MLflow's {self.model!r}: {self._advice()}")
            name = f"{owner}/{chosen.most_common(1)[0][0]}"
        if self.model.startswith(f"{owner}."):
            self.note(f"MLflow reads {owner}. as the organisation: write {owner}.{self.model} for {name}")
        elif name != f"{owner}/{self.model}":
            self.note(f"{self.model!r} is {name}")
        return name

    def _is_model(self, name: str) -> bool:
        with mlflow_errors(SCHEME + name):
            return bool(mlflow.search_registered_models(filter_string=f"name='{name}'", max_results=1))

    def _known(self, existing: list[Listed]) -> dict[int, Listed]:
        """The versions that were imported before, by their numbers in MLflow. MLflow may have deleted some since."""
        same, deleted, is_replaced = {}, {}, False
        for one in sorted(existing, key=lambda one: not one.revoked):
            model, number = names.imported_from(one) or ("", 0)
            if self._is_same(one):
                same[number] = one
            elif model == self.model and number in self.versions:
                is_replaced = True
            elif model == self.model and one.fields["origin"] == version_page(model, number):
                deleted[number] = one
        return {} if is_replaced and not same else deleted | same

    def _is_same(self, one: Listed) -> bool:
        """Whether a registered version was imported from one of this model's current versions in MLflow.

        It is False for a version of another model, even if that had the same name in this or another MLflow registry.
        """
        model, number = names.imported_from(one) or ("", 0)
        if model != self.model or number not in self.versions:
            return False
        version, fields = self.versions[number], one.fields
        if metadata.CREATED in fields:
            return bool(fields[metadata.CREATED] == version.creation_timestamp)
        return (fields["origin"], fields.get(metadata.RUN)) == (version_page(model, number), version.run_id or None)

    def _is_placeholder(self, one: Listed) -> bool:
        return metadata.DELETED in one.fields and names.written_name(one) == self.model

    def _last_number(self) -> int:
        last = max((one.version or 0 for one in self.existing), default=0)
        with suppress(NotFound):
            while True:  # lists lack erased versions
                last = self.client.status(f"{self.name}@{last + 1}").version or last + 1
        return last

    def _refuse_taken(self, number: int) -> None:
        if any(one.version == number for one in self.existing):
            raise Conflict(f"{self.name}@{number} is not version {number} of {self.model!r}: {self._advice()}")
        self.note(f"skipped version {number} of {self.model!r}: {self.name}@{number} is erased, or you can't read it")

    def _add(self, number: int) -> Registered:
        if self.versions[number].status == "PENDING_REGISTRATION":
            raise Unavailable(f"MLflow is still registering version {number} of {self.model!r}: try again later")
        registered = self.client.import_model(f"{SCHEME}{self.model}/{number}", name=self.name, **self.options)
        if registered.version != number and not self.is_chosen:
            self.client.revoke(
                registered.id, f"it is version {number} in MLflow, but got another number", same_files="this"
            )
            raise Conflict(f"someone else added a version to {self.name}: {self._advice()}")
        return registered

    def _add_placeholder(self, number: int) -> int:
        """Use up the number of a deleted version. Returns the placeholder's number."""
        fields = {metadata.NAME: self.model, metadata.DELETED: True}
        options: dict[str, Any] = {key: self.options.get(key) for key in ("visibility", "sign")}
        options["allow_revoked"] = True  # another model's placeholder can have the same file
        with tempfile.TemporaryDirectory(prefix="polyshare-") as folder:
            Path(folder, "deleted.txt").write_text(f"Version {number} was deleted in MLflow before the import.\n")
            registered = self.client.import_model(folder, name=self.name, metadata=fields, **options)
        self._revoke_placeholder(registered.id)
        self.note(f"MLflow has no version {number} of {self.model!r}: {self.name}@{number} is a revoked placeholder")
        return registered.version or number

    def _revoke_placeholder(self, asset: str) -> None:
        self.client.revoke(asset, "deleted in MLflow before the import", same_files="this")

    def _advice(self) -> str:
        return f"choose a name with  polyshare model import {shell.quote(SCHEME + self.model)} --name NAME"


def _split(source: str) -> tuple[str, int | None]:
    """The name and the version in a source. Either can be missing."""
    path = source.removeprefix(SCHEME).rstrip("/")
    versioned = re.fullmatch("(.+)/([0-9]+)", path)
    return (versioned[1], int(versioned[2])) if versioned else (path, None)
