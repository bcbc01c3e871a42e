"""Runs a model that has a preprocessor on texts, images or sounds."""

from __future__ import annotations

import itertools
import threading
import time
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import Any

import numpy as np

from polyshare.toolkit.data import layout
from polyshare.toolkit.data.ahead import map_ahead, usable_cores
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.report import ReadingReport, Refused
from polyshare.toolkit.data.rules import ProcessingRules, Rules
from polyshare.toolkit.inference.answers import AnswerBatch
from polyshare.toolkit.inference.files import Given, require
from polyshare.toolkit.inference.pretrained import decoding, media, synthetic
from polyshare.toolkit.inference.pretrained.batches import alike, stacked
from polyshare.toolkit.inference.pretrained.preprocessing import NoPreprocessor, Preprocessor, Row
from polyshare.toolkit.inference.session import RunFailed, RuntimeSession
from polyshare.toolkit.inference.tensors import Tensor

_TEXTS, _FILES = 4096, 32  # read at once
_FIRST = 64  # the first batch is small, because `run` profiles it: a profile has an entry for each node and run
_PACKAGES = {
    "text": ("transformers",),
    "image": ("transformers", "PIL"),
    "sound": ("transformers", "soundfile", "soxr"),
}
_WARM_UP_TOKENS = 8


class Pretrained:
    """A session with its preprocessor. All methods raise Refused."""

    def __init__(self, session: RuntimeSession, rules: Rules, processing: ProcessingRules) -> None:
        self._session, self._rules = session, rules
        self.preprocessor = Preprocessor(session.path.parent, processing)
        self.takes: Sequence[str] = processing["takes"]
        self._inputs: list[dict[str, Any]] = [one._asdict() for one in session.inputs]
        self._lock = threading.Lock()  # a tokenizer stores the options of a call, so it is not thread-safe

    @property
    def outputs(self) -> tuple[Tensor, ...]:
        """The decoded outputs, and the model's raw outputs, unless these are for each token and can be decoded."""
        decoded = tuple(Tensor(name, dtype, (None,)) for name, dtype in decoding.outputs(self.preprocessor).items())
        return decoded if decoded and self._is_by_token else decoded + self._session.outputs

    def are_tensors(self, given: Sequence[Given]) -> bool:
        """Whether the user passes the model's tensors, and not samples."""
        if not given or any(one.input for one in given):
            return True
        names = [f'"{one.name}"'.encode() for one in self._session.inputs]

        def has_tensors(file: Source) -> bool:
            return file.suffix in layout.ARRAYS or (
                file.suffix == ".json" and any(n in file.read()[:100] for n in names)
            )

        files = [file for one in given for file in one.files]
        return bool(files) and all(map(has_tensors, files))

    def answer(
        self, samples: Iterable[media.MediaSample], report: ReadingReport, *, by_token: bool = False
    ) -> Iterator[AnswerBatch]:
        """Answer the samples. `by_token` keeps the outputs for each token too."""
        self._check_packages()
        size = _TEXTS if self.takes == ["text"] else _FILES
        sizes = itertools.chain([min(size, _FIRST)], itertools.repeat(size))
        for _, of_table in itertools.groupby(samples, key=lambda one: id(one.table)):
            while some := list(itertools.islice(of_table, next(sizes))):
                yield self._batch(some, by_token=by_token)
        if self.preprocessor.about["task"] == "next-token":
            report.notice(
                "the translation is the model's forward pass: it scores the next token, and generates no text"
            )

    def made_up(self) -> dict[str, np.ndarray]:
        """The inputs for one generated sample."""
        self._check_packages()
        try:
            with self._lock:
                row = synthetic.row(self.preprocessor, _WARM_UP_TOKENS, np.random.default_rng(0))
            return stacked([self.preprocessor.complete(row, self._inputs)])
        except NoPreprocessor as error:
            raise Refused(str(error)) from error

    @property
    def _is_by_token(self) -> bool:
        return self.preprocessor.about["task"] not in ("classification", "multi-label")

    def _check_packages(self) -> None:
        require(package for kind in self.takes for package in _PACKAGES[kind])

    def _batch(self, samples: Sequence[media.MediaSample], *, by_token: bool) -> AnswerBatch:
        row_of = partial(media.row_of, model=self.preprocessor, inputs=self._inputs)
        with self._lock:
            rows = list(map_ahead(row_of, samples, usable_cores()) if self.takes == ["image"] else map(row_of, samples))
        names = self._output_names(samples[0].kind)
        results: dict[int, Row] = {}
        seconds = 0.0
        for group in self._groups(rows):
            begun = time.perf_counter()
            try:
                found = self._session.run(names, stacked([rows[at] for at in group]))
            except RunFailed as error:
                raise RunFailed(f"{samples[group[0]].name}: {error}") from error
            seconds += time.perf_counter() - begun
            for at, arrays in zip(group, zip(*found, strict=True), strict=True):
                outputs = dict(zip(names, arrays, strict=True))
                results[at] = self._result(samples[at], rows[at], outputs, by_token=by_token)
        outputs = stacked([results[at] for at in range(len(samples))])
        texts = [" | ".join(one.texts).strip() or one.name for one in samples]
        if (table := samples[0].table) is None:
            return AnswerBatch(outputs, seconds, texts=texts, files=[one.file for one in samples])
        table = table.rows(samples[0].row, samples[-1].row + 1)
        return AnswerBatch(
            outputs, seconds, file=table.file if samples[0].has_siblings else "", table=table, texts=texts
        )

    def _output_names(self, kind: str) -> list[str]:
        """The outputs for samples of this kind. Outputs named after another kind only answer a generated input."""
        others = tuple(set(self.takes) - {kind})
        return [one.name for one in self._session.outputs if not one.name.startswith(others)]

    def _groups(self, rows: list[Row]) -> Iterable[list[int]]:
        """The positions of the rows in each run."""
        if self._rules.get("reduced") == "int8":  # rows share their scale, so each would change the others' answers
            return [[at] for at in range(len(rows))]
        return alike(rows)

    def _result(self, sample: media.MediaSample, inputs: Row, outputs: Row, *, by_token: bool) -> Row:
        """The decoded answer to a sample, and its raw outputs."""
        if any(np.isnan(array).any() for array in outputs.values()):
            raise RunFailed(f"the model answers {sample.name} with NaN")
        with self._lock:
            result = decoding.decoded(self.preprocessor, self._rules["classes"], sample, inputs, outputs)
        if by_token or not (result and self._is_by_token):
            result |= outputs
        return {name: np.asarray(value) for name, value in result.items()}
