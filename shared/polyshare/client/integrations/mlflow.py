"""MLflow loads and registers models of the registry. Everything that it downloads is verified first.

mlflow.pyfunc.load_model("polyshare:/acme/digits@3")

mlflow.set_registry_uri("polyshare:")  # or the variable MLFLOW_REGISTRY_URI
mlflow.pyfunc.load_model("models:/acme.digits/3")
mlflow.register_model(f"runs:/{run_id}/model", "acme.digits")
"""

from __future__ import annotations

import logging
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from mlflow.entities import FileInfo
from mlflow.entities.model_registry import ModelVersion, ModelVersionTag, RegisteredModel
from mlflow.exceptions import MlflowException, get_error_code
from mlflow.protos.databricks_pb2 import (
    INVALID_STATE,
    NOT_IMPLEMENTED,
    RESOURCE_ALREADY_EXISTS,
    RESOURCE_DOES_NOT_EXIST,
)
from mlflow.store.artifact.artifact_repo import ArtifactRepository
from mlflow.store.model_registry.abstract_store import AbstractStore

from polyshare.api import AssetDocument
from polyshare.client import Client
from polyshare.domain.assets import COMPLETE, split_path
from polyshare.domain.manifest import LIST
from polyshare.domain.metadata import Metadata
from polyshare.errors import Invalid, PolyshareError
from polyshare.verify.document import DOCUMENT

_MLMODEL = "MLmodel"
_CODES = {404: RESOURCE_DOES_NOT_EXIST, 409: INVALID_STATE}  # by HTTP status, where get_error_code has others
_log = logging.getLogger(__name__)


@contextmanager
def _client() -> Iterator[Client]:
    """A client with the saved profile, whose errors are MLflow's."""
    try:
        with Client() as client:
            yield client
    except PolyshareError as error:
        raise MlflowException(error.message, _CODES.get(error.status) or get_error_code(error.status)) from error


class Artifacts(ArtifactRepository):  # type: ignore[misc]
    """The files at polyshare:/org/name@3, or of the ONNX translation if MLflow can't load the model itself."""

    def list_artifacts(self, path: str | None = None) -> list[Any]:
        reference, inner = self._split(path or "")
        prefix = f"{inner}/" if inner else ""
        found: dict[str, Any] = {}
        with _client() as client:
            for file, size in _Loadable(client, reference).sizes.items():
                if file.startswith(prefix):
                    name, slash, _ = file.removeprefix(prefix).partition("/")
                    found[name] = FileInfo(f"{path}/{name}" if path else name, bool(slash), None if slash else size)
        return list(found.values())

    def download_artifacts(self, artifact_path: str | None, dst_path: str | None = None) -> str:
        reference, inner = self._split(artifact_path or "")
        with _client() as client:
            asset = _Loadable(client, reference)
            folder = Path(dst_path or tempfile.mkdtemp(prefix="polyshare-"))
            if not inner:
                folder /= artifact_path or ""
            asset.download(folder, inner)
        return str(folder / inner)

    def log_artifact(self, local_file: str, artifact_path: str | None = None) -> None:
        raise MlflowException("assets never change: use mlflow.register_model to add a version", NOT_IMPLEMENTED)

    log_artifacts = log_artifact

    def _split(self, path: str) -> tuple[str, str]:
        return split_path(f"{self.artifact_uri.partition(':')[2]}/{path}")


class _Loadable:
    """An asset as MLflow needs it: with a file MLmodel. An ONNX model gets one on download."""

    def __init__(self, client: Client, reference: str) -> None:
        self._client, self._reference = client, reference
        self._open(client.document(reference))
        if _MLMODEL not in self.sizes and not self._onnx and self._document.kind in ("model", "imported_model"):
            self._open_translation(self._document)
        if self._onnx:
            self.sizes[_MLMODEL] = len(self._mlmodel())

    def download(self, folder: Path, path: str) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        if path != _MLMODEL or not self._onnx:
            self._client.fetch(self._document, folder, paths=[path] if path else ())
            for name in (DOCUMENT, LIST):  # with them, MLflow could not register the folder under another name
                (folder / name).unlink(missing_ok=True)
        if path in ("", _MLMODEL) and self._onnx:
            (folder / _MLMODEL).write_text(self._mlmodel())

    def _open(self, document: AssetDocument) -> None:
        self._document = document
        self.sizes = {file.path: file.size for file in self._client.files(document)}
        document.refuse_revoked(self._reference)  # according to the ledger, which was asked for the files
        onnx = [path for path in self.sizes if path.endswith(".onnx") and "/" not in path]
        self._onnx = onnx[0] if len(onnx) == 1 and _MLMODEL not in self.sizes else ""

    def _open_translation(self, model: AssetDocument) -> None:
        document = self._client.translation(model)
        if document is None or document.state not in COMPLETE:
            _log.warning("%s has no MLmodel and no ONNX translation: polyshare translate %s", *2 * [self._reference])
            return
        self._open(document)

    def _mlmodel(self) -> str:
        from mlflow import pyfunc  # these modules load this one
        from mlflow.models import Model

        model = Model(model_uuid=self._document.id.replace("-", ""), utc_time_created="")
        model.add_flavor("onnx", data=self._onnx)
        pyfunc.add_to_model(model, loader_module="polyshare.client.mlflow_model", data=self._onnx)
        text: str = model.to_yaml()
        return text


