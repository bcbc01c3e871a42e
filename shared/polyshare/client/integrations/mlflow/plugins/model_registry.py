"""The model registry that MLflow uses for the registry URI `polyshare:`. It stores MLflow's models as assets."""

from __future__ import annotations

import logging
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from mlflow.entities.model_registry import RegisteredModel
from mlflow.entities.model_registry.model_version_stages import get_canonical_stage
from mlflow.exceptions import MlflowException
from mlflow.protos.databricks_pb2 import NOT_IMPLEMENTED, RESOURCE_ALREADY_EXISTS
from mlflow.store.model_registry.abstract_store import AbstractStore

from polyshare.client.integrations.mlflow import metadata
from polyshare.client.integrations.mlflow.plugins import names
from polyshare.client.integrations.mlflow.plugins.artifacts import Artifacts
from polyshare.client.integrations.mlflow.plugins.connection import connect
from polyshare.client.integrations.mlflow.plugins.model import STAGES, NamedModel
from polyshare.client.integrations.mlflow.plugins.search import search_models, search_versions
from polyshare.core.domain.assets import Visibility
from polyshare.core.domain.foreign_aliases import to_alias
from polyshare.errors import NotFound

_SEALED = "versions never change: pass tags and a description to create_model_version, and mark a status with an alias"
_UNSUPPORTED = {
    "update_model_version|set_model_version_tag|delete_model_version_tag": _SEALED,
    "update_registered_model|set_registered_model_tag|delete_registered_model_tag": (
        "pass tags and a description to create_registered_model, before the first version; they never change"
    ),
    "rename_registered_model": "names never change: use copy_model_version to continue under another name",
    "delete_model_version|delete_registered_model": (
        "use polyshare revoke ORG/NAME@VERSION, or polyshare erase to delete a version's files"
    ),
    "create_webhook|get_webhook|list_webhooks|update_webhook|delete_webhook|test_webhook": "use polyshare webhook",
}
_log = logging.getLogger(__name__)


