"""The rules by which a model reads its inputs, for the code that writes or shows a certificate. It needs no numpy."""

from polyshare.data import bounds, preprocessing
from polyshare.data.cells.spelling import BY_MARK
from polyshare.data.decisions import TIME_UNITS, Decisions
from polyshare.data.names import key
from polyshare.data.options import PARAMETERS, Options
from polyshare.data.preprocessing import is_prepared, real_values, tie
from polyshare.data.rules import ObservedColumn, Rules, SeriesRules, WindowRules

__all__ = [
    "BY_MARK",
    "PARAMETERS",
    "TIME_UNITS",
    "Decisions",
    "ObservedColumn",
    "Options",
    "Rules",
    "SeriesRules",
    "WindowRules",
    "bounds",
    "is_prepared",
    "key",
    "preprocessing",
    "real_values",
    "tie",
]
