"""A model as a tar archive in the layout of Triton's model repository."""

from __future__ import annotations

from collections.abc import Iterator

from polyshare.core.disk import tar
from polyshare.core.domain.assets import Caller, Kind
from polyshare.core.domain.listing import FileList
from polyshare.core.domain.translations import without_standalone
from polyshare.errors import Conflict
from polyshare.registry.context import Ports
from polyshare.registry.operations.governance.certificates import readable_certificate
from polyshare.registry.operations.reading import content
from polyshare.registry.operations.reading.archive import as_file, finished_asset, proven_document
from polyshare.registry.operations.uploads.stored_files import main_files
from polyshare.verify.document import only


def triton_archive(ports: Ports, caller: Caller, reference: str, name: str) -> tuple[int, Iterator[bytes]]:
    """The size and the pieces of an archive whose folder `name/1` can be verified. Raises as `proven_archive`."""
    asset, _ = finished_asset(ports, caller, reference)
    row, _ = content.open_content(ports, caller, asset, Kind.MODEL, Kind.IMPORTED_MODEL, Kind.TRANSLATION)
    stored = main_files(ports, asset)
    listed = {file.path: file for file in stored.each(ports)}
    if "model.onnx" not in listed:
        raise Conflict(f"{reference} has no model.onnx: use its translation")
    texts = {}
    if row.kind == Kind.TRANSLATION:
        paths = without_standalone(listed)
        certificate = readable_certificate(ports, caller, asset)
        classes = certificate.rules()["classes"] if certificate else []
        if labels := [" ".join(str(label).splitlines()) for label in classes]:
            texts["labels.txt"] = "".join(f"{label}\n" for label in labels).encode()
    else:
        paths = [path for path in listed if path.startswith("model.onnx")]
    found, _ = proven_document(ports, caller, asset)
    if len(paths) < len(listed):
        found = only(found, FileList(listed.values().__iter__), paths.__contains__)
    texts["1/polyshare.json"] = as_file(found)
    files = [(f"{name}/{path}", len(text), iter([text])) for path, text in texts.items()]
    for file in (listed[path] for path in paths):
        files.append(
            (f"{name}/1/{file.path}", file.size, content.read(ports, stored.key(file), file.size, file.offset))
        )
    return tar.size_of([file[:2] for file in files]), tar.pieces(files)
