"""`Client`: the signatures and the documentation of the SDK.

A method makes a single request, combines other methods, or calls the module of its topic: `queries`, `reading`,
`proofs` or `registration`. Methods import the last three late, so that commands such as `polyshare list` start fast.
The comments `== Topic ==` become the sections of docs/reference/python.md.
"""

from __future__ import annotations

import secrets
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import replace
from os import PathLike
from pathlib import Path
from types import TracebackType
from typing import TYPE_CHECKING, Any, Literal, Self, TypeVar
from urllib.parse import urlencode

from polyshare import api
from polyshare.advice import systems
from polyshare.api.logs import LogReader, resumed_trainings
from polyshare.client import evaluations, queries
from polyshare.client.connection import Connection
from polyshare.client.endpoint import segment
from polyshare.client.files.cache import Cache
from polyshare.client.notebook import default_progress
from polyshare.client.paging import entries
from polyshare.client.profile import Profile
from polyshare.client.untranslated import why_untranslated
from polyshare.disk import archives
from polyshare.disk.progress import Progress
from polyshare.domain.assets import Visibility
from polyshare.domain.row_values import Reveal
from polyshare.domain.selection import Selection
from polyshare.domain.training_log import read_metrics
from polyshare.errors import Conflict
from polyshare.settings import function_url

if TYPE_CHECKING:
    from polyshare.client.files.fetch import Fetched
    from polyshare.client.files.reader import File
    from polyshare.client.local.trial import Trial
    from polyshare.domain.changes import Changes
    from polyshare.domain.listing import FileList, ListedFile
    from polyshare.serving.model import Model
    from polyshare.toolkit.inference import Answers
    from polyshare.translation.certificate import Certificate
    from polyshare.verify import ProofSource, Report

_T = TypeVar("_T")


