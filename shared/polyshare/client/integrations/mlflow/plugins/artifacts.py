"""MLflow's artifact repository for polyshare:/ URIs, through which MLflow lists and downloads an asset's files."""

from __future__ import annotations

import logging
import re
import tempfile
from pathlib import Path
from typing import Any

from mlflow.entities import FileInfo
from mlflow.exceptions import MlflowException
from mlflow.protos.databricks_pb2 import NOT_IMPLEMENTED
from mlflow.store.artifact.artifact_repo import ArtifactRepository

from polyshare.client import Client
from polyshare.client.fetching.untranslated import why_untranslated
from polyshare.client.integrations.mlflow.destination import Destination
from polyshare.client.integrations.mlflow.plugins.connection import connect
from polyshare.core.api import AssetDocument
from polyshare.core.domain.assets import COMPLETE, split_path
from polyshare.core.domain.translations import needs_translation, without_standalone
from polyshare.toolkit.rules import PARAMETERS

_MLMODEL = "MLmodel"
_MODEL_UUID = re.compile(r"^model_uuid: .*$", re.MULTILINE)
_log = logging.getLogger(__name__)


class Artifacts(ArtifactRepository):  # type: ignore[misc]
    """The files at polyshare:/org/name@3, or of the ONNX translation if MLflow can't load the model itself."""

    def list_artifacts(self, path: str | None = None) -> list[Any]:
        reference, inner = self._split(path or "")
        prefix = f"{inner}/" if inner else ""
        found: dict[str, Any] = {}
        with connect() as client:
            for file, size in _Loadable(client, reference).sizes.items():
                if file.startswith(prefix):
                    name, slash, _ = file.removeprefix(prefix).partition("/")
                    found[name] = FileInfo(f"{path}/{name}" if path else name, bool(slash), None if slash else size)
        return list(found.values())

    def download_artifacts(self, artifact_path: str | None, dst_path: str | None = None) -> str:
        reference, inner = self._split(artifact_path or "")
        with connect() as client:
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
        self._open(client.checked_document(reference))
        if _MLMODEL not in self.sizes and self._document.kind in ("model", "imported_model"):
            self._open_translation(self._document)
        if self._onnx:
            self.sizes[_MLMODEL] = len(self._mlmodel())

    def download(self, folder: Path, path: str) -> None:
        """Download the file or subfolder at `path`. Without a path, update the folder to the whole model."""
        destination = Destination(folder)
        if not path:
            destination.fetch(self._client, self._document)
        elif path != _MLMODEL or not self._onnx:
            destination.add(self._client, self._document, path)
        if path in ("", _MLMODEL) and self._onnx:
            destination.write(_MLMODEL, self._mlmodel(), is_generated=self._is_generated)

    def _is_generated(self, text: str) -> bool:
        """Whether the text is an MLmodel file that this class generated, for this or another version."""
        return _MODEL_UUID.sub("", text) == _MODEL_UUID.sub("", self._mlmodel())

    def _open(self, document: AssetDocument) -> None:
        self._document = document
        self.sizes = {file.path: file.size for file in self._client.files(document)}
        document.refuse_revoked(self._reference)  # according to the ledger, which was asked for the files
        onnx = [path for path in without_standalone(self.sizes) if path.endswith(".onnx") and "/" not in path]
        self._onnx = onnx[0] if len(onnx) == 1 and _MLMODEL not in self.sizes else ""

    def _open_translation(self, model: AssetDocument) -> None:
        """Prefer the translation, as `polyshare run` does. Without one, only a plain ONNX file can be loaded."""
        document = self._client.translation(model)
        if document is not None and document.state in COMPLETE:
            self._open(document)
        elif not self._onnx or needs_translation(self.sizes):
            self._onnx = ""
            _log.warning("there is no MLmodel, and %s", why_untranslated(model, self._reference))

    def _mlmodel(self) -> str:
        from mlflow import pyfunc  # these modules load this one
        from mlflow.models import Model, ModelSignature
        from mlflow.types import ParamSchema, ParamSpec

        model = Model(model_uuid=self._document.id.replace("-", ""), utc_time_created="")
        params = [ParamSpec(name, "string", None) for name in (*PARAMETERS, "text")]
        model.signature = ModelSignature(params=ParamSchema(params))  # MLflow drops the params that it doesn't list
        model.add_flavor("onnx", data=self._onnx)
        pyfunc.add_to_model(model, loader_module="polyshare.client.mlflow_model", data=self._onnx)
        text: str = model.to_yaml()
        return text
