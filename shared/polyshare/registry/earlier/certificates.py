"""Finds the faults of release 0.9.0 and earlier ones that a translation's certificate shows, for `polyshare check`."""

from __future__ import annotations

import re

from polyshare.runner.sandbox import releases_with
from polyshare.runner.translation import Certificate

_DEPENDS_ON_CASE = re.compile(r"^[mp].|b")  # milli or mega, pico or peta; bits or bytes


def ambiguous_units(certificate: Certificate) -> list[str]:
    """The units that were stored in lower case, and could be two different ones, such as `mW` and `MW`."""
    lower = {feature.unit for feature in certificate.inputs.encoding if feature.unit and not feature.exact_unit}
    return sorted(filter(_DEPENDS_ON_CASE.search, lower))


def labels_refused_rows(certificate: Certificate, gate: str) -> bool:
    """Whether the standalone file gives a refused row a real class. `gate` is the environment that wrote the file."""
    has_file = bool(certificate.standalone and certificate.standalone.file)
    has_integer_labels = any(isinstance(label, int) for label in certificate.classes)
    return has_file and has_integer_labels and "0.9.0" in releases_with(gate)
