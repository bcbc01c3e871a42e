"""The default trainer of uv:sklearn. estimators.py describes data and parameters."""

from __future__ import annotations

from polyshare.toolkit.programs.trainers.common import data
from polyshare.toolkit.programs.trainers.sklearn import estimators


def main() -> None:
    data.main(estimators.train)
