"""Checks the parameters of an evaluation as its job will."""

from polyshare.toolkit.inference.evaluation.failure import Failure
from polyshare.toolkit.inference.evaluation.request import check_parameters, items_of, reading_of

__all__ = ["Failure", "check_parameters", "items_of", "reading_of"]
