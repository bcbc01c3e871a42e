"""`load`: a verified model that predicts in this process."""

from __future__ import annotations

import os
import tempfile
import warnings
from collections.abc import Mapping
from contextlib import closing
from dataclasses import dataclass, field
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, Any

from polyshare.client.connection import Connection
from polyshare.client.copies import CopiedRegistry, Copy, Policy, required, verified
from polyshare.client.files.cache import Cache
from polyshare.client.notebook import default_progress
from polyshare.client.profile import Profile, profile_path, read_profile
from polyshare.errors import Invalid, Misconfigured, Undecided
from polyshare.hardware.providers import named
from polyshare.ledger.record import pinned_trust_root
from polyshare.ports import TrustRoot
from polyshare.translation import certificate
from polyshare.verify.document import DOCUMENT
from polyshare.verify.report import minute

if TYPE_CHECKING:
    from polyshare.inference import Answers, Predictor


@dataclass(frozen=True, slots=True)
class RuntimeOptions:
    """Where a model runs, in the terms of `polyshare run`."""

    provider: str = "cpu"
    options: Mapping[str, str] = field(default_factory=dict)
    allow_cpu: bool = False
    threads: int | None = None


class Model:
    """A verified ONNX translation, ready to predict. `polyshare.load` makes it. Several threads can share it.

    `version` names it, such as `acme/late@4`. `contract` and `translation` are the addresses of the model and of its
    translation on the ledger. `columns` maps the columns that it takes to their kinds, and `classes` lists its labels.
    """

    def __init__(self, copy: Copy, hardware: RuntimeOptions) -> None:
        self.predictor = _open(copy.onnx(), copy.version, hardware)
        self.version, self.contract, self.translation = copy.version, copy.contract, copy.document.address
        self.columns, self.classes = self.predictor.columns, self.predictor.classes
        self._download: tempfile.TemporaryDirectory[str] | None = None  # is deleted with the model

    def __repr__(self) -> str:
        return f"<polyshare.Model {self.version}>"

    def predict(self, data: Any, **parameters: str) -> Answers:
        """The answers to raw inputs. Notices about the inputs, such as a missing value, are also warnings.

        The result has `outputs` (arrays by name), `records()` (a dict for each row), `to_pandas()` and `notices`.
        Keyword arguments say how to read the data, such as `dates="dmy"`.

        Raises Invalid, which names the row and the column, if an input does not fit.

        Args:
            data: A frame, a dict, a list of dicts, an array, or the `Path` of a file. Pretrained models take texts,
                images or sounds.
        """
        from polyshare.inference import Refused

        if isinstance(data, str) and self.predictor.takes != "texts":
            data = Path(data)
        try:
            answers = self.predictor.predict(data, parameters)
        except Refused as error:
            raise Invalid(str(error)) from error
        for notice in answers.notices:
            warnings.warn(notice, stacklevel=2)
        return answers

    def try_once(self) -> None:
        """Predict one made-up input. Raises Invalid if the model can't."""
        from polyshare.inference import Refused

        try:
            self.predictor.trial()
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
    download = tempfile.TemporaryDirectory(prefix="polyshare-model-")
    loaded = Model(registry.download(document, lambda _: Path(download.name)), hardware)
    loaded._download = download
    return loaded


def is_folder(model: str | PathLike[str]) -> bool:
    """Whether an argument means a fetched folder. Otherwise it is a reference."""
    return not isinstance(model, str) or Path(model, DOCUMENT).is_file() or model.startswith((".", "/"))


def from_folder(folder: Path, trust_root: TrustRoot | None, policy: Policy, hardware: RuntimeOptions) -> Model:
    """Verify a fetched translation without a network, and load it. Raises Revoked, Mismatch, Undecided or Invalid."""
    copy = verified(folder, required(trust_root), policy)
    if policy.is_too_old(copy.proven_at):
        raise Undecided(f"the proof in {folder} is from {minute(copy.proven_at)}, which is too old: fetch it again")
    return Model(copy, hardware)


def _open(path: Path, version: str, hardware: RuntimeOptions) -> Predictor:
    try:
        from polyshare.inference import Predictor, Refused
    except ModuleNotFoundError as error:
        raise Misconfigured(f"predictions need the package {error.name}: pip install 'polyshare[predict]'") from error

    rules = certificate.decode(path.with_name("certificate.json").read_bytes()).rules()
    try:
        return Predictor(
            path,
            rules,
            provider=named(hardware.provider).execution,
            options=hardware.options,
            allow_cpu=hardware.allow_cpu,
            threads=hardware.threads,
        )
    except Refused as error:
        raise Invalid(f"{version} can't be loaded: {error}") from error
