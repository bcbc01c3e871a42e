"""The settings of one comparison of a translation with its original model."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Self

from polyshare.toolkit.programs.signature import Signature


@dataclass(kw_only=True)
class GateTask(Signature):
    """A model's signature, with the settings that decide which rows it gets."""

    rules: Mapping[
        str, Any
    ]  # the whole signature.json, which has the rules for reading data (polyshare.toolkit.data.rules)
    rows: int | None = None  # how many to generate
    row_size: int = 0  # the numbers in a row's inputs and outputs, if they are so many that batches are small
    example: bool = False  # whether the user chose the data, which must then be readable
    charset: str | None = None  # of the data, if the request states it
    reduced: str | None = None  # float16 or int8
    calibrated: bool | None = None  # whether some registered rows calibrate the reduction
    certified: bool = False  # whether the translation has a certificate already, so that no loss is measured
    boxes: Any = None  # of a detector, as certificate.Boxes
    messages: list[str] = field(default_factory=list)  # collects the data loader's errors, which can quote the data

    @property
    def reading(self) -> dict[str, str]:
        """The parameters for parsing the data that the translation request states: at most the charset."""
        return {"charset": self.charset} if self.charset else {}

    @classmethod
    def of(cls, document: Mapping[str, Any]) -> Self:
        return super().of({**document, "rules": document})
