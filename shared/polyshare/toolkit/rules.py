"""Exports the rules by which a model reads its inputs, for the code that writes or shows a certificate."""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.toolkit.data import preprocessing
    from polyshare.toolkit.data.bounds import limits_of_days, usual_limits
    from polyshare.toolkit.data.decisions import TIME_UNITS, Decisions
    from polyshare.toolkit.data.image_plan import ImagePlan, takes_images
    from polyshare.toolkit.data.names import key
    from polyshare.toolkit.data.options import PARAMETERS, Options
    from polyshare.toolkit.data.preprocessing import is_prepared
    from polyshare.toolkit.data.rules import Rules
    from polyshare.toolkit.programs.signature import HINTS, ConvertedModel
else:
    __getattr__, __dir__ = import_on_use(__file__)
