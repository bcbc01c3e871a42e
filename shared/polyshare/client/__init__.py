"""The client: the Python SDK, and the code that keeps a verified model current on a device.

    from polyshare import Client

    client = Client()  # uses the profile that polyshare up or polyshare login has saved
    digits = client.add_dataset("digits", name="digits", metadata={"licence": "CC BY 4.0"})
    model = client.add_model(dataset=digits.id, image="uv:sklearn")
    client.fetch(model.id, "model")

This part runs in a user's process, on Linux, macOS and Windows. It reaches the registry only over HTTP, and trusts none
of its answers: it checks each document against the ledger before it uses a file.

`sdk` has the methods of `Client`, which send their requests through `calls`. `registration` and `files` upload assets,
and `fetching` and `proofs` download and check them. `serving` has `load`, `serve` and the following of an alias.
`integrations` connects MLflow, fsspec and other tools. Stored MLflow models name `mlflow_model` as their loader, so
that module must keep its path.

Read these first: sdk/client.py, calls/endpoint.py and fetching/reading.py.

The command line and the stack import from this module, `profile`, `auth`, `trust`, `serving` and `integrations`.
"""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.client.deliveries.recognition import is_meant_as_delivery
    from polyshare.client.deliveries.writing import WrittenDelivery, image_of
    from polyshare.client.fetching.untranslated import why_untranslated
    from polyshare.client.files.fetch import choose_files
    from polyshare.client.profile import Profile
    from polyshare.client.sdk.asynchronous import AsyncClient
    from polyshare.client.sdk.client import Client
    from polyshare.core.disk.progress import Progress
else:
    __getattr__, __dir__ = import_on_use(__file__)
