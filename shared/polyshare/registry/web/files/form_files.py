"""The files of a form, which go to the store while they arrive."""

from __future__ import annotations

import unicodedata
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack

from polyshare.core import api
from polyshare.core.disk import archives
from polyshare.core.domain import wheel_names as wheels
from polyshare.core.domain.assets import Kind
from polyshare.core.domain.manifest import check_path
from polyshare.core.domain.selection import Selection
from polyshare.errors import Invalid
from polyshare.registry.operations.registration.staging import Staging
from polyshare.registry.web.files.form import MOST_PARTS, FormPart
from polyshare.registry.web.files.streams import LARGEST_STREAM
from polyshare.registry.web.route import Call

_FILE = "Each file's name is its path in the asset."
_ARCHIVE = "One .tar.gz archive, such as SageMaker's, which the registry unpacks."
_WHEELS = "Wheels to install, or one .tar.gz archive of them."
FILE_FIELDS: Mapping[type[api.Request], Mapping[str, str]] = {  # with their descriptions, by the route's JSON body
    api.RegisterDataset: {"file": _FILE, "archive": _ARCHIVE},
    api.RegisterImportedModel: {"file": _FILE, "archive": _ARCHIVE},
    api.RegisterModel: {"source": _FILE, "archive": _ARCHIVE, "wheels": _WHEELS},
    api.ImportDelivery: {
        "file": "Each file's name is its path in the delivery.",
        "archive": "The delivery's folder as a .tar or .tar.gz archive.",
    },
    api.Translate: {"example": "Typical inputs of the model, as files.", "wheels": _WHEELS},
}


class FormFiles:
    """The files of one asset. When `stack` closes, they are deleted unless an asset was registered with them."""

    def __init__(self, call: Call, stack: ExitStack, kind: Kind, organisation: Callable[[], str]) -> None:
        self._call = call
        self._stack = stack
        self._kind = kind
        self._organisation = organisation
        self._has_archive = False
        self.staging: Staging | None = None
        self.files: list[api.File] = []

    def add_file(self, part: FormPart) -> None:
        self.add(path_of(part), part.content)

    def add_archive(self, part: FormPart) -> None:
        for path, content in self._unpack(part):
            self.add(path, content)

    def add_wheels(self, part: FormPart) -> None:
        """A wheel, or an archive of wheels."""
        sent = path_of(part)
        found = self._unpack(part) if archives.is_archive(sent) else [(sent, part.content)]
        for path, content in found:
            name = path.rpartition("/")[2]
            wheels.name_and_version(name)  # refuses a wrong file before it is stored
            self.add(name, content)

    def _unpack(self, part: FormPart) -> Iterator[tuple[str, Iterator[bytes]]]:
        name = path_of(part)
        if self._has_archive:  # the limits apply to each archive, so a second one would exceed them
            raise Invalid(f"the field {part.name} has a second archive, {name}: put all files into one")
        self._has_archive = True
        limits = archives.ArchiveLimits(files=MOST_PARTS, size=LARGEST_STREAM)
        return archives.files_in(name, part.content, limits, Selection().takes)

    def add(self, path: str, content: Iterator[bytes]) -> None:
        if self.staging is None:
            call = self._call
            staging = Staging(call.ports, call.caller, self._kind, self._organisation(), announced=call.length)
            self.staging = self._stack.enter_context(staging)
        if path in self.staging.stored:
            raise Invalid(f"two files are named {path!r}: add their folders, as in file=@a/x.csv;filename=a/x.csv")
        self.files.append(self.staging.add(path, content))


def path_of(part: FormPart) -> str:
    if part.filename is None:
        raise Invalid(f"the field {part.name} has text instead of a file: with curl, write {part.name}=@PATH")
    if part.filename in ("", "-"):
        raise Invalid("a file has no name: with curl, write 'file=@-;filename=data.csv'")
    if "\ufffd" in part.filename:
        raise Invalid(f"the file name {part.filename[:200]!r} is not UTF-8")
    if "%2F" in part.filename and "/" not in part.filename:
        raise Invalid(f"the file name {part.filename[:200]!r} is URL-encoded: with aiohttp, set quote_fields=False")
    return check_path(unicodedata.normalize("NFC", part.filename).removeprefix("./"))
