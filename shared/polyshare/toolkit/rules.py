"""The rules by which a model reads its inputs, for the code that writes or shows a certificate. It needs no numpy."""

from polyshare.toolkit.data import preprocessing
from polyshare.toolkit.data.decisions import TIME_UNITS, Decisions
from polyshare.toolkit.data.image_plan import takes_images
from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.options import PARAMETERS
from polyshare.toolkit.data.preprocessing import is_prepared
from polyshare.toolkit.data.rules import Rules

__all__ = ["PARAMETERS", "TIME_UNITS", "Decisions", "Rules", "is_prepared", "key", "preprocessing", "takes_images"]
