"""Registration of datasets and models."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, Any

from msgspec.json import encode

from polyshare import api
from polyshare.client.integrations.notebook import default_progress
from polyshare.client.methods.reading import Reading
from polyshare.disk.progress import Progress
from polyshare.domain import inheritance
from polyshare.domain.assets import Visibility
from polyshare.domain.selection import Selection
from polyshare.domain.values import flat_parameters
from polyshare.errors import Conflict, Invalid, Misconfigured
from polyshare.jobs.channels import PACKAGES

if TYPE_CHECKING:
    from polyshare.client.files.next_version import Edited
    from polyshare.disk.folder import Source


class Registration(Reading):
    """Registration raises Conflict if the name belongs to another kind of asset, or you can't read that name.

    Args:
        path: A file, a folder, or a URL that fsspec reads, such as `hf://org/name` or `https://…#sha256=HEX`.
        name: `name` or `org/name`. An existing name gets a new version. Default: for `hf://`, the repository's name;
            for a fetched folder of your organisation, its asset's name.
        metadata: Fields with texts, numbers, booleans or None. The next version from a fetched folder keeps the other
            fields of the fetched one.
        unset: The names of fields that the next version must not keep.
        visibility: `private`, `organisation` or `public`. Default: `private` if the previous version or `like` is
            private, else `organisation`.
        include: Patterns of hidden or excluded files to register anyway.
        exclude: Patterns of files and folders to leave out. Hidden files are left out too, unless they are data.
        follow_links: Also register the content of symbolic links that leave the folder.
        sign: The file of an Ed25519 SSH key. Its signature shows that the registry changed nothing.
        seconds: The job's time limit. The default limits depend on the inputs and the machine.
        memory: The job's memory limit, in bytes.
        disk: The job's disk limit, in bytes.
        allow_revoked: Accept revoked inputs.
    """

    def add_dataset(
        self,
        path: str | PathLike[str],
        *,
        name: str | None = None,
        organisation: str | None = None,
        metadata: Mapping[str, Any] | None = None,
        unset: Sequence[str] = (),
        visibility: Visibility | None = None,
        split: str | None = None,
        include: Sequence[str] = (),
        exclude: Sequence[str] = (),
        follow_links: bool = False,
        sign: str | PathLike[str] | None = None,
        progress: Progress | None = None,
    ) -> api.Registered:
        """Register a file or a folder as a dataset. After an interruption, the same call resumes the upload.

        Args:
            split: Moves files to `test/`, and the others to `train/`: a fraction such as `"0.2"`, or `"test=GLOB"`.
        """
        from polyshare.client import next_metadata
        from polyshare.client.files.next_version import Edited
        from polyshare.client.integrations import origin
        from polyshare.disk import folder

        progress, selection = progress or default_progress(), Selection(include, exclude)
        with origin.local(path, progress, selection) as (found, fields):
            edited = Edited.read(found)
            sources = folder.hash_sources(found, progress, edited.selection(selection), links=follow_links)
            owner, short = self._named("dataset", path, edited, name, organisation, progress)
            fields = self._fields(edited.version_of(owner, short), sources, fields, metadata or {}, unset, progress)
            if split is not None:
                sources = folder.split(sources, split)
            fields = _signed("dataset", owner, short, fields, lambda: next_metadata.root(sources), sign)
            sources = folder.pack(sources)
            request = api.RegisterDataset(
                organisation=owner,
                name=short,
                metadata=fields,
                visibility=visibility,
                files=_files(sources),
            )
            registered = self._register("register_dataset", "/", request, sources, progress, edited, unset)
            if split is None:
                edited.advance(registered, sources, partial(self.checked_document, proven=False), progress)
            return registered

    def import_model(
        self,
        path: str | PathLike[str],
        *,
        trained_on: tuple[str, ...] = (),
        all_formats: bool = False,
        name: str | None = None,
        organisation: str | None = None,
        metadata: Mapping[str, Any] | None = None,
        unset: Sequence[str] = (),
        visibility: Visibility | None = None,
        include: Sequence[str] = (),
        exclude: Sequence[str] = (),
        follow_links: bool = False,
        sign: str | PathLike[str] | None = None,
        progress: Progress | None = None,
    ) -> api.Registered:
        """Register a model that was trained elsewhere. It is always labelled as imported.

        Its framework is detected, unless `metadata` has the field `framework`.

        Args:
            trained_on: References to its datasets. Only you vouch for them.
            all_formats: With `hf://`: download the weights in all formats. Default: in one, preferably safetensors.
        """
        from polyshare.client import next_metadata
        from polyshare.client.files.next_version import Edited
        from polyshare.client.integrations import origin
        from polyshare.disk import folder
        from polyshare.translation.translators import framework_of

        progress, selection = progress or default_progress(), Selection(include, exclude)
        with origin.local(path, progress, selection, all_formats=all_formats) as (found, fields):
            edited = Edited.read(found)
            sources = folder.hash_sources(found, progress, edited.selection(selection), links=follow_links)
            owner, short = self._named("imported_model", path, edited, name, organisation, progress)
            if not exclude and (framework := framework_of(found)):  # otherwise the registry detects it
                fields["framework"] = framework
            fetched = edited.version_of(owner, short)
            fields = self._fields(fetched, sources, fields, metadata or {}, unset, progress)
            if fetched and len(fetched.lineage) > 1 and not trained_on:
                progress.note(
                    f"{next_metadata.label(fetched)} states its datasets, but this version has no --trained-on"
                )
            fields = _signed("imported_model", owner, short, fields, lambda: next_metadata.root(sources), sign)
            sources = folder.pack(sources)
            request = api.RegisterImportedModel(
                organisation=owner,
                name=short,
                metadata=fields,
                visibility=visibility,
                files=_files(sources),
                trained_on=list(trained_on),
            )
            registered = self._register("register_model", "/imported", request, sources, progress, edited, unset)
            edited.advance(registered, sources, partial(self.checked_document, proven=False), progress)
            return registered

    def add_model(
        self,
        *,
        dataset: str | None = None,
        inputs: Mapping[str, str] | None = None,
        image: str | None = None,
        like: str | None = None,
        source: str | PathLike[str] | None = None,
        program: str | None = None,
        requirements: str | PathLike[str] | None = None,
        parameters: Mapping[str, Any] | None = None,
        name: str | None = None,
        organisation: str | None = None,
        metadata: Mapping[str, Any] | None = None,
        visibility: Visibility | None = None,
        seconds: int | None = None,
        memory: int | None = None,
        disk: int | None = None,
        cpus: int | None = None,
        gpus: int | None = None,
        gpu_type: str | None = None,
        allow_revoked: bool = False,
        translate: bool = True,
        include: Sequence[str] = (),
        exclude: Sequence[str] = (),
        follow_links: bool = False,
        sign: str | PathLike[str] | None = None,
        progress: Progress | None = None,
    ) -> api.Registered:
        """Register a model and queue its training. Use `follow` to wait for it.

        Example: `client.add_model(dataset="acme/digits", image="uv:sklearn", parameters={"estimator": "mlp"})`

        Raises Invalid without an image or inputs, or if a limit exceeds the operator's maximum.
        Raises Conflict if an input is unfinished or revoked.

        Args:
            dataset: A dataset for the channels `train` and `test`.
            inputs: Datasets, and models to start from, by channel: `{"base": "acme/reader@2"}`.
            image: The environment: `uv:NAME` or `oci:IMAGE`.
            like: A trained model whose name, inputs, image, code, packages, parameters and limits are the defaults.
            source: A folder with your training code. Default: the image's own trainer.
            program: The file in `source` to run. Default: `train.py`.
            requirements: A file with packages to install. Raises Invalid if they can't be resolved.
                Default: `requirements.txt` in `source`, with a warning instead.
            parameters: Hyperparameters. A list or tuple becomes JSON text.
            cpus: The number of cores. It can change the model's bytes.
            gpus: The number of whole GPUs.
            gpu_type: One of the operator's GPU types. Default: the first.
            translate: Translate the trained model to ONNX.
        """
        from polyshare.client import next_metadata
        from polyshare.client.packages import training
        from polyshare.disk import folder

        progress = progress or default_progress()
        listed = training.find(requirements, source, inputs or {}, progress)
        sources: list[Source] = []
        if source is not None:
            selection = Selection(include, exclude)
            sources = folder.hash_sources(Path(source), progress, selection, links=follow_links, keeps_empty=True)
            sources = training.without_passwords(sources, listed, progress) + folder.empty_folders(
                Path(source), selection
            )
        given: dict[str, Any] = {
            "image": image,
            "program": program,
            "seconds": seconds,
            "memory": memory,
            "disk": disk,
            "cpus": cpus,
            "gpus": gpus,
            "gpu_type": gpu_type,
        }
        known: dict[str, Any] = {"parameters": {}}
        source_root = None
        if like is not None:
            from polyshare.client.like import request_of

            document = self.document(like) if sign is None else self.checked_document(like)
            known = request_of(self._endpoint, document)
            source_root = document.request.request["source"] if document.request else None
            name, organisation = name or document.name, organisation or document.organisation
            if visibility is None and self.status(document.id).visibility == Visibility.PRIVATE:
                visibility = Visibility.PRIVATE
        known |= {field: value for field, value in given.items() if value is not None}
        channels = known.get("inputs", {})
        if dataset is not None or set(inputs or ()) - {PACKAGES}:  # other data, but the same packages
            known["dataset"], channels = dataset, {name: channels[name] for name in channels.keys() & {PACKAGES}}
        known["inputs"] = {**channels, **(inputs or {})}
        if "image" not in known:
            raise Invalid("a training needs an image, such as uv:sklearn")
        owner, short = self._owner(name, organisation)
        request = api.RegisterModel(
            **{**known, "parameters": known["parameters"] | flat_parameters(parameters or {})},
            organisation=owner,
            name=short,
            metadata=dict(metadata or {}),
            visibility=visibility,
            allow_revoked=allow_revoked,
            translate=translate,
        )
        if sources and all(file.path != request.program for file in sources):
            raise Invalid(f"the source has no file {request.program!r}: set program to the file to run")
        if listed is not None:
            training.add_packages(self, request, listed, progress, required=bool(requirements), signed=bool(sign))

        def register(files: list[Source]) -> api.Registered:
            request.source = _files(files) or request.source
            if sign is not None:
                from polyshare.client.auth.signing import pin_training

                root = pin_training(self, request, next_metadata.root(files).hex() if files else source_root)
                request.metadata = _signed("model", owner, short, metadata or {}, lambda: root, sign)
            return self._register("register_model", "/", request, files, progress)

        try:
            return register(folder.pack(sources))
        except Invalid as error:
            if not error.message.startswith("the source has no file"):
                raise
        return register(sources)  # an older registry doesn't accept a program in a pack

    def edit(
        self,
        ref: str,
        *,
        metadata: Mapping[str, Any] | None = None,
        unset: Sequence[str] = (),
        sign: str | PathLike[str] | None = None,
        progress: Progress | None = None,
    ) -> api.Registered:
        """Register the files of a dataset or an imported model as a next version with other metadata.

        Example: `client.edit("acme/digits", metadata={"description": "Handwritten digits"}, unset=["draft"])`

        No file is transferred. The other fields and the visibility are kept; aliases and shares don't move.

        Raises Invalid for trained models, translations and assets without a name. Raises Conflict if nothing would
        change, or the asset is revoked or not the newest version.
        """
        from polyshare.client import edit, next_metadata
        from polyshare.client.files.upload import register
        from polyshare.verify.signature import FIELD

        progress, document = progress or default_progress(), edit.editable(self, ref)
        before = next_metadata.fields_of(document)
        fields = edit.edited_fields(self, document, metadata or {}, _names(unset))
        if sign is None and encode(fields, order="sorted") == encode(inheritance.stated(before), order="sorted"):
            raise Conflict(f"{ref} already has this metadata: change a field with --meta, or remove one with --unset")
        if sign is None and FIELD in before:
            progress.note(f"{next_metadata.label(document)} is signed, but the new version is not: that needs --sign")
        assert document.content is not None
        root = bytes.fromhex(document.content.root)
        common: dict[str, Any] = {
            "organisation": document.organisation,
            "name": document.name,
            "metadata": _signed(document.kind, document.organisation, document.name, fields, lambda: root, sign),
            "visibility": Visibility(self.status(document.id).visibility or Visibility.PRIVATE),
            "files": edit.same_files(self, document),
        }
        if document.kind == "dataset":
            return register(self._endpoint, "register_dataset", "/", api.RegisterDataset(**common), (), progress)
        request = api.RegisterImportedModel(**common, trained_on=edit.trained_on(document))
        return register(self._endpoint, "register_model", "/imported", request, (), progress)

    def _fields(
        self,
        fetched: api.AssetDocument | None,
        sources: Sequence[Source],
        detected: Mapping[str, Any],
        explicit: Mapping[str, Any],
        unset: Sequence[str],
        progress: Progress,
    ) -> dict[str, Any]:
        """The metadata of files. Explicit fields come first, then detected ones, inherited ones and README.md."""
        from polyshare.client import next_metadata

        card = next_metadata.card_in(sources)
        if card.problem:
            progress.note(card.problem)
        inherited = next_metadata.inherited(self, fetched, sources) if fetched else {}
        if kept := inheritance.without(inherited, [*detected, *explicit, *_names(unset)]):
            progress.note(f"metadata kept from the fetched version (--unset removes one): {', '.join(sorted(kept))}")
        fields = inheritance.without(inheritance.merged(inherited, detected), _names(unset))
        return next_metadata.with_card(inheritance.merged(fields, explicit), card, _names(unset))

    def _register(
        self,
        function: str,
        path: str,
        request: api.Registration,
        sources: Sequence[Source],
        progress: Progress,
        edited: Edited | None = None,
        unset: Sequence[str] = (),
    ) -> api.Registered:
        from polyshare.client.files.upload import register
        from polyshare.client.next_metadata import note_losses

        previous = (
            partial(edited.previous, self._endpoint, request.organisation, request.name)
            if edited and request.name
            else None
        )
        registered = register(self._endpoint, function, path, request, sources, progress, previous)
        fetched = edited.document if edited else None
        note_losses(self, registered, fetched, [*request.metadata, *_names(unset)], progress)
        return registered

    def _named(
        self,
        kind: str,
        path: str | PathLike[str],
        edited: Edited,
        name: str | None,
        organisation: str | None,
        progress: Progress,
    ) -> tuple[str | None, str | None]:
        """The organisation and the name of a registration."""
        from polyshare.client.integrations import hub

        own = organisation or self.profile.organisation

        def versions(name: str) -> list[api.Listed]:
            return self.list(organisation=own, name=name, show=["origin"]).assets

        if not name:
            name = (
                hub.default_name(str(path), versions, progress) if hub.is_repository(path) else edited.name(kind, own)
            )
        owner, short = self._owner(name, organisation)
        edited.check_complete(owner, short)
        return owner, short

    def _owner(self, name: str | None, organisation: str | None) -> tuple[str | None, str | None]:
        """Split `org/name`; the default organisation is that of the profile."""
        if name is not None and "/" in name:
            owner, _, name = name.partition("/")
            if organisation not in (None, owner):
                raise Misconfigured(f"the name has organisation {owner!r}, but organisation is {organisation!r}")
            return owner, name
        return organisation or self.profile.organisation, name


def _names(names: Sequence[str]) -> Sequence[str]:
    """A single text is one name."""
    return [names] if isinstance(names, str) else names


def _signed(
    kind: str,
    organisation: str | None,
    name: str | None,
    metadata: Mapping[str, Any],
    root: Callable[[], bytes],
    key: str | PathLike[str] | None,
) -> dict[str, Any]:
    """The metadata with the registrant's signature over all of it and the content's root, if there is a key."""
    if key is None:
        return dict(metadata)
    from polyshare.client.auth.signing import sign, signer
    from polyshare.verify.signature import FIELD, statement

    return {**metadata, FIELD: sign(Path(key), statement(kind, signer(organisation), name, metadata, root()))}


def _files(sources: Sequence[Source]) -> list[api.File]:
    if not sources:
        return []
    from polyshare.disk.folder import manifest_of

    manifest = manifest_of(sources)
    data: dict[str, bytes] = {}
    is_small = manifest.size <= api.MAX_INLINE_BYTES and len(sources) <= api.MAX_INLINE_FILES
    if is_small and not manifest.is_packed:  # other files go to the store
        data = {source.path: source.read() for source in sources}
    return [
        api.File(
            path=e.path,
            size=e.size,
            digest=str(e.digest),
            parts=[part.hex() for part in e.parts] if len(e.parts) > 1 else [],
            data=data.get(e.path),
        )
        for e in manifest.entries
    ]
