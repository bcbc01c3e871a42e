"""The methods that register assets."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import replace
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, Any

from polyshare.client.files.notebook import default_progress
from polyshare.client.registration.training_options import LocalTraining, Training, keywords_of
from polyshare.client.sdk.topics.session import Session
from polyshare.core import api
from polyshare.core.advice import systems
from polyshare.core.disk import archives
from polyshare.core.disk.progress import Progress
from polyshare.core.domain.assets import Visibility
from polyshare.core.domain.selection import Selection
from polyshare.errors import Invalid

if TYPE_CHECKING:
    from polyshare.runner.local import Trial


class Registration(Session):
    """Registration raises Conflict if the name belongs to another kind of asset, or you can't read that name."""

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
        allow_stale: bool = False,
        allow_revoked: bool = False,
        sign: str | PathLike[str] | None = None,
        progress: Progress | None = None,
    ) -> api.Registered:
        """Register a file or a folder as a dataset. After an interruption, the same call resumes the upload.

        Raises Conflict for a fetched folder if a newer version has other files.

        Args:
            split: Moves files to `test/`, and the others to `train/`: a fraction such as `"0.2"`, or `"test=GLOB"`.
            allow_revoked: Accept exactly the files of a version that your organisation has revoked.
        """
        from polyshare.client.integrations import origins
        from polyshare.client.registration import folders
        from polyshare.client.registration.request import Details

        details = Details(name, organisation, metadata or {}, visibility, sign, unset, allow_stale)
        selection, progress = Selection(include, exclude), progress or default_progress()
        with origins.local(path, progress, selection) as origin:
            return folders.add_dataset(
                self._connection,
                origin,
                details,
                selection,
                progress,
                follow_links=follow_links,
                split=split,
                allow_revoked=allow_revoked,
            )

    def import_model(
        self,
        path: str | PathLike[str],
        *,
        trained_on: tuple[str, ...] = (),
        allow_revoked: bool = False,
        all_formats: bool = False,
        unpack: bool = False,
        example: str | PathLike[str] | None = None,
        name: str | None = None,
        organisation: str | None = None,
        metadata: Mapping[str, Any] | None = None,
        unset: Sequence[str] = (),
        visibility: Visibility | None = None,
        include: Sequence[str] = (),
        exclude: Sequence[str] = (),
        follow_links: bool = False,
        allow_stale: bool = False,
        sign: str | PathLike[str] | None = None,
        progress: Progress | None = None,
    ) -> api.Registered:
        """Register a model that was trained elsewhere. It is always labelled as imported.

        Its framework is detected, unless `metadata` has the field `framework`. A delivery is imported as by
        `import_delivery`. If it has only a recall, that is applied, and Conflict is raised.

        Args:
            trained_on: References to its datasets. Only you vouch for them. A copy of a registered model also
                gets that model's datasets.
            all_formats: With `hf://`: download the weights in all formats. Default: in one, preferably safetensors.
            unpack: Register the files of a .tar.gz archive, such as SageMaker's `model.tar.gz`, instead of the archive.
            example: Also start a translation with this example, which stays private. See `translate`.
        """
        from polyshare.client.deliveries import importing as deliveries
        from polyshare.client.deliveries.recognition import check_wraps_no_delivery, is_meant_as_delivery
        from polyshare.client.integrations import origins
        from polyshare.client.registration import folders
        from polyshare.client.registration.request import Details

        details = Details(name, organisation, metadata or {}, visibility, sign, unset, allow_stale)
        selection, progress = Selection(include, exclude), progress or default_progress()
        if is_meant_as_delivery(Path(path)):
            if trained_on or example or include or exclude:
                raise Invalid("a delivery is imported as it is: leave out trained_on, example, include and exclude")
            found = deliveries.import_delivery(
                self._connection, Path(path), details, progress, allow_revoked=allow_revoked
            )
            return deliveries.model_of(found)
        check_wraps_no_delivery(Path(path))
        with ExitStack() as stack:
            origin = stack.enter_context(origins.local(path, progress, selection, all_formats=all_formats))
            if unpack:
                origin = replace(origin, path=stack.enter_context(archives.unpacked(origin.path, selection.takes)))
            elif origin.path.name == "model.tar.gz":
                progress.note("model.tar.gz is registered as one file: to translate or load the model, add --unpack")
            imported = folders.import_model(
                self._connection,
                origin,
                details,
                selection,
                progress,
                follow_links=follow_links,
                trained_on=trained_on,
                allow_revoked=allow_revoked,
            )
        if example is not None:
            self._client.translate(imported.id, example=example, allow_revoked=allow_revoked, progress=progress)
        return imported

    @keywords_of(Training)
    def add_model(self, training: Training) -> api.Registered:
        """Register a model and queue its training. Use `follow` to wait for it.

        Example: `client.add_model(dataset="acme/digits", image="uv:sklearn", parameters={"estimator": "mlp"})`

        Raises Invalid without an image or inputs, or if a limit exceeds the operator's maximum.
        Raises Conflict if an input is unfinished or revoked.
        """
        from polyshare.client.registration.training import add_model, unpacked

        with unpacked(training) as ready:
            return add_model(self._connection, ready, training.progress or default_progress())

    @keywords_of(LocalTraining)
    def trial(self, training: LocalTraining) -> Trial:
        """Run a training in the sandbox of this Linux machine. Nothing is registered or uploaded.

        Example: `client.trial(dataset="acme/digits", image="uv:sklearn", source="code").succeeded`

        It takes all arguments of `add_model`, and ignores those of the registration, such as `name`.
        The lines of the log are notes of `progress`. A failed training raises nothing: check `succeeded` and `reason`.
        With `translate`, check `translation` and `translation_failure` too.

        Raises Conflict if `folder` is not empty, and Unavailable if this machine has no sandbox.
        """
        systems.require_linux("a trial", f"{systems.NO_SANDBOX} Without a trial, the registry runs the training.")
        from polyshare.client.registration.training import plan, unpacked
        from polyshare.client.registration.trial import start_trial

        progress = training.progress or default_progress()
        folder = None if training.folder is None else Path(training.folder)
        with unpacked(training) as ready:
            planned = plan(self._connection, ready, progress)
            return start_trial(self._client, planned, folder, progress)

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
        from polyshare.client.registration.edit import edit
        from polyshare.client.registration.request import Details

        details = Details(metadata=metadata or {}, sign=sign, unset=unset)
        return edit(self._connection, ref, details, progress or default_progress())
