"""Finds evidence that a translation lacks a step that the user's program applies to its model's outputs.

A translation is the model in the ONNX format. Typical steps are a threshold, the names of classes, or the inverse of a
scaler. The search runs after the conversion, and a finding makes the translation fail. If polyshare merely can't tell
whether there is such a step, that is no finding. docs/reference/checks.md lists what counts as evidence, and what
doesn't.

The *live model* is the model object in the training program, whose answers were recorded during the training.
*Examples* are inputs with their expected answers. A *place* locates a saved item, as model.pkl[threshold] does.
"""

from __future__ import annotations

import json
import math
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property

from polyshare.core.domain.selection import few
from polyshare.runner.translation.answers import CheckedExamples, Live
from polyshare.runner.translation.model_search import NativeModel
from polyshare.runner.translation.observed import ObservedTarget
from polyshare.toolkit.model_files.thresholds import THRESHOLD, USUAL
from polyshare.toolkit.pickled import names_a_step, versions
from polyshare.toolkit.rules import ConvertedModel

OWN_OUTPUTS = "If you want the model's own outputs instead, translate with --own-outputs"
_MAX_LISTED = 300  # characters
_SAME_THRESHOLD = 1e-3  # relative: people round the number that they state
_INTO_THE_MODEL = "make that step a part of the model, and train again (docs/recipes.md)"
_STATE_SCALE = (
    'Translate with a --signature such as {"answer_scale": {"mean": [0], "std": [100]}} or {"answer_scale": '
    f'{{"function": "exp"}}}}. Otherwise, {_INTO_THE_MODEL}'
)


