"""`polyshare.load` and `Model`: a verified ONNX model that predicts in this process."""

from __future__ import annotations

import json
import os
import warnings
from collections.abc import Mapping
from contextlib import closing
from functools import cached_property
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, Any

from polyshare.client.calls.cache import Cache
from polyshare.client.calls.connection import Connection
from polyshare.client.calls.plain_values import parameter_texts
from polyshare.client.fetching.copies import CopiedRegistry, Copy, Policy, has_proofs, required, verified
from polyshare.client.files.notebook import default_progress
from polyshare.client.profile import Profile, profile_path, read_profile
from polyshare.client.serving.runtime import RuntimeOptions, TemporaryFolder, VerifiedFiles
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.errors import Invalid, Undecided
from polyshare.toolkit.reports import Refused, respelled
from polyshare.verify.checks import minute
from polyshare.verify.ledger import pinned_trust_root

if TYPE_CHECKING:
    from polyshare.toolkit.inference import Answers, Predictor


class Model:
    """A verified ONNX translation, ready to predict. `polyshare.load` makes it. Several threads can share it.

    `version` names it, such as `acme/late@4`. `contract` and `translation` are the addresses of the model and of its
    translation on the ledger. `columns` maps the columns that it takes to their kinds, and `classes` lists its labels.

    A model can be passed to worker processes on the same machine, while the process that loaded it runs. Each worker
    verifies and opens the files once.
    """

    def __init__(self, copy: Copy, hardware: RuntimeOptions, download: TemporaryFolder | None = None) -> None:
        self._files, self._hardware = VerifiedFiles.of(copy), hardware
        self._download = download  # is deleted with the model
        self.predictor = self._files.open(hardware)
        self.version, self.contract, self.translation = copy.version, copy.contract, copy.document.address
        self.columns, self.classes = self.predictor.columns, self.predictor.classes

    def __getstate__(self) -> dict[str, Any]:
        """The state to pickle. It leaves out the weights, so that each task of a process pool can carry it cheaply."""
        if self._download is not None:
            self._download.keep_until_exit()
        state = vars(self) | {"_download": None}
        state.pop("predictor", None)
        return state

    @cached_property
    def predictor(self) -> Predictor:
        """An unpickled model opens it on the first use: an error while a worker unpickles a task would hang a pool."""
        return self._files.open_in_worker(self._hardware)

    def __repr__(self) -> str:
        return f"<polyshare.Model {self.version}>"

    def predict(self, data: Any, **parameters: object) -> Answers:
        """The answers to raw inputs. Notices about the inputs, such as a missing value, are also warnings.

        The result has `outputs` (arrays by name), `records()` (a dict for each row), `to_pandas()` and `notices`.
        Keyword arguments say how to read the data, such as `dates="dmy"`.

        Raises Invalid, which names the row and the column, if an input does not fit.

        Args:
            data: A frame, a dict, a list of dicts, an array, or the `Path` of a file. Pretrained models take texts,
                images or sounds. A list can contain the paths of images or sounds.
        """
        try:
            answers = self.predictor.predict(data, parameter_texts(parameters), paths=True)
        except Refused as error:
            raise Invalid(respelled(str(error), _as_keyword)) from None  # the cause would advise --param
        answers.notices[:] = [respelled(notice, _as_keyword) for notice in answers.notices]
        for notice in answers.notices:
            warnings.warn(notice, stacklevel=2)
        return answers

    def try_once(self) -> None:
        """Predict one made-up input. Raises Invalid if the model can't."""
        try:
            self.predictor.warm_up()
        except Refused as error:
            raise Invalid(f"{self.version} loads, but does not answer: {error}") from error


def load(
    model: str | PathLike[str],
    *,
    provider: str = "cpu",
    options: Mapping[str, str] | None = None,
    allow_cpu: bool = False,
    threads: int | None = None,
    max_age: float | None = None,
    allow_revoked: bool = False,
) -> Model:
    """Like `Client.load`, with the saved profile and the cache. A fetched folder needs only a pinned ledger.

    ```python
    model = polyshare.load("acme/late@production")
    model.predict([{"town": "Graz", "weight": 3.5}]).records()
    ```
    """
    policy, hardware = Policy(max_age, allow_revoked), RuntimeOptions(provider, options or {}, allow_cpu, threads)
    if is_folder(model):
        ledger = read_profile(profile_path(os.environ)).get("ledger") or {}
        return from_folder(Path(model), pinned_trust_root(ledger), policy, hardware)
    connection = Connection(Profile.read(), Cache.of_user())
    with closing(connection.endpoint.connections):
        return load_from(connection, model, policy, hardware)


def load_from(connection: Connection, model: str | PathLike[str], policy: Policy, hardware: RuntimeOptions) -> Model:
    """Fetch a model's translation, or take a fetched folder; verify it, and load it."""
    if is_folder(model):
        return from_folder(Path(model), connection.profile.trust_root(), policy, hardware)
    registry = CopiedRegistry(connection, policy, onnx=True, progress=default_progress())
    registry.trust_root()  # without a pinned ledger, fail before the download
    document = registry.check(str(model))
    download = TemporaryFolder()
    return Model(registry.download(document, lambda _: download.folder), hardware, download)


def is_folder(model: str | PathLike[str]) -> bool:
    """Whether an argument means a fetched folder or a delivery. Otherwise it is a reference."""
    return not isinstance(model, str) or has_proofs(Path(model)) or model.startswith((".", "/"))


def from_folder(folder: Path, trust_root: TrustRoot | None, policy: Policy, hardware: RuntimeOptions) -> Model:
    """Verify a fetched translation without a network, and load it.

    Raises CopyRevoked, Mismatch, Undecided or Invalid.
    """
    copy = verified(folder, required(trust_root), policy)
    if policy.is_too_old(copy.proven_at):
        raise Undecided(f"the proof in {folder} is from {minute(copy.proven_at)}, which is too old: fetch it again")
    return Model(copy, hardware)


def _as_keyword(name: str, value: str) -> str:
    if value in ("true", "false"):
        return f"{name}={value.capitalize()}"
    return f"{name}={json.dumps(value, ensure_ascii=False)}"
