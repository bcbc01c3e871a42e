"""Decides what a certificate claims about a translation's inputs and answers.

It states whether the translation takes raw data, and whether its outputs are the program's final answers. The *live
model* is the model object in the training program, whose answers were recorded during the training.
"""

from __future__ import annotations

from dataclasses import dataclass

import msgspec

from polyshare.runner.translation.answers import CheckedExamples, Live
from polyshare.runner.translation.certificate import Answers, Preprocessing, Series
from polyshare.runner.translation.missing_steps import MissingSteps
from polyshare.runner.translation.model_search import NativeModel
from polyshare.runner.translation.options import ConversionOptions
from polyshare.toolkit.rules import ConvertedModel

_NOT_CHECKED = "preprocessing was not checked, because "
_UNOBSERVED = {
    None: Preprocessing("unknown", _NOT_CHECKED + "the model was imported"),
    "program": Preprocessing("unknown", _NOT_CHECKED + "the training was not observed"),
    "observed program": Preprocessing("unknown", _NOT_CHECKED + "this model was not seen in the training"),
    "trainer": Preprocessing("raw", "the built-in trainer got its inputs from the reader that predictions use"),
}
_LIKE_EXAMPLES = "it takes inputs like those of the examples, which were not compared with the training's"
_MAX_LISTED = 300  # characters


@dataclass(frozen=True, slots=True)
class Evidence:
    native: NativeModel
    converted: ConvertedModel
    options: ConversionOptions
    checked: CheckedExamples | None = None
    live: Live | None = None
    is_batchwise: bool = False  # whether the answer to a row depends on the other rows of its batch

    def preprocessing(self) -> Preprocessing:
        found = self._inputs()
        if found.takes == "unknown" and self.checked and not self.checked.problem:
            return msgspec.structs.replace(found, reason=_LIKE_EXAMPLES, ambiguous=False, warnings=[])
        return found

    def answers(self) -> Answers:
        found = self._basis()
        if failure := self._live_failure():
            return msgspec.structs.replace(found, reason=f"{found.reason}; {failure}", live_failed=True)
        if rounding := self.live and self.live.rounding:
            allowed = (
                f"the live model's {rounding.dtype} moves its answers by up to {rounding.most:g}, which is allowed for"
            )
            return msgspec.structs.replace(found, reason=f"{found.reason}; {allowed}", rounding=rounding)
        return found

    def _live_failure(self) -> str:
        if self.live and not self.live.rows:
            return "the live model's answers could not be compared"
        if self.native.observed and self.native.observed.live_error:
            return f"asking the live model failed with {self.native.observed.live_error}"
        return ""

    def _basis(self) -> Answers:
        checked = self.checked
        live = self.live.rows if self.live and not self.live.differing else 0
        if checked and checked.problem:
            return Answers("own", f"the model's own outputs; {checked.problem}")
        if checked:
            noun = "example" if checked.examples == 1 else "examples"
            reason = f"checked on {checked.examples} {noun} ({checked.compared})"
            return Answers("checked", reason, checked.examples, live)
        if self.options.own_outputs:
            return Answers("own", "the model's own outputs, as requested; not the program's answers", requested=True)
        if self._is_in_units_of_target():
            return Answers("target", "in the target's units; not checked on examples", live=live)
        if self.native.signature.alarm:
            return Answers("own", "the described error and alarm; not checked on examples", live=live)
        if self.native.boxes or self.native.signature.mask:
            found = "boxes" if self.native.boxes else "a mask"
            return Answers("own", f"{found} in the image's pixels; not checked on examples", live=live)
        return Answers("own", "the model's own outputs; not checked on examples", live=live)

    def missing_steps(self) -> list[str]:
        if self.options.own_outputs:
            return []
        takes = "prepared" if self._inputs().ambiguous else self._inputs().takes
        return MissingSteps(self.native, self.converted, takes, self.is_batchwise, self.live, self.checked).findings()

    def notes(self) -> list[str]:
        """The lines that are shown once, with the translation."""
        return [*self.native.signature.warnings, self.preprocessing().reason, *self._remarks()]

    def likely_causes(self) -> list[str]:
        """Returns the likely reasons why the translation's answers differ from those of the examples."""
        found = self.preprocessing()
        preparation = [found.reason] if found.takes == "prepared" or found.ambiguous else []
        return [*preparation, *self.missing_steps(), *self._remarks()]

    def _remarks(self) -> list[str]:
        described = self.native.signature
        remarks = [self._series(), self.native.choice]
        if scale := described.answer_scale:
            remarks.append(f"the translation undoes the {'logarithm' if scale.function else 'scaler'} of the targets")
        if described.threshold:
            remarks.append(f"the label is the second class from a probability of {described.threshold:g}")
        if alarm := described.alarm:
            remarks.append(f"the alarm is 1 if the error ({alarm.error}) is above {alarm.threshold:g}")
        return list(filter(None, remarks))

    def _inputs(self) -> Preprocessing:
        trained_by, observed = self.options.trained_by, self.native.observed
        if stated := self.native.certified and self.native.certified.preprocessing:
            imported = _UNOBSERVED[None]
            is_raw = stated.takes == "raw"
            return msgspec.structs.replace(stated, takes=imported.takes, reason=imported.reason) if is_raw else stated
        if observed and (trained_by == "observed program" or observed.preprocessing.takes == "prepared"):
            return observed.preprocessing  # an imported model could forge the claim "raw"
        return _UNOBSERVED["program" if trained_by == "trainer" and self.options.signature else trained_by]

    def _series(self) -> str:
        if self.native.signature.window is None:
            return ""
        series = self.native.signature.series or Series()
        names = " and ".join(map(repr, filter(None, (series.time, series.day, series.clock))))
        time = f"the time is in {names}" if names else "the order of the rows is not checked by a time"
        group = f"each value of {series.group!r}" if series.group else "each file"
        return f"{time}, and {group} has its own series"[:_MAX_LISTED]

    def _is_in_units_of_target(self) -> bool:
        described = self.native.signature
        if self.options.trained_by == "trainer":
            return not self.options.signature and described.target is not None
        target = self.native.observed.target if self.native.observed else None
        if self.options.trained_by != "observed program" or target is None:
            return False
        return target.form == "column" or (target.form == "codes" and bool(described.labels or described.classes))
