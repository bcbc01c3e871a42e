"""Connects other tools to the registry.

`mlflow` and `filesystem` (fsspec) let those tools read assets. `exports` describes an asset in their formats. `origins`
downloads the files at a URL for a registration, from `huggingface`, from MLflow or through fsspec.
"""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.client.integrations.exports import export, kserve_manifest
    from polyshare.client.integrations.mlflow.importing import import_versions
else:
    __getattr__, __dir__ = import_on_use(__file__)