class Registry(AbstractStore):  # type: ignore[misc]
    """A model's name is org.name, or name in the profile's organisation. Stages are aliases."""

    def __init__(self, store_uri: str | None = None, tracking_uri: str | None = None) -> None:
        super().__init__()
        self._tracking_uri = tracking_uri
        self._empty: dict[tuple[str, str], Any] = {}  # created models without a version, by registry and name

    def create_registered_model(
        self, name: str, tags: Any = None, description: str | None = None, deployment_job_id: str | None = None
    ) -> Any:
        """Remember a new model in this process. The registry gets its description and tags with its first version."""
        if any(tag.key == metadata.IS_PROMPT for tag in tags or ()):
            raise MlflowException("polyshare stores no prompts: keep them in MLflow's own registry", NOT_IMPLEMENTED)
        with _model(name) as model:
            if names.exists(model.client, model.name):
                raise MlflowException(f"{name} exists", RESOURCE_ALREADY_EXISTS)
            created = RegisteredModel(name, description=description, latest_versions=[], tags=tags)
            if not (tags or description):
                return self._empty.setdefault(_key(model), created)
            _log.warning("the description and tags of %s are stored only if this process adds its first version", name)
            self._empty[_key(model)] = created
            return created

    def get_registered_model(self, name: str) -> Any:
        with _model(name) as model:
            if _key(model) in self._empty and not names.exists(model.client, model.name):
                return self._empty[_key(model)]
            return model.registered(name)

    def get_latest_versions(self, name: str, stages: list[str] | None = None) -> list[Any]:
        with _model(name) as model:
            if _key(model) in self._empty and not names.exists(model.client, model.name):
                return []
            return model.latest([get_canonical_stage(stage) for stage in stages or ()])

    def search_registered_models(
        self,
        filter_string: str | None = None,
        max_results: int | None = None,
        order_by: list[str] | None = None,
        page_token: str | None = None,
    ) -> Any:
        with connect() as client:
            return search_models(client, filter_string, max_results, order_by, page_token)

    def search_model_versions(
        self,
        filter_string: str | None = None,
        max_results: int | None = None,
        order_by: list[str] | None = None,
        page_token: str | None = None,
    ) -> Any:
        with connect() as client:
            return search_versions(client, filter_string, max_results, order_by, page_token)

    def create_model_version(
        self,
        name: str,
        source: str,
        run_id: str | None = None,
        tags: list[Any] | None = None,
        run_link: str | None = None,
        description: str | None = None,
        local_model_path: str | None = None,
        model_id: str | None = None,
    ) -> Any:
        """Import the model with the parameters, metrics and tags of its run."""
        # Late, because MLflow loads this module while it is imported itself.
        from mlflow import MlflowClient
        from mlflow.artifacts import download_artifacts

        tracking = MlflowClient(self._tracking_uri) if run_id or model_id else None
        if tracking and model_id and not run_id:
            run_id = tracking.get_logged_model(model_id).source_run_id
        with tempfile.TemporaryDirectory(prefix="polyshare-") as folder, _model(name) as model:
            further = {"description": description, metadata.RUN_LINK: run_link, **self._about(model, name)}
            fields = metadata.metadata_of(tracking, run_id, {tag.key: tag.value for tag in tags or ()}, further)
            path = local_model_path or download_artifacts(source, dst_path=folder, tracking_uri=self._tracking_uri)
            return self._add(model, path, fields)

    def copy_model_version(self, src_mv: Any, dst_name: str) -> Any:
        """Register a version's files under another name. The copy of a private version is private."""
        with tempfile.TemporaryDirectory(prefix="polyshare-") as folder, _model(dst_name) as model:
            source = src_mv.source.removeprefix("polyshare:/")
            fields = metadata.copied(metadata.fields_of(model.client.document(source))) | self._about(model, dst_name)
            is_private = model.client.status(source).visibility == Visibility.PRIVATE
            path = Artifacts(src_mv.source).download_artifacts("", folder)
            return self._add(model, path, fields, Visibility.PRIVATE if is_private else None)

    def get_model_version(self, name: str, version: str) -> Any:
        with _model(name) as model:
            return model.version(version)

    def get_model_version_download_uri(self, name: str, version: str) -> str:
        with _model(name) as model:
            return f"polyshare:/{model.name}@{version}"

    def get_model_version_by_alias(self, name: str, alias: str) -> Any:
        with _model(name) as model:
            if alias.lower() == "latest" and to_alias(alias) not in model.aliases:
                return model.latest()[0]
            with suppress(NotFound):
                return model.version(to_alias(alias))
            raise NotFound(f"there is no model {name!r} with the alias {alias!r} that you can read")

    def set_registered_model_alias(self, name: str, alias: str, version: str) -> None:
        with _model(name) as model:
            model.client.set_alias(f"{model.name}@{version}", to_alias(alias))

    def delete_registered_model_alias(self, name: str, alias: str) -> None:
        with _model(name) as model:
            model.client.remove_alias(f"{model.name}@{to_alias(alias)}")

    def transition_model_version_stage(
        self, name: str, version: str, stage: str, archive_existing_versions: bool
    ) -> Any:
        """Move the stage's alias to this version, and remove those of other stages from it."""
        stage = get_canonical_stage(stage)
        with _model(name) as model:
            client, number = model.client, int(model.version(version).version)
            if stage != "None":
                client.set_alias(f"{model.name}@{number}", model.stage_alias(stage))
            for other in STAGES:
                if other != stage and model.aliases.get(model.stage_alias(other)) == number:
                    client.remove_alias(f"{model.name}@{model.stage_alias(other)}")
            before = model.aliases.get(model.stage_alias(stage), number)
            replaced = archive_existing_versions and stage in ("Staging", "Production") and before != number
            if replaced and not client.status(f"{model.name}@{before}").revoked:
                client.set_alias(f"{model.name}@{before}", model.stage_alias("Archived"), fewer_readers=True)
            return NamedModel(client, model.name).version(number)

    def _about(self, model: NamedModel, name: str) -> dict[str, Any]:
        """The fields that a new version has about its model."""
        organisation, _, short = model.name.partition("/")
        written, created = name.removeprefix(f"{organisation}."), self._empty.get(_key(model))
        fields = {
            metadata.NAME: None if short in (name, written) else written,
            metadata.MODEL: created and metadata.write_model(created.description, created.tags),
        }
        return {field: value for field, value in fields.items() if value}

    def _add(self, model: NamedModel, path: str, fields: dict[str, Any], visibility: Visibility | None = None) -> Any:
        registered = model.client.import_model(path, name=model.name, metadata=fields, visibility=visibility)
        self._empty.pop(_key(model), None)
        return model.entity(model.client.document(registered.id))


@contextmanager
def _model(name: str) -> Iterator[NamedModel]:
    with connect() as client:
        yield NamedModel(client, names.locate(client, name))


def _key(model: NamedModel) -> tuple[str, str]:
    return model.client.profile.url, model.name


def _refuse(name: str, advice: str) -> None:
    def method(*_: object, **__: object) -> None:
        raise MlflowException(f"polyshare does not support {name}: {advice}", NOT_IMPLEMENTED)

    setattr(Registry, name, method)


for _names, _advice in _UNSUPPORTED.items():
    for _name in _names.split("|"):
        _refuse(_name, _advice)
for _name, _method in vars(AbstractStore).items():  # methods of later MLflow versions would silently do nothing
    if getattr(_method, "__isabstractmethod__", False) and _name not in vars(Registry):
        _refuse(_name, "see polyshare --help")
