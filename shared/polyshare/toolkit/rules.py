"""The rules by which a model reads its inputs, for the code that writes or shows a certificate. It needs no numpy."""

from polyshare.toolkit.data import bounds, preprocessing
from polyshare.toolkit.data.cells.spelling import BY_MARK
from polyshare.toolkit.data.decisions import TIME_UNITS, Decisions
from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.options import PARAMETERS, Options
from polyshare.toolkit.data.preprocessing import is_prepared
from polyshare.toolkit.data.rules import Rules, SeriesRules, WindowRules

__all__ = [
    "BY_MARK",
    "PARAMETERS",
    "TIME_UNITS",
    "Decisions",
    "Options",
    "Rules",
    "SeriesRules",
    "WindowRules",
    "bounds",
    "is_prepared",
    "key",
    "preprocessing",
]