@dataclass(frozen=True)
class MissingSteps:
    """The facts that are searched for evidence. Each finding states the evidence, and then the simplest remedy."""

    native: NativeModel
    converted: ConvertedModel
    # The values that the translation takes: "raw" ones, ones that the program had "prepared", or "unknown" if that
    # was not determined. The caller also passes "prepared" if the training's inputs fit several ways to parse the data.
    takes: str
    is_batchwise: bool  # whether the answer to a row depends on the other rows of its batch
    live: Live | None  # the comparison with the live model
    checked: CheckedExamples | None  # the comparison with the examples

    def findings(self) -> list[str]:
        """Returns a message for each piece of evidence.

        If the translation agrees with the examples, that refutes only the steps that would have changed their answers.
        """
        agreed = CheckedExamples() if self.checked is None or self.checked.problem else self.checked
        if agreed.is_whole_answer:
            return []
        if self._target and self._target.form == "inputs" and not self.native.signature.alarm:
            return [*self._misspelt()] or [self._reconstructions()]
        found = list(self._thresholds(agreed.scores))
        if not agreed.has_numbers:
            found += self._other_models()
            found += self._calls()
            found += self._left_out_transformers()
            found += self._left_out_scales()
            found += self._windows()
        if agreed.labels < 2:
            found += [*self._step_on_target(), *self._misspelt()]
        return found

    @cached_property
    def _target(self) -> ObservedTarget | None:
        return self.native.observed.target if self.native.observed else None

    @property
    def _is_for_tables(self) -> bool:
        """Whether the model is one of scikit-learn or of a boosting library."""
        return self.native.translator.environment in versions.TRANSLATORS

    def _reconstructions(self) -> str:
        saved = [number for _, number in self._saved_thresholds() if number]
        alarm = {"error": "mse", "threshold": saved[0] if saved else 0.25}
        return (
            "the model was fitted to its own inputs, as an autoencoder is, so it answers with reconstructions and not "
            f"with an alarm. State your program's error and threshold in a --signature such as "
            f"{json.dumps({'alarm': alarm})}; docs/reference/descriptions.md lists the errors, such as mae. For "
            'another formula, see "An autoencoder\'s error with its alarm" for PyTorch and for Keras in docs/recipes.md'
        )

    def _step_on_target(self) -> Iterator[str]:
        """Reports that the model was fitted to codes or to a function of the target, so its outputs need decoding."""
        described, target = self.native.signature, self._target
        if target is None:
            return
        column = repr(target.column[:100]) if target.column else "a column"
        is_named = bool((described.labels or described.classes) and self.converted.classes)
        # Only a model for tables answers with labels. A network answers with scores, which need no names.
        has_codes = target.form == "codes" and self._is_for_tables and not is_named
        if has_codes and self.converted.classes:
            yield (
                f"the model was fitted to the program's own codes for {column}. Name them in their order, with a "
                '--signature such as {"labels": ["low", "medium", "high"]}'
            )
        elif has_codes or (target.form == "computed" and target.column):
            yield f"the model was fitted to a function of the target {column}. {_STATE_SCALE}"
        elif target.form == "inverted":
            yield f"the program computes with the model's outputs, to undo a step on its target. {_STATE_SCALE}"

    def _saved_thresholds(self) -> list[tuple[str, float | None]]:
        """Returns the place of each threshold that the program may have saved, with its value if that is known."""
        saved = [*self.native.thresholds]
        may_be_any = len(self.converted.classes) == 2 and self._is_for_tables and not self.native.signature.threshold
        for place in self.converted.other_items:
            number = self.converted.numbers.get(place)
            is_probability = number is not None and 0 < number < 1
            if THRESHOLD.search(_name_in(place)) or (may_be_any and is_probability):
                saved.append((place, number))
        return saved

    def _thresholds(self, scores: list[float]) -> Iterator[str]:
        """Reports the first saved threshold that the translation doesn't apply.

        `scores` are those of the examples that agree. A score between the saved and the applied threshold refutes the
        saved threshold, because that example would have got another label.
        """
        described = self.native.signature
        stated = described.alarm.threshold if described.alarm else described.threshold
        applied = stated or USUAL
        for place, number in self._saved_thresholds():
            if number is None:
                is_settled = stated is not None
            else:
                is_refuted = any(min(number, applied) < score < max(number, applied) for score in scores)
                is_settled = is_refuted or math.isclose(number, applied, rel_tol=_SAME_THRESHOLD)
            if not is_settled:
                yield self._threshold(place, number, applied)
                return

    def _threshold(self, place: str, number: float | None, applied: float) -> str:
        seen = f"the program saved {'a threshold' if number is None else f'the threshold {number:g}'} in {place[:200]}"
        if self.native.signature.alarm:
            return f'{seen}, and the translation applies {applied:g}. Correct the "threshold" of its "alarm"'
        is_probability = number is None or 0 < number < 1
        if len(self.converted.classes) > 2 or self.converted.outputs[0]["name"] == "prediction" or not is_probability:
            return f"{seen}, and the translation applies none. To apply it, {_INTO_THE_MODEL}"
        signature = f'{{"threshold": {0.2 if number is None else number}}}'
        if not (self.converted.classes or self.native.signature.threshold):  # a network
            return (
                f"{seen}, and the translation applies none. If it is one for a probability, translate with a "
                f"--signature such as {signature}. Otherwise, {_INTO_THE_MODEL}"
            )
        return f"{seen}, and the translation applies {applied:g}. Translate with a --signature such as {signature}"

    def _other_models(self) -> Iterator[str]:
        if self.native.alternatives:
            yield (
                f"the program saved several separately trained models: {self.native.file} and "
                f"{_listed(self.native.alternatives)}. Choose one with --file, "
                "or combine them in one model and train again"
            )
        if self.converted.other_models and not self.native.is_key_stated:
            yield (
                f"the file has several models, also {_listed(self.converted.other_models)}. Choose one with a "
                '--signature such as {"key": ["model"]}, or combine them in one model and train again'
            )

    def _calls(self) -> Iterator[str]:
        """Reports that the program passes further arguments to its model, or that the live model answers differently.

        `rounding` is set for a live model in half precision. `rounding.most` is the largest change of its answers that
        this precision explains. It is 0 if rounding explains none of the difference.
        """
        if names := self.native.observed.row_arguments if self.native.observed else []:
            yield (
                f"the program passes {_listed(names)} with a value for each row, which the saved model lacks. Make it "
                "a column of the model, or a weight of its rows, and train again"
            )
        elif self.live and self.live.differing and self.live.rounding and not self.live.rounding.most:
            yield (
                f"the program's live model gives other answers in {self.live.rounding.dtype} than in float32, for "
                f"{self.live.differing} of {self.live.rows} rows and by more than a rounding. Scale its inputs, let "
                "it answer in float32, and train again"
            )
        elif self.live and self.live.differing:
            yield (
                f"the program's live model gives other answers to {self.live.differing} of {self.live.rows} rows, when "
                f"it is called as the program calls it ({self.live.call}). Save a model that gives these answers "
                "without further arguments, fit its steps on float64, and train again"
            )

    def _left_out_transformers(self) -> Iterator[str]:
        """Reports the fitted transformers that the program saved and the translation doesn't apply.

        They are no evidence if the translation takes prepared values, because they then explain that preparation. Nor
        are they if it takes raw values, and the model was fitted to a registered column or to its codes.
        """
        native = self.native
        transformers = {*native.unused, *self.converted.unused}
        if native.observed:
            transformers = {name for name in transformers if name.partition("[")[0] not in native.observed.used}
            transformers.update(native.observed.unused)
        is_accounted = self.takes == "raw" and self._target is not None and self._target.form in ("column", "codes")
        if transformers and self.takes != "prepared" and not is_accounted:
            yield (
                f"the translation leaves out the fitted preprocessing in {_listed(sorted(transformers))}. State it in "
                '"steps" or "labels", and translate with that --signature'
            )

    def _left_out_scales(self) -> Iterator[str]:
        """Reports the saved items that are named like numbers for a computation, unless a scale is described.

        If the model's inputs are preprocessed, the items may belong to that preprocessing. They then count only if the
        target was computed too.
        """
        described = self.native.signature
        has_input_steps = self.takes == "prepared" or bool(described.steps or described.image)
        has_computed_target = self._target is not None and self._target.form == "computed"
        if not described.answer_scale and (has_computed_target or not has_input_steps):
            places = [place for place in self.converted.other_items if place.count("[") < 2]  # no nested items
            if steps := [place for place in places if names_a_step(_name_in(place))]:
                yield f"the translation leaves out {_listed(steps)}. {_STATE_SCALE}"

    def _windows(self) -> Iterator[str]:
        described = self.native.signature
        if self.is_batchwise and (described.window or described.steps):
            yield (
                "the model mixes the rows of a batch, so its answers depend on the rest of the input. Let it take a "
                "batch of windows along its first axis, as with PyTorch's batch_first=True, and train again"
            )
        if described.window is None or self.takes != "unknown":
            return
        sizes = [described.window.rows, len(described.column_names)]
        other_shape = sizes if described.window.by_column else sizes[::-1]
        is_transposed = self.converted.inputs[0]["shape"][1:] == other_shape and sizes[1] not in (1, sizes[0])
        if is_transposed and "by_column" not in described.stated["window"]:  # some programs reshape on purpose
            yield f'the model takes {other_shape}, so its windows may be transposed. State "by_column" in its "window"'

    def _misspelt(self) -> Iterator[str]:
        return (f"in the description, {flaw}. Correct it" for flaw in self.native.signature.mistakes)


def _name_in(place: str) -> str:
    """The last key of a place such as model.pkl[threshold], or the name of an attribute."""
    return place.rpartition("[")[2].lower()


def _listed(names: list[str]) -> str:
    return few(names, 8)[:_MAX_LISTED]
