"""The tests of toolkit/test_box_sets.py that need the runner."""

import msgspec
import pytest

from polyshare.runner.translation import agreement
from polyshare.toolkit.programs.gate.measures import no_differences


@pytest.mark.parametrize(
    ("registered", "resized", "verdict", "reason"),
    [
        ((8, 0, 0), (4, 0, 0), "agrees", ""),
        ((8, 2, 0), (4, 0, 0), "agrees_except", "2 of 14 boxes differ"),
        ((0, 0, 0), (0, 0, 0), "untested", "no object was found"),
        ((8, 0, 0), (0, 0, 0), "untested", "no object was found"),
        ((8, 0, 0), (0, 4, 0), "untested", "equal scores"),
        ((8, 0, 0), (2, 0, 2), "disagrees", "other sizes"),
        ((6, 0, 2), (4, 0, 0), "disagrees", "the boxes differ on 1 of 4 rows"),
    ],
)
def test_verdict(registered, resized, verdict, reason):
    counts = {"test": registered, "resized": resized}
    measures = {name: no_differences() | {"rows": 2, "rows_outside": min(1, one[2])} for name, one in counts.items()}
    output = {"name": "boxes", "role": "values", "method": "forward", "dtype": "float32", "precision": "float32"}
    measured = {
        "answered": {name: {"rows": 2, "both": 2, "native_refused": 0, "onnx_failed": 0} for name in counts},
        "outputs": [output | {"jumps": [], "scale": 0, "by_origin": measures, "cast": None}],
        "boxes": {name: dict(zip(("same", "tied", "other"), one, strict=True)) for name, one in counts.items()},
    } | {name: [] for name in ("native_refusals", "onnx_failures", "ratios")}
    found, reasons = agreement.judge(msgspec.convert(measured, agreement.Measured), agreement.MAX_AFFECTED)
    assert found == verdict
    assert reason in "".join(reasons)
