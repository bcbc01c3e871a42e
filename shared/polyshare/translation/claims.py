"""Decides what a certificate claims about a translation's inputs and answers, and what each prediction warns of."""

from __future__ import annotations

from dataclasses import dataclass

import msgspec

from polyshare.domain.selection import few
from polyshare.toolkit.programs.signature import Conversion
from polyshare.toolkit.rules import tie
from polyshare.translation.answers import Checked
from polyshare.translation.certificate import Answers, Preprocessing, Series
from polyshare.translation.model_search import NativeModel
from polyshare.translation.observed import Target
from polyshare.translation.options import ConversionOptions

_NOT_CHECKED = "preprocessing was not checked, because "
_UNSEEN = _NOT_CHECKED + "this model was not seen in the training"
_UNOBSERVED = {
    None: Preprocessing("unknown", _NOT_CHECKED + "the model was imported"),
    "program": Preprocessing("unknown", _NOT_CHECKED + "the training was not observed"),
    "observed program": Preprocessing("unknown", _UNSEEN),
    "trainer": Preprocessing("raw", "the built-in trainer got its inputs from the reader that predictions use"),
}
_LIKE_EXAMPLES = "it takes inputs like those of the examples, which were not compared with the training's"
_BATCHWISE = (
    "the model mixes the rows of a batch, so its answers depend on the rest of the input. Let it take a batch of "
    "windows along its first axis, as with PyTorch's batch_first=True, and train again"
)
_MAX_LISTED = 300  # characters


@dataclass(frozen=True, slots=True)
class Evidence:
    native: NativeModel
    converted: Conversion
    options: ConversionOptions
    checked: Checked | None = None
    is_batchwise: bool = False  # whether the answer to a row depends on the other rows of its batch

    def preprocessing(self) -> Preprocessing:
        """Its warnings are all that a prediction shows, so they include those about the answers."""
        found = self._inputs()
        if self.checked is None or self.checked.problem:
            warnings = [*found.warnings, *self._transposed(), *self._step_on_target(), *self._left_out()]
            if self.checked and not self.options.reduced:
                warnings.insert(0, self.checked.problem)
        else:  # a few labels can agree although a threshold or another model is missing
            warnings = [] if self.checked.is_whole_answer else self._left_out()
            if found.takes == "unknown":
                found = msgspec.structs.replace(found, reason=_LIKE_EXAMPLES)
        if found.tied:  # examples rarely change these columns either
            warnings.append(tie(found.tied))
        if self.is_batchwise and (self.native.signature.window or self.native.signature.steps):
            warnings.append(_BATCHWISE)
        return msgspec.structs.replace(found, warnings=warnings)

    def answers(self) -> Answers:
        checked = self.checked
        if checked and checked.problem:
            return Answers("own", f"the model's own outputs; {checked.problem}")
        if checked:
            noun = "example" if checked.examples == 1 else "examples"
            return Answers("checked", f"checked on {checked.examples} {noun} ({checked.compared})", checked.examples)
        if self._is_in_units_of_target():
            return Answers("target", "in the target's units; not checked on examples")
        return Answers("own", "the model's own outputs; not checked on examples")

    def notes(self) -> list[str]:
        """The lines that are shown once, with the translation. The warnings come first."""
        found = self.preprocessing()
        lines = [f"warning: {text}" for text in found.warnings]
        lines += [*self.native.signature.warnings, found.reason, *self._remarks()]
        return lines

    def likely_causes(self) -> list[str]:
        """Of answers that differ from the expected ones."""
        found = self.preprocessing()
        preparation = [found.reason] if found.takes == "prepared" else []
        return [*preparation, *found.warnings, *self._remarks(), *self.native.signature.warnings]

    def _remarks(self) -> list[str]:
        remarks = [self._series(), self.native.choice]
        if self.native.signature.answer_scale:
            remarks.append("the translation undoes the scaler of the targets")
        return list(filter(None, remarks))

    def _inputs(self) -> Preprocessing:
        trained_by, observed = self.options.trained_by, self.native.observed
        if observed and (trained_by == "observed program" or observed.preprocessing.takes == "prepared"):
            return observed.preprocessing  # anybody can import the claim `raw`
        if trained_by == "observed program" and not self.native.signature.describes_inputs:
            return Preprocessing("unknown", _UNSEEN, warnings=[_UNSEEN])
        return _UNOBSERVED["program" if trained_by == "trainer" and self.options.signature else trained_by]

    def _series(self) -> str:
        if self.native.signature.window is None:
            return ""
        series = self.native.signature.series or Series()
        names = " and ".join(map(repr, filter(None, (series.time, series.day, series.clock))))
        time = f"the time is in {names}" if names else "the order of the rows is not checked by a time"
        group = f"each value of {series.group!r}" if series.group else "each file"
        return f"{time}, and {group} has its own series"[:_MAX_LISTED]

    def _transposed(self) -> list[str]:
        """Only a warning, because some programs reshape a window where they meant to transpose it."""
        window = self.native.signature.window
        if window is None or self._inputs().takes == "raw":
            return []
        sizes = [window.rows, len(self.native.signature.column_names)]
        other_shape = sizes if window.by_column else sizes[::-1]
        if self.converted.inputs[0]["shape"][1:] != other_shape or sizes[1] in (1, window.rows):
            return []
        return [f'the model takes {other_shape}, so its "window" probably needs the other value of "by_column"']

    def _target(self) -> Target | None:
        return self.native.observed.target if self.native.observed else None

    def _is_in_units_of_target(self) -> bool:
        if self.options.trained_by == "trainer":
            return not self.options.signature and self.native.signature.target is not None
        target = self._target()
        return self.options.trained_by == "observed program" and target is not None and target.form == "column"

    def _step_on_target(self) -> list[str]:
        match self._target():
            case Target("codes", column):
                target = f"the target {column[:100]!r}" if column else "its target"
                return [
                    f"the answers are the program's own codes for {target}: name them in "
                    '"labels", or for a network in "classes", and translate with --signature'
                ]
            case Target("computed", column):
                origin = f"is computed from {column[:100]!r}" if column else "is no registered column"
                return [f"the target of the training {origin}, so the answers may be in the program's own units"]
            case Target("unseen"):
                return ["the targets of the training were not seen, so the answers may be in the program's own units"]
        return []

    def _left_out(self) -> list[str]:
        native, converted = self.native, self.converted
        transformers = {*native.unused, *converted.unused}
        if native.observed:
            transformers = {name for name in transformers if name.partition("[")[0] not in native.observed.used}
            transformers.update(native.observed.unused)
        other_models = [] if native.is_key_stated else converted.other_models
        sentences = {
            "the translation leaves out the fitted preprocessing in {}. If the model needs it, state it in "
            '"steps" or "labels", and translate with --signature': sorted(transformers),
            "the answers come from one of several models, and the translation leaves out {}. Combine them in one "
            'model, or choose one with --file or the description\'s "key"': [*other_models, *native.rivals],
            "the translation leaves out {}. If the answers depend on that, make it a part of the model": [
                *converted.other_items,
                *native.thresholds,
            ],
        }
        return [sentence.format(few(names, 8)[:_MAX_LISTED]) for sentence, names in sentences.items() if names]
