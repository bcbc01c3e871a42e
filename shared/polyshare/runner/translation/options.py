"""The options of a translation."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from polyshare.core.domain.job_request import TrainedBy
from polyshare.errors import Invalid
from polyshare.runner.translation import agreement
from polyshare.runner.translation.agreement import Tolerance
from polyshare.toolkit.reports import is_charset

REDUCED = ("float16", "int8")  # dtypes that trade accuracy for size
_FLAGS = ("example", "own_outputs", "packages_last")


@dataclass(frozen=True, slots=True)
class ConversionOptions:
    """Checked options. Raises Invalid if one is out of range."""

    opset: int | None = None  # default: the newest that both converter and ONNX Runtime support
    dtype: str | None = None  # of floating-point inputs; default: float64 if supported, else float32
    rows: int | None = None  # random rows; default 1,024
    tolerances: Mapping[str, Tolerance] = field(default_factory=lambda: agreement.TOLERANCES)
    most_affected: float = agreement.MAX_AFFECTED
    example: bool = False  # the user chose the data: the translation fails if they can't be read
    charset: str | None = None  # of the data; default: that of the training for its own dataset, else UTF-8
    file: str | None = None  # the model's file or folder, if there are several
    max_loss: float | None = None  # of a reduced model
    signature: Mapping[str, Any] | None = None  # the model's description in the request
    own_outputs: bool = False  # give the model's own outputs, even if the program applies a further step
    compares_files: bool = False  # the translation only shows whether two models are equal, and is not for predictions
    trained_by: TrainedBy | None = None  # None for an imported model
    packages_last: bool = False  # the job's packages only fill in those that the translator lacks

    def __post_init__(self) -> None:
        if self.opset is not None and not 7 <= self.opset <= 26:
            raise Invalid(f"opset must be 7 to 26, not {self.opset}")
        if self.dtype not in (None, "float32", "float64", *REDUCED):
            raise Invalid(f"dtype {str(self.dtype)[:50]!r} is not float32, float64, float16 or int8")
        if self.max_loss is not None and self.dtype not in REDUCED:
            raise Invalid("a bound of the loss needs --dtype float16 or int8: other translations must agree")
        if self.charset is not None and not is_charset(self.charset):
            raise Invalid(f"charset is a character set, such as cp1252, not {self.charset[:50]!r}")
        if self.rows is not None and not agreement.MIN_ROWS <= self.rows <= 100_000:
            raise Invalid(f"rows must be {agreement.MIN_ROWS} to 100000, not {self.rows}")
        if not 0 <= self.most_affected <= agreement.MAX_AFFECTED:
            raise Invalid(f"most_affected can only be tightened: 0 to {agreement.MAX_AFFECTED}")

    @property
    def reduced(self) -> str | None:
        return self.dtype if self.dtype in REDUCED else None

    @classmethod
    def from_json(cls, document: Mapping[str, Any]) -> ConversionOptions:
        """Read a job document's options; raises Invalid on unknown names and wrong types."""
        kinds = {"opset": int, "dtype": str, "rows": int, "most_affected": (int, float), "tolerances": dict}
        kinds |= {"file": str, "max_loss": (int, float), "signature": dict, "trained_by": str, "charset": str}
        known = {name: value for name, value in document.items() if value is not None}
        flags: dict[str, Any] = {name: known.pop(name, False) is True for name in _FLAGS}
        for name, value in known.items():
            if name not in kinds or isinstance(value, bool) or not isinstance(value, kinds[name]):  # type: ignore[arg-type]
                raise Invalid(f"invalid translation option {name[:50]}={str(value)[:50]}; there are {', '.join(kinds)}")
        if "tolerances" in known:
            known["tolerances"] = agreement.tightened(known["tolerances"])
        return cls(**known, **flags)
