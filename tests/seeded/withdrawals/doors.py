"""The routes that deliver a file's bytes. The client, fsspec and MLflow download through the signed URLs."""

from urllib.parse import quote

from polyshare.errors import Conflict, Erased, Forbidden, NotFound
from polyshare.registry.ports import Signed

REFUSALS = (Conflict, Erased, Forbidden, NotFound)
DOWNLOADS = {
    "file": ("fetch_asset", "/{ref}/files/{path}"),
    "archive": ("fetch_asset", "/{ref}/archive.tar?wait=0"),
    "page file": ("page", "/assets/{ref}/files/{path}"),
    "page archive": ("page", "/assets/{ref}/archive.tar?wait=0"),
    "Hugging Face": ("hf", "/{kind}s/{name}/resolve/{revision}/{path}"),
    "MLaaS": ("mlaas", "/{kind}/{ref}"),
}
DOORS = [*DOWNLOADS, "signed URL"]


def download(world, door, caller, reference, kind, path):
    """The bytes that a door delivers for a file, or None if it refuses."""
    ref = quote(reference, safe="")
    name, _, revision = reference.partition("@")
    try:
        if door == "signed URL":
            (signed,) = world.post("fetch_asset", f"/{ref}/urls", {"paths": [path]}, caller).urls
            return world.store.read(Signed(signed.url, {}))[1]
        function, route = DOWNLOADS[door]
        address = route.format(ref=ref, path=path, kind=kind, name=name, revision=revision or "main")
        return b"".join(world.get(function, address, caller).pieces)
    except REFUSALS:
        return None