class Client:
    """A client of one registry. Methods raise polyshare.errors.PolyshareError.

    These arguments mean the same in all methods that don't describe them.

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
        max_age: Raise Undecided unless the proof is at most this many seconds old. An older one may hide a revocation.
        ref: An asset: `org/name`, `org/name@3`, `org/name@alias`, a UUID or a contract address.
            Some methods also accept its document.
        organisation: The organisation that you act for. Needed only if you belong to several.
        cursor: The `cursor` of the previous page.
        progress: An object with `begin(what, total)`, `advance(count)`, `end()` and `note(text)`; counts are bytes.
            Default: a progress bar in notebooks; elsewhere, notes are warnings of the logger `polyshare`.
    """

    def __init__(
        self, profile: Profile | None = None, *, url: str | None = None, token: str = "", cache: bool = False
    ) -> None:
        """Pass a profile, or a URL template and a token. The default is the saved profile.

        A token replaces the profile's user. With `cache`, `fetch` keeps files in your cache folder, and downloads them
        only once. It still asks the registry whether you can read the asset, and whether it is revoked.
        """
        profile = profile or (Profile(url, token) if url else Profile.read())
        if token and token.strip() != profile.token:
            profile = replace(profile, token=token, organisation=None, renewal={}, path=None)
        self._connection = Connection(profile, Cache.of_user() if cache else None)
        self._endpoint = self._connection.endpoint

    @property
    def profile(self) -> Profile:
        return self._connection.profile

    @profile.setter
    def profile(self, profile: Profile) -> None:
        self._connection.profile = profile

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        self.close()

    def close(self) -> None:
        self._endpoint.connections.close()

    # == Registration ==
    # Registration raises Conflict if the name belongs to another kind of asset, or you can't read that name.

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
        from polyshare.client.registration import folders
        from polyshare.client.registration.request import Details
        from polyshare.integrations import origins

        details = Details(name, organisation, metadata or {}, visibility, sign, unset)
        selection, progress = Selection(include, exclude), progress or default_progress()
        with origins.local(path, progress, selection) as origin:
            return folders.add_dataset(
                self._connection, origin, details, selection, progress, follow_links=follow_links, split=split
            )

    def import_model(
        self,
        path: str | PathLike[str],
        *,
        trained_on: tuple[str, ...] = (),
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
        sign: str | PathLike[str] | None = None,
        progress: Progress | None = None,
    ) -> api.Registered:
        """Register a model that was trained elsewhere. It is always labelled as imported.

        Its framework is detected, unless `metadata` has the field `framework`.

        Args:
            trained_on: References to its datasets. Only you vouch for them.
            all_formats: With `hf://`: download the weights in all formats. Default: in one, preferably safetensors.
            unpack: Register the files of a .tar.gz archive, such as SageMaker's `model.tar.gz`, instead of the archive.
            example: Also start a translation with this example, which stays private. See `translate`.
        """
        from polyshare.client.registration import folders
        from polyshare.client.registration.request import Details
        from polyshare.integrations import origins

        details = Details(name, organisation, metadata or {}, visibility, sign, unset)
        selection, progress = Selection(include, exclude), progress or default_progress()
        with ExitStack() as stack:
            origin = stack.enter_context(origins.local(path, progress, selection, all_formats=all_formats))
            if unpack:
                origin = replace(origin, path=stack.enter_context(archives.unpacked(origin.path, selection.takes)))
            elif origin.path.name == "model.tar.gz":
                progress.note("model.tar.gz is registered as one file: to translate or load the model, add --unpack")
            imported = folders.import_model(
                self._connection, origin, details, selection, progress, follow_links=follow_links, trained_on=trained_on
            )
        if example is not None:
            self.translate(imported.id, example=example, progress=progress)
        return imported

    def add_model(
        self,
        *,
        dataset: str | None = None,
        inputs: Mapping[str, str] | None = None,
        image: str | None = None,
        like: str | None = None,
        resume: str | None = None,
        source: str | PathLike[str] | None = None,
        program: str | None = None,
        requirements: str | PathLike[str] | None = None,
        parameters: Mapping[str, Any] | None = None,
        arguments: Sequence[str] | None = None,
        observe: bool | None = None,
        seed: int | None = None,
        name: str | None = None,
        organisation: str | None = None,
        metadata: Mapping[str, Any] | None = None,
        visibility: Visibility | None = None,
        reveal: Sequence[Reveal] = (),
        seconds: int | None = None,
        memory: int | None = None,
        disk: int | None = None,
        cpus: int | None = None,
        gpus: int | None = None,
        gpu_type: str | None = None,
        allow_revoked: bool = False,
        translate: bool | None = None,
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
            resume: A failed or trained model whose working folder and checkpoints are restored. The default of `like`.
            source: A folder with your training code, or a .tar.gz archive of it. Default: the image's own trainer.
                Files that its .gitignore files list, and copies of an input's files, are left out unless in `include`.
            program: The file in `source` to run. Default: `train.py`.
            requirements: A file with packages to install. Raises Invalid if they can't be resolved.
                Default: `requirements.txt` in `source`, with a warning instead.
            parameters: Hyperparameters. A list or tuple becomes JSON text.
            arguments: Literal arguments of the program or the image, such as `["fit", "--lr", "0.1"]`.
            observe: Observe the program, to describe its model for the translation. Default: True, or as in `like`.
            seed: The seed of the program's random generators, unless it sets its own. Default: random, or as in `like`.
            reveal: The kinds of row values that readers without access to the data may get, as in `share`.
            cpus: The number of cores. It can change the model's bytes.
            gpus: The number of whole GPUs.
            gpu_type: One of the operator's GPU types. Default: the first.
            translate: Translate the trained model to ONNX. The default is true, or the choice of a resumed training.
        """
        from polyshare.client.registration.request import Details
        from polyshare.client.registration.training import Code, Training, add_model

        options = {
            "image": image,
            "resume": resume,
            "program": program,
            "arguments": arguments,
            "observe": observe,
            "seed": seed,
            "seconds": seconds,
            "memory": memory,
            "disk": disk,
            "cpus": cpus,
            "gpus": gpus,
            "gpu_type": gpu_type,
            "reveal": list(reveal),
            "allow_revoked": allow_revoked,
            "translate": translate,
        }
        training = Training(like, dataset, inputs or {}, parameters or {}, options)
        details = Details(name, organisation, metadata or {}, visibility, sign)
        with Code(source, requirements, Selection(include, exclude), follow_links).unpacked() as code:
            return add_model(self._connection, training, code, details, progress or default_progress())

    def trial(
        self,
        *,
        folder: str | PathLike[str] | None = None,
        dataset: str | None = None,
        inputs: Mapping[str, str] | None = None,
        image: str | None = None,
        like: str | None = None,
        resume: str | None = None,
        source: str | PathLike[str] | None = None,
        program: str | None = None,
        requirements: str | PathLike[str] | None = None,
        parameters: Mapping[str, Any] | None = None,
        arguments: Sequence[str] | None = None,
        observe: bool | None = None,
        seed: int | None = None,
        seconds: int | None = None,
        memory: int | None = None,
        disk: int | None = None,
        cpus: int | None = None,
        gpus: int | None = None,
        allow_revoked: bool = False,
        translate: bool | None = None,
        include: Sequence[str] = (),
        exclude: Sequence[str] = (),
        follow_links: bool = False,
        progress: Progress | None = None,
    ) -> Trial:
        """Run a training in the sandbox of this Linux machine. Nothing is registered or uploaded.

        Example: `client.trial(dataset="acme/digits", image="uv:sklearn", source="code").succeeded`

        The lines of the log are notes of `progress`. A failed training raises nothing: check `succeeded` and `reason`.
        Raises Conflict if `folder` is not empty, and Unavailable if this machine has no sandbox.

        Args:
            folder: A new folder for `run.log`, `model`, `output` and `checkpoints`. Default: a temporary one.
            dataset: As in `add_model`, like the following arguments.
            inputs: Datasets and models by channel.
            image: The environment.
            like: A model whose training supplies the defaults.
            resume: A model whose checkpoints the training starts with.
            source: A folder with your training code.
            program: The file in `source` to run.
            requirements: A file with packages to install.
            parameters: Hyperparameters.
            arguments: Literal arguments of the program or the image.
            observe: Observe the program.
            seed: The seed of the program's random generators.
            cpus: The number of cores.
            gpus: The number of this machine's GPUs.
            translate: Also translate the model: check `translation` and `translation_failure`.
        """
        systems.require_linux("a trial", f"{systems.NO_SANDBOX} Without a trial, the registry runs the training.")
        from polyshare.client.local.trial import run_trial
        from polyshare.client.registration.request import Details
        from polyshare.client.registration.training import Code, Training, plan

        limits = {"seconds": seconds, "memory": memory, "disk": disk, "cpus": cpus, "gpus": gpus}
        options = {
            "image": image,
            "resume": resume,
            "program": program,
            "arguments": arguments,
            "observe": observe,
            "seed": seed,
            "allow_revoked": allow_revoked,
            "translate": translate,
            **limits,
        }
        training = Training(like, dataset, inputs or {}, parameters or {}, options)
        progress = progress or default_progress()
        target = None if folder is None else Path(folder)
        with Code(source, requirements, Selection(include, exclude), follow_links).unpacked() as code:
            planned = plan(self._connection, training, code, Details(), progress)
            return run_trial(self, planned, target, progress, needs_packages=requirements is not None)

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

    # == Translation ==
    # A translation is a model's ONNX file with its certificate of agreement.

    def translate(
        self,
        model: str,
        *,
        example: str | PathLike[str] | None = None,
        opset: int | None = None,
        dtype: Literal["float32", "float64", "float16", "int8"] | None = None,
        max_loss: float | None = None,
        file: str | None = None,
        signature: Mapping[str, Any] | str | PathLike[str] | None = None,
        requirements: str | PathLike[str] | None = None,
        allow_revoked: bool = False,
        seconds: int | None = None,
        memory: int | None = None,
        disk: int | None = None,
        progress: Progress | None = None,
    ) -> api.Registered:
        """Queue a model's translation to ONNX, or return the existing one. Use `follow` to wait for it.

        Raises Invalid for an unsupported opset, a `file` that is no model, or `requirements` that can't be resolved.
        Raises Conflict if the model is unfinished or revoked.

        Args:
            model: A reference to a trained or imported model.
            example: Typical rows, texts, images or sounds: a dataset, or a file or folder to register privately, once.
                Default: the model's own dataset. The translation fails if it can't read the example,
                or gives other answers than the example's column `polyshare_answer`.
            opset: The ONNX opset. Default: the newest that the converter supports.
            dtype: The type of floating-point inputs. Default: the type in which the model computes.
                `float16` and `int8` make a network smaller instead, at a loss that is measured on real rows.
            max_loss: With `float16` or `int8`: fail if the loss exceeds this share, such as 0.01.
            file: The model's file or folder, if the asset has several. Default: `onnx/model.onnx`.
            signature: The model's description, or a JSON file with it, in the form of `signature.json`.
            requirements: A file with packages to load the model with. Default for pickles: those that saved them.
            allow_revoked: Accept a revoked model or example.
            seconds: The time limit of each run. The default limits depend on the model and the machine.
            memory: The memory limit of each run, in bytes.
            disk: The disk limit of each run, in bytes.
        """
        from polyshare.client.registration import translation_example, translation_packages
        from polyshare.jobs import requested_signature

        if isinstance(signature, str | PathLike):
            signature = requested_signature.load(Path(signature))
        described = dict(signature or {})
        requested_signature.check(described, file)
        progress, document = progress or default_progress(), self.document(model)
        if requirements is None:
            packages = translation_packages.of_pickle(self._connection, document, file, described, progress)
        else:
            packages = translation_packages.of_file(
                self._connection, document, file, described, Path(requirements), progress
            )
        if example is not None and Path(example).exists():
            example = translation_example.register(self._connection, Path(example), progress)
        reference = None if example is None else str(example)
        body = api.Translate(
            model=model,
            example=reference,
            opset=opset,
            dtype=dtype,
            max_loss=max_loss,
            file=file,
            packages=packages,
            signature=None if signature is None else described,
            allow_revoked=allow_revoked,
            seconds=seconds,
            memory=memory,
            disk=disk,
        )
        return self._endpoint.call("POST", "translate", "/", api.Registered, body, key=secrets.token_hex(16))

    # == Evaluation ==
    # An evaluation is a model's scores on a dataset, which the platform measures and records on the ledger.

    def evaluate(
        self,
        model: str,
        dataset: str,
        *,
        by: str | None = None,
        parameters: Mapping[str, object] | None = None,
        organisation: str | None = None,
        allow_revoked: bool = False,
        seconds: int | None = None,
        memory: int | None = None,
        wait: bool = False,
    ) -> api.Evaluation:
        """Queue an evaluation, or return the existing one. A failed job raises nothing: check `error`.

        Example: `client.evaluate("acme/late@4", "acme/march", wait=True).scores["f1"].value`

        Raises Conflict if the model has no finished translation, and Forbidden if a grant to evaluate is used up.

        Args:
            model: A reference to a model, or to one of its translations.
            dataset: A reference to labelled data. If it has a folder `test`, only that folder is read.
            by: A column. The rows of each of its values get scores too.
            parameters: How to read the dataset, such as `{"target": "late"}`.
            wait: Wait for the training, the translation and the scores. A model without a translation gets one.
        """
        if wait:
            model = evaluations.wait_for_translation(self, model)
        body = api.Evaluate(
            model=model,
            dataset=dataset,
            by=by,
            parameters=evaluations.as_texts(parameters),
            organisation=organisation or self.profile.organisation,
            allow_revoked=allow_revoked,
            seconds=seconds,
            memory=memory,
        )
        found = self._endpoint.call("POST", "evaluate", "/", api.Evaluation, body)
        return evaluations.wait_for_scores(self, found) if wait else found

    def evaluation(self, evaluation: str) -> api.Evaluation:
        """An evaluation's state and scores, according to the registry. To prove them, use `fetch` and `verify`.

        Args:
            evaluation: Its UUID.
        """
        return self._endpoint.call("GET", "evaluate", segment(evaluation), api.Evaluation)

    def evaluations(self, ref: str) -> api.Evaluations:
        """The evaluations of a model, or on a dataset; newest first. A partner also gets the terms of its grant."""
        return self._endpoint.call("GET", "evaluate", segment(ref) + "/evaluations", api.Evaluations)

    def leaderboard(self, dataset: str, *, sort: str | None = None) -> api.Leaderboard:
        """The models that you can read, ranked by their scores on one dataset.

        Args:
            dataset: A reference to the dataset.
            sort: The metric to rank by, such as `roc_auc` or `recall:fault`. Default: `accuracy`, or `r2`.
        """
        path = segment(dataset) + "/leaderboard"
        return self._endpoint.call("GET", "evaluate", path, api.Leaderboard, query={"sort": sort})

    # == Queries ==
    # Queries return the registry's answers without checking them against the ledger.

    def status(self, ref: str, *, wait: float = 0, since: int | None = None, patience: float = 2) -> api.Status:
        """An asset's status.

        Args:
            wait: Seconds to wait for a change, at most 30.
            since: The `cursor` of the last status that you saw.
            patience: Seconds to retry while the registry is unreachable.
        """
        return queries.status(self._connection, ref, wait=wait, since=since, patience=patience)

    def queue(self) -> api.Queue:
        """The running and waiting jobs. Raises Forbidden unless you are an admin."""
        return self._endpoint.call("GET", "query_status", "/", api.Queue)

    def follow(self, ref: str, *, seconds: float | None = None) -> Iterator[api.Status]:
        """Yield each new status until the asset is finished. A failed job raises nothing: check the last `state`.

        Args:
            seconds: Raise Unavailable after this time. Default: no limit.
        """
        return queries.follow(self._connection, ref, seconds)

    def document(self, ref: str) -> api.AssetDocument:
        """The document needed to check an asset against the ledger. Raises Mismatch if it is that of another asset."""
        return queries.document(self._connection, ref)

    def contract(self, ref: str) -> api.ContractState:
        """The state of an asset's contract, as the server reads it. Raises Conflict if it has no contract yet."""
        return self._endpoint.call("GET", "prove", segment(ref), api.ContractState)

    def chain(self) -> api.Chain:
        """The ledger that the server writes to, according to the server."""
        return queries.chain(self._connection)

    def list(
        self,
        *,
        q: str | None = None,
        kind: str | None = None,
        organisation: str | None = None,
        name: str | None = None,
        cursor: str | None = None,
        limit: int | None = None,
        where: Sequence[str] = (),
        sort: str | None = None,
        show: Sequence[str] = (),
        sha256: str | None = None,
    ) -> api.Listing:
        """One page of the assets that you can read, newest first.

        Args:
            q: A part of the name, optionally after `organisation/`.
            kind: `dataset`, `model`, `imported_model` or `translation`.
            organisation: Only assets of this organisation.
            name: Only versions of this name.
            limit: Assets per page, at most 100. Default: 50.
            where: Conditions on metadata, metrics or parameters, such as `["accuracy>0.9"]`.
            sort: `FIELD` for the largest first, or `FIELD:asc`. A sorted list has only one page.
            show: Further fields to return in each asset's `fields`.
            sha256: Only assets with a file of this digest.
        """
        return queries.assets(
            self._connection,
            q=q,
            kind=kind,
            organisation=organisation,
            name=name,
            cursor=cursor,
            limit=limit,
            where=",".join(where) or None,
            sort=sort,
            show=",".join(show) or None,
            sha256=sha256,
        )

    def lineage(self, ref: str) -> api.Lineage:
        """An asset's ancestors and children."""
        return queries.lineage(self._connection, ref)

    def conformance(self, ref: str, *, cursor: str | None = None) -> api.Conformances:
        """One page of the conformance statements of a translation, or of a model's translations; newest first."""
        path = segment(ref) + "/conformance"
        return self._endpoint.call("GET", "translate", path, api.Conformances, query={"cursor": cursor})

    def by_content(self, content_root: bytes) -> api.Listing:
        """The assets that you can read and that have exactly this content.

        Args:
            content_root: The Merkle root of the files, 32 bytes.
        """
        return queries.by_content(self._connection, content_root)

    def records(self, *, limit: int = 10_000_000) -> Iterator[api.Recorded]:
        """The contracts of all assets on the ledger, in any order, according to the registry.

        Args:
            limit: Raise Mismatch if the registry sends further pages after this many records.
        """

        def page(cursor: str | None) -> tuple[Sequence[api.Recorded], str | None]:
            found = self._endpoint.call("GET", "prove", "/records", api.Records, query={"cursor": cursor})
            return found.records, found.cursor

        return entries(page, "records", limit)

    def trust_root(self) -> api.TrustRootDocument:
        """The trust root that the registry offers. Compare it with a copy from another source."""
        return self._endpoint.call("GET", "prove", "/trust-root", api.TrustRootDocument)

    # == Reading ==
    # Reading checks documents and files against the pinned ledger, and raises Mismatch if they differ.

    def fetch(
        self,
        ref: str | api.AssetDocument,
        folder: str | PathLike[str],
        *,
        paths: Sequence[str] = (),
        part: str = "main",
        force: bool = False,
        progress: Progress | None = None,
        max_age: float | None = None,
    ) -> Fetched:
        """Download and verify an asset's files, and save its document as polyshare.json. The same call resumes it.

        A folder with another version of the same name is updated: only changed files are downloaded. A file is
        overwritten or removed only if the registry can supply its bytes again. Processes that fetch into one folder
        take turns.

        It also fetches a revoked asset: check `document.revoked` and `revoked_sources` of the result.

        Raises Conflict if the asset has no files yet, or the folder has another asset, or files at its paths that the
        registry can't bring back.
        Raises Invalid if one of `paths` matches nothing, and Unavailable if the disk is too full.

        Args:
            folder: The destination.
            paths: Only these files, folders or patterns, such as `*.csv`. The saved document lists no others.
            part: `main`, `source` (the training code), `report` (the job's logs, and what a training saved) or
                `work` (the rest of a training's working folder; raises Forbidden unless you can read all its inputs).
            force: Overwrite your files at the paths of the asset. `replaced` of the result names them.
        """
        from polyshare.client import reading

        progress = progress or default_progress()
        return reading.fetch_asset(
            self._connection, ref, Path(folder), paths, part=part, force=force, progress=progress, max_age=max_age
        )

    def files(self, ref: str | api.AssetDocument) -> FileList:
        """An iterable of an asset's files, sorted by path. Each has `path`, `size` and `sha256`."""
        from polyshare.client import reading

        return reading.list_files(self._connection, ref)

    def diff(self, old: str, new: str | PathLike[str], *, progress: Progress | None = None) -> Changes:
        """The paths that were `added`, `removed` and `changed` from an asset to another one, or to a folder.

        Raises Conflict if an asset has no files.

        Args:
            old: The reference of the earlier asset.
            new: A reference as text, or a folder as a `Path`. Its files are those that registering it would take.
        """
        from polyshare.client import reading

        return reading.diff(self._connection, old, new, progress or default_progress())

    def open(self, ref: str | api.AssetDocument, path: str | ListedFile) -> File:
        """Open a file of an asset as a seekable binary file. Parts are downloaded and verified as you read them.

        Raises Invalid if the asset has no such file.

        Args:
            path: The file's path in the asset, or an item of `files(ref)`, which saves reading the list again.
        """
        from polyshare.client import reading

        return reading.open_file(self._connection, ref, path)

    def log(self, ref: str) -> str:
        """A job's log, with all attempts of a training. A running translation has only the newest 16 KiB.

        Raises Forbidden for a training unless you can read all its inputs.
        """
        status = self.status(ref)
        document = self.document(status.id) if status.finished and status.report else None
        report = document.report if document else ()
        logs = sorted(file.path for file in report if file.path.endswith(".log") and "/" not in file.path)
        if document is None or not logs:
            return "".join(LogReader(self.log_piece, status.id).news(is_final=True)) or status.log_tail
        with tempfile.TemporaryDirectory(prefix="polyshare-log-") as folder:
            self.fetch(document, folder, paths=logs, part="report")
            return "\n".join(Path(folder, path).read_text("utf-8", "replace") for path in logs)

    def reader_messages(self, ref: str) -> str:
        """How a built-in trainer or a translation read its data, and why it refused or skipped files.

        The lines have the form `topic: text`, and can quote the data. You get none unless you can read all inputs.
        """
        return queries.reader_messages(self._connection, ref)

    def log_piece(self, ref: str, start: int = 0) -> api.LogPiece:
        """At most 2 MiB of a training's log, also while it runs. They are not verified.

        Args:
            start: The position of the first byte.
        """
        return queries.log_piece(self._connection, ref, start)

    def work_files(self, ref: str) -> Sequence[api.FileDocument]:
        """The files of the part `work`, the oldest first. Raises Forbidden unless you can read all inputs."""
        return self._endpoint.call("GET", "fetch_asset", segment(ref) + "/work", api.WorkFiles).files

    def metrics(self, ref: str) -> Sequence[dict[str, float]]:
        """The metrics that a training printed, step by step: [{"epoch": 1, "loss": 0.7}, …]. They can be NaN.

        Those of the trainings that it has resumed come first, if you can read them.
        """
        trainings = resumed_trainings(self.log_piece, self.status(ref).id)
        return tuple(step for training in trainings for step in read_metrics(self.log(training)))

    def translation(self, ref: str | api.AssetDocument) -> api.AssetDocument | None:
        """The ONNX translation of a model: the one that an alias's requirement has pinned, or else the newest.

        Raises Mismatch if the registry names that of another model.
        """
        from polyshare.client import reading

        return reading.translation_of(self._connection, ref)

    def load(
        self,
        model: str | PathLike[str],
        *,
        provider: str = "cpu",
        options: Mapping[str, str] | None = None,
        allow_cpu: bool = False,
        threads: int | None = None,
        max_age: float | None = None,
        allow_revoked: bool = False,
    ) -> Model:
        """Fetch a model's ONNX translation, verify it, and load it in this process. Needs the extra `predict`.

        `polyshare.load` does the same with the saved profile and the cache.

        Raises Conflict if the model is revoked or has no translation, and Mismatch or Undecided if it is not verified.

        Args:
            model: A reference, or a folder from `polyshare fetch --onnx`, which needs no network.
            provider: `cpu`, `openvino`, `cuda` or `migraphx`. The installed ONNX Runtime must have it.
            options: The provider's options, such as `{"device_id": "1"}`.
            allow_cpu: Run nodes that the provider does not support on the CPU.
            threads: For one prediction. Default: one for each core.
            allow_revoked: Accept revoked sources, but no revoked model.
        """
        from polyshare.client.copies import Policy
        from polyshare.serving.model import load_from
        from polyshare.serving.runtime import RuntimeOptions

        hardware = RuntimeOptions(provider, options or {}, allow_cpu, threads)
        return load_from(self._connection, model, Policy(max_age, allow_revoked), hardware)

    def predict(self, /, model: str | PathLike[str], data: Any, **parameters: object) -> Answers:
        """Load a model and predict once. To predict several times, keep the result of `load`.

        Keyword arguments say how to read the data, such as `dates="dmy"`.

        Args:
            model: As for `load`.
            data: As for `Model.predict`.
        """
        return self.load(model).predict(data, **parameters)

    def certificate(self, ref: str) -> Certificate:
        """The certificate of a translation, or of a model's newest one. Raises Conflict if there is none."""
        from polyshare.translation.certificate import decode

        document = self.translation(ref) or self.checked_document(ref)
        if document.kind != "translation":  # a model can contain any file
            raise Conflict(why_untranslated(document, ref))
        with self.open(document, "certificate.json") as file:
            return decode(file.read())

    def checked_document(
        self, ref: str | api.AssetDocument, *, proven: bool = True, max_age: float | None = None
    ) -> api.AssetDocument:
        """An asset's document with its proof. Waits up to 15 seconds until a new asset or move is on the ledger.

        For `org/name@alias`, it proves that the alias points to this version. Raises Mismatch if the registry withholds
        a move, and Conflict if the newest move is not on the ledger by then.

        Args:
            proven: Raise Conflict if a ledger is pinned and the asset is not proven by then.
        """
        from polyshare.client.proofs import documents

        return documents.checked_document(self._connection, ref, proven=proven, max_age=max_age)

    def prove(self, address: str) -> api.LedgerProof:
        """Prove the current state of a contract and of its ancestors. Raises NotFound if it isn't on the ledger yet.

        Raises Mismatch if the ledger's log was rewritten, or is older than at the last call.

        Args:
            address: The contract's address, `0x…`.
        """
        from polyshare.client.proofs import ledger

        return ledger.prove(self._connection, address)

    def verify(
        self,
        path: str | PathLike[str],
        *,
        rpc: str | None = None,
        progress: Progress | None = None,
        partial: bool = False,
        allow_revoked: bool = False,
        max_age: float | None = None,
    ) -> Report:
        """Identify local files and check the claims about them, with the registry's newest proof.

        A refuted claim raises nothing: check the report's `verdict`. Raises Invalid if `path` does not exist.

        Args:
            path: A file or folder.
            rpc: The URL of a ledger node that supplies the proof instead.
            partial: Accept missing files.
            allow_revoked: Accept revoked sources, but no revoked asset.
            max_age: The verdict is undecided if the proof is older than this many seconds.
        """
        from polyshare.verify import node_source, verify

        root = self.trusted().trust_root()
        source = node_source(rpc, root) if rpc and root else self.proofs()
        return verify(
            Path(path),
            root,
            client=self,
            source=source,
            progress=progress or default_progress(),
            partial=partial,
            allow_revoked=allow_revoked,
            max_age=max_age,
        )

    def trusted(self) -> Profile:
        """The profile that verification uses. If it pins contracts of format 1, it has their successors instead."""
        from polyshare.client.proofs import ledger

        return ledger.trusted(self._connection)

    def proofs(self) -> ProofSource:
        """The source of new proofs: the registry, or the profile's node if the trust root has no validators or log."""
        from polyshare.client.proofs import ledger

        return ledger.proof_source(self._connection)

    # == Governance ==
    # Only an asset's registrant and its organisation's admins can govern it. Others get Forbidden.

    def share(
        self, ref: str, organisation: str, *, expires: float | None = None, reveal: Sequence[Reveal] = ()
    ) -> api.Grants:
        """Let another organisation read an asset.

        Raises Conflict if it is a model with values of rows that the organisation can't read, and names their kinds.

        Args:
            organisation: The organisation that gets the grant.
            expires: The end of the grant, in Unix seconds. Default: never.
            reveal: The kinds of such values that you confirm: `rows`, `extremes` or `categories`.
        """
        body = api.Share(organisation=organisation, expires=expires, reveal=list(reveal))
        return self._govern(ref, "share", api.Grants, body)

    def share_to_evaluate(
        self,
        ref: str,
        organisation: str,
        count: int,
        *,
        least_rows: int = api.LEAST_ROWS,
        parameters: Mapping[str, object] | None = None,
        show_columns: bool = False,
        expires: float | None = None,
    ) -> api.Grants:
        """Let another organisation evaluate models on a dataset without reading it. This replaces its earlier grant.

        Args:
            organisation: The partner.
            count: The number of its evaluations in all, including failed ones.
            least_rows: An evaluation fails if the dataset has fewer labelled rows.
            parameters: How the dataset is read, such as `{"target": "diagnosis"}`. The partner sees these.
            show_columns: Show the partner the names and types of the columns. Needs the extra `tables`.
            expires: The end of the grant, in Unix seconds. Default: never.
        """
        terms = api.EvaluationTerms(
            evaluations=count, least_rows=least_rows, parameters=evaluations.as_texts(parameters)
        )
        if show_columns:
            terms.columns = evaluations.columns_of(self, ref, terms.parameters)
        body = api.Share(organisation=organisation, expires=expires, evaluate_only=terms)
        return self._govern(ref, "share", api.Grants, body)

    def unshare(self, ref: str, organisation: str) -> api.Grants:
        """End a grant. Raises Conflict if there is none.

        Args:
            organisation: The organisation that has the grant.
        """
        return self._govern(ref, "unshare", api.Grants, api.Unshare(organisation=organisation))

    def set_visibility(self, ref: str, visibility: Visibility, *, reveal: Sequence[Reveal] = ()) -> api.Grants:
        """Set an asset's visibility. Grants are not affected. Raises Conflict like `share`.

        Args:
            visibility: `private`, `organisation` or `public`.
            reveal: The kinds of row values that you confirm, as in `share`.
        """
        return self._govern(
            ref, "visibility", api.Grants, api.SetVisibility(visibility=visibility, reveal=list(reveal))
        )

    def grants(self, ref: str, *, partner: str | None = None, visibility: Visibility | None = None) -> api.Grants:
        """An asset's visibility and grants, with any warnings against giving it more readers.

        Args:
            partner: Warn only of a grant to this organisation.
            visibility: Warn only of a change to this visibility.
        """
        query = {"partner": partner, "visibility": visibility}
        return self._endpoint.call("GET", "govern", segment(ref) + "/grants", api.Grants, query=query)

    def aliases(self, ref: str) -> api.Aliases:
        """The history of all aliases of an asset's name, newest first."""
        return self._endpoint.call("GET", "govern", segment(ref) + "/aliases", api.Aliases)

    def set_alias(
        self, ref: str, alias: str, *, sign: str | PathLike[str] | None = None, fewer_readers: bool = False
    ) -> api.Aliases:
        """Point `org/name@alias` at a version. Raises Invalid if it has no name.

        Raises Conflict if the version is unusable, or lacks the scores that the alias requires. The answer's `warnings`
        say if followers can't use the version, or if it needs other inputs than the previous one.

        Args:
            alias: A name such as `production`.
            sign: The file of an Ed25519 SSH key. Its signature shows that the registry did not make the move itself.
            fewer_readers: Move the alias even if some of its readers can't read this version. Default: raise Conflict.
        """
        if sign is not None:
            from polyshare.client.proofs.signed_moves import set_signed_alias

            return set_signed_alias(self._connection, ref, alias, Path(sign), fewer_readers=fewer_readers)
        return self._govern(ref, "alias", api.Aliases, api.SetAlias(alias=alias, fewer_readers=fewer_readers))

    def remove_alias(self, ref: str) -> api.Aliases:
        """Remove an alias. Raises Invalid unless `ref` has the form `org/name@alias`."""
        return self._govern(ref, "unalias", api.Aliases, None)

    def require(
        self,
        ref: str,
        dataset: str,
        *,
        where: Sequence[str] = (),
        no_worse: Sequence[str] = (),
        parameters: Mapping[str, object] | None = None,
    ) -> api.Aliases:
        """Let an alias move only to versions with good scores on a dataset. Raises Forbidden unless you are an admin.

        Example: `client.require("acme/late@production", "acme/march", where=["f1>=0.9"], no_worse=["f1"])`

        Raises Invalid for a class that doesn't exist.

        Args:
            ref: `org/name@alias`. The alias need not exist yet.
            dataset: A reference to the dataset. The requirement keeps the version that it means now.
            where: Bounds of metrics.
            no_worse: Metrics in which a version must be at least as good as the one that had the alias last.
            parameters: Only evaluations with exactly these parameters count.
        """
        name, alias = evaluations.split_alias(ref)
        body = api.Require(
            alias=alias,
            dataset=dataset,
            where=evaluations.as_list(where),
            no_worse=evaluations.as_list(no_worse),
            parameters=evaluations.as_texts(parameters),
        )
        return self._govern(name, "require", api.Aliases, body)

    def unrequire(self, ref: str, dataset: str | None = None) -> api.Aliases:
        """Remove the requirements of an alias. Raises Forbidden unless you are an admin.

        Args:
            ref: `org/name@alias`.
            dataset: Only the requirement on this dataset.
        """
        name, alias = evaluations.split_alias(ref)
        return self._govern(name, "unrequire", api.Aliases, api.Unrequire(alias=alias, dataset=dataset))

    def cancel(self, ref: str) -> api.Governed:
        """Cancel an upload or a job. Raises Conflict if it has finished.

        A running training gets SIGTERM, and its saved files are kept. If that takes over 25 seconds, this method
        returns before the training has ended: use `follow` to wait for it.
        """
        return self._govern(ref, "cancel", api.Governed, None)

    def impact(self, ref: str) -> api.Governed:
        """The effects of revoking or erasing an asset: descendants, aliases, and organisations that fetched them."""
        return self._endpoint.call("GET", "govern", segment(ref) + "/impact", api.Governed)

    def revoke(self, ref: str, reason: str, *, descendants: bool = False) -> api.Governed:
        """Mark an asset and its translations on the ledger as not to be used. This can't be undone.

        Raises Invalid for `org/name` without a version, and Conflict if it was already revoked for another reason.

        Args:
            reason: The text that readers see, up to 1,000 characters.
            descendants: Also revoke all assets made from it that you can govern.
        """
        return self._govern(ref, "revoke", api.Governed, api.Revoke(reason=reason, descendants=descendants))

    def attest(
        self,
        ref: str | api.AssetDocument,
        outcome: api.Repeated | Literal["SAME-MODEL"],
        machine: Mapping[str, str],
        *,
        detail: str = "",
        organisation: str | None = None,
        sign: str | PathLike[str] | None = None,
    ) -> api.Attestation:
        """Record on the ledger the outcome of repeating a training, or of testing a translation on your hardware.

        You need not govern the asset. Raises Conflict if it is unfinished, or your organisation attested it 20 times.

        Args:
            outcome: `MATCH`, `SAME-MODEL`, `MISMATCH` or `DIFFERENT-ENVIRONMENT`.
            machine: The class of the machine, as 1 to 20 properties.
            detail: A comment of up to 1,000 characters.
        """
        from polyshare.verify.attestations import as_recorded, statement

        document = ref if isinstance(ref, api.AssetDocument) else self.document(ref)
        outcome, detail = as_recorded(outcome, detail)
        body = api.Attest(outcome=outcome, machine=dict(machine), detail=detail)
        body.organisation = organisation or self.profile.organisation
        if sign is not None:
            from polyshare.client.auth.signing import sign as make
            from polyshare.client.auth.signing import signer

            by = signer(body.organisation)
            body.signature = make(Path(sign), statement(document.address, by, outcome, machine, detail))
        return self._govern(document.id, "attest", api.Attestation, body)

    def conform(self, translation: str, statement: api.Statement) -> api.Conformance:
        """Attest a translation with measured figures. Raises Invalid if the statement is about other files.

        Args:
            translation: A reference to the translation.
            statement: The `statement` that `polyshare conform --json` prints.
        """
        path = segment(translation) + "/conformance"
        return self._endpoint.call("POST", "translate", path, api.Conformance, statement)

    def erase(self, ref: str, *, confirm: str) -> api.Governed:
        """Delete the files, metadata and salts of an asset and its translations. Raises Conflict if it is unfinished.

        Args:
            confirm: The asset's UUID, because an erasure can't be undone.
        """
        return self._govern(ref, "erase", api.Governed, api.Erase(confirm=confirm))

    def prune(
        self,
        name: str,
        *,
        keep: int | None = None,
        older_than: float | None = None,
        confirm: Sequence[str] | None = None,
        work: bool = False,
    ) -> api.Pruned:
        """Show which old versions of a name can be erased. With `confirm`, erase them and their translations.

        Versions with an alias, sources of other assets, and the newest usable version always stay.

        Args:
            name: `org/name`, or a name in your profile's organisation.
            keep: The number of newest usable versions to keep.
            older_than: Erase only versions that are older than this many seconds.
            confirm: The UUIDs of the `versions` of an earlier answer. Those that are needed by now are kept.
            work: Delete only the versions' work files, such as spare checkpoints. The models and their proofs stay.
        """
        if "/" not in name and self.profile.organisation:
            name = f"{self.profile.organisation}/{name}"

        def send(ids: list[str] | None) -> api.Pruned:
            body = api.Prune(keep=keep, older_than=older_than, confirm=ids, work=work)
            return self._govern(name, "prune", api.Pruned, body)

        if not confirm:
            return send(None)
        answers = [send(list(confirm[at : at + api.MAX_PRUNED])) for at in range(0, len(confirm), api.MAX_PRUNED)]
        versions = [one for answer in answers for one in answer.versions]
        return api.Pruned(erased=True, versions=versions, kept=answers[-1].kept, bytes=sum(a.bytes for a in answers))

    def usage(self, *, organisation: str | None = None) -> api.Usage:
        """The stored bytes and the quota of the organisations in which you can publish, with the bytes of each name.

        Args:
            organisation: Only this organisation.
        """
        return self._endpoint.call("GET", "catalogue", "/usage", api.Usage, query={"organisation": organisation})

    def audit(
        self, *, organisation: str | None = None, asset: str | None = None, cursor: str | None = None
    ) -> api.AuditLog:
        """One page of the audit log, newest first.

        Args:
            asset: Only the entries about this asset.
        """
        query = {"organisation": organisation, "asset": asset, "cursor": cursor}
        return self._endpoint.call("GET", "govern", "/audit", api.AuditLog, query=query)

    def _govern(self, ref: str, action: str, kind: type[_T], body: object) -> _T:
        return self._endpoint.call("POST", "govern", f"{segment(ref)}/{action}", kind, body)

    # == Credentials ==
    # Tokens, keys and links are secrets: anyone who has one can use it.

    def inbox_credentials(self, organisation: str | None = None) -> api.InboxCredentials:
        """Get an S3 key to upload datasets to the organisation's inbox."""
        body = api.AskInboxCredentials(organisation=organisation or self.profile.organisation)
        return self._endpoint.call("POST", "register_dataset", "/inbox", api.InboxCredentials, body)

    def web_link(self) -> str:
        """A link that opens the registry's page once, signed in as this client, within two minutes."""
        code = self._endpoint.call("POST", "page", "/sign-in", api.SignInCode).code
        page = function_url(self.profile.url, "page").rstrip("/")
        # Browsers send the cookies of 127.0.0.1 to every port there, also to servers of other users.
        page = page.replace("//127.0.0.1:", f"//{secrets.token_hex(8)}.localhost:")
        return f"{page}/sign-in?{urlencode({'code': code})}"

    def issuer(self) -> api.Issuer | None:
        """The registry's OpenID Connect issuer, if it has one."""
        return self._endpoint.call("GET", "page", "/invitation", api.Invitation).issuer

    def invitation(self, url: str | None = None) -> str:
        """A link for `polyshare join` that gives somebody this client's token, once and within a week.

        Args:
            url: The registry's address for the invited person. Default: the address that this client uses.
        """
        body = api.AskSignInCode(invitation=True)
        code = self._endpoint.call("POST", "page", "/sign-in", api.SignInCode, body).code
        pinned = self._endpoint.call("GET", "page", "/invitation", api.Invitation)
        return f"{function_url(url or self.profile.url, 'page').rstrip('/')}/#{code}.{pinned.digest}"

    def create_token(
        self,
        name: str,
        *,
        role: str = "publisher",
        organisation: str | None = None,
        seconds: float = 90 * 86_400,
        inbox: str | None = None,
    ) -> api.MachineToken:
        """Create a token for a machine, such as a CI job. Only this answer contains the secret.

        Raises Conflict if the name is in use, and Forbidden if you lack the role or use a machine's token yourself.

        Args:
            name: The token's name in its organisation.
            role: `reader`, `publisher` or `admin`.
            seconds: Its lifetime, up to 366 days.
            inbox: A folder of the inbox, such as `meters/hall-7`. The token then only gets a key to upload there.
        """
        body = {"name": name, "role": role, "organisation": organisation, "seconds": seconds}
        if inbox is not None:  # released registries don't know the field
            body["inbox"] = inbox
        return self._endpoint.call("POST", "govern", "/tokens", api.MachineToken, body)

    def tokens(self, organisation: str | None = None) -> api.MachineTokens:
        """The valid tokens of an organisation: all for its admins, for others their own."""
        query = {"organisation": organisation}
        return self._endpoint.call("GET", "govern", "/tokens", api.MachineTokens, query=query)

    def revoke_token(self, name: str, organisation: str | None = None) -> api.MachineTokens:
        """Revoke a token at once, and return the others. Raises NotFound unless `tokens` lists it.

        Args:
            name: The token's name.
        """
        query = {"organisation": organisation}
        return self._endpoint.call("POST", "govern", f"/tokens{segment(name)}/revoke", api.MachineTokens, query=query)

    # == Subscriptions ==
    # A webhook gets a signed CloudEvent when an asset that you can read changes.

    def add_webhook(
        self,
        url: str,
        on: str | Sequence[str] | None = None,
        *,
        only: str | None = None,
        organisation: str | None = None,
    ) -> api.Webhook:
        """Subscribe to events. The answer contains the secret of the signatures.

        The webhook ends with your access, at its `expires`. The same call again enables, renews and returns the same
        webhook. Raises Forbidden if the registry's operator doesn't permit the destination.

        Args:
            url: The receiver.
            on: Some of `dataset`, `imported`, `trained`, `translated`, `evaluated`, `failed`, `alias` and `revoked`.
                Default: all.
            only: `org` or `org/name`: only these assets, and their translations and evaluations.
        """
        names = on.replace(",", " ").split() if isinstance(on, str) else on
        body = {"url": url, "on": names, "only": only, "organisation": organisation or self.profile.organisation}
        return self._endpoint.call("POST", "webhooks", "/", api.Webhook, body)

    def webhooks(self) -> api.Webhooks:
        """Your webhooks with their failures. Admins get all of their organisations."""
        return self._endpoint.call("GET", "webhooks", "/", api.Webhooks)

    def test_webhook(self, webhook: str) -> api.WebhookTest:
        """Send a test event now. If it arrives, pending events follow. Raises NotFound.

        Args:
            webhook: Its id.
        """
        return self._endpoint.call("POST", "webhooks", f"{segment(webhook)}/test", api.WebhookTest)

    def remove_webhook(self, webhook: str) -> api.Webhooks:
        """Delete a webhook with its pending events, and return the others. Raises NotFound.

        Args:
            webhook: Its id.
        """
        return self._endpoint.call("POST", "webhooks", f"{segment(webhook)}/remove", api.Webhooks)