class Registry(AbstractStore):  # type: ignore[misc]
    """The model registry at `polyshare:`. A model's name is org.name, or name in the profile's organisation."""

    def get_model_version(self, name: str, version: str) -> Any:
        with _client() as client:
            return _version(client.document(f"{_reference(client, name)}@{version}"))

    get_model_version_by_alias = get_model_version

    def get_model_version_download_uri(self, name: str, version: str) -> str:
        with _client() as client:
            return f"polyshare:/{_reference(client, name)}@{version}"

    def get_latest_versions(self, name: str, stages: list[str] | None = None) -> list[Any]:
        """The newest usable version. There are no stages: use aliases."""
        if stages:
            return []
        with _client() as client:
            return [_version(client.document(_reference(client, name)))]

    def get_registered_model(self, name: str) -> Any:
        return RegisteredModel(name, latest_versions=self.get_latest_versions(name))

    def create_registered_model(
        self, name: str, tags: object = None, description: str | None = None, deployment_job_id: str | None = None
    ) -> Any:
        """Nothing is created before the first version, which also has the description and the tags."""
        with _client() as client:
            organisation, _, short = _reference(client, name).partition("/")
            if client.list(organisation=organisation, name=short, limit=1).assets:
                raise MlflowException(f"{name} exists", RESOURCE_ALREADY_EXISTS)
        return RegisteredModel(name)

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
        from mlflow import MlflowClient
        from mlflow.artifacts import download_artifacts

        from polyshare.client.integrations.mlflow_import import metadata_of

        if model_id and not run_id:
            run_id = MlflowClient().get_logged_model(model_id).source_run_id
        found = metadata_of(run_id, {tag.key: tag.value for tag in tags or ()}, description)
        with tempfile.TemporaryDirectory(prefix="polyshare-") as folder, _client() as client:
            path = local_model_path or download_artifacts(source, dst_path=folder)
            registered = client.import_model(path, name=_reference(client, name), metadata=found)
            return _version(client.document(registered.id))

    def set_registered_model_alias(self, name: str, alias: str, version: str) -> None:
        with _client() as client:
            client.set_alias(f"{_reference(client, name)}@{version}", alias)

    def delete_registered_model_alias(self, name: str, alias: str) -> None:
        with _client() as client:
            client.remove_alias(f"{_reference(client, name)}@{alias}")


def _unsupported(name: str) -> Any:
    def method(*_: object, **__: object) -> None:
        raise MlflowException(f"polyshare does not support {name} in MLflow: see polyshare --help", NOT_IMPLEMENTED)

    return method


for _name, _method in vars(AbstractStore).items():  # otherwise they would do nothing, without an error
    if getattr(_method, "__isabstractmethod__", False) and _name not in vars(Registry):
        setattr(Registry, _name, _unsupported(_name))


def _reference(client: Client, name: str) -> str:
    """org/name from MLflow's form, org.name."""
    organisation, dot, short = name.partition(".")
    if not dot and not client.profile.organisation:
        raise Invalid(f"the model {name!r} has no organisation: write ORG.{name}")
    return f"{organisation}/{short}" if dot else f"{client.profile.organisation}/{name}"


def _version(document: AssetDocument) -> Any:
    fields = Metadata.from_json(document.metadata).values()
    if document.result:
        fields |= Metadata.from_json(document.result.metadata).values()
    status = "READY" if document.state in COMPLETE else "PENDING_REGISTRATION"
    name = f"{document.organisation}.{document.name}"
    return ModelVersion(
        name,
        str(document.version),
        int(document.created * 1000),
        description=fields.get("description"),
        user_id=document.registrant,
        source=f"polyshare:/{document.organisation}/{document.name}@{document.version}",
        run_id=fields.get("mlflow_run"),
        status="FAILED_REGISTRATION" if document.state == "failed" else status,
        status_message=document.reason,
        tags=[ModelVersionTag(key, str(value)) for key, value in fields.items()],
    )
