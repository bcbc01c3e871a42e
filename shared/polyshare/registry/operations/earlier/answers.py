"""For `check`: the faults of earlier releases that may make a stored model's answers wrong."""

from __future__ import annotations

import re
from collections.abc import Iterator

from polyshare.core.domain.job_request import trained_by
from polyshare.core.domain.metadata import DATA_REPORT
from polyshare.core.domain.selection import few
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.files import WORK, file_rows
from polyshare.registry.context import Ports
from polyshare.registry.earlier.row_values import field_of, read_end
from polyshare.registry.operations.uploads.stored_files import stored_paths
from polyshare.registry.operations.usable import AnswerProblem
from polyshare.runner.sandbox import releases_with
from polyshare.runner.translation import Certificate
from polyshare.toolkit.reports import MESSAGES

_GUESSED_CHARSET = re.compile(r"is not UTF-8, and is read as ([\w-]+)")  # a notice of release 0.8.0 and earlier ones
_DEPENDS_ON_CASE = re.compile(r"^[mp].|b")  # milli or mega, pico or peta; bits or bytes
_TRANSLATE = "translate it again"


def known_faults(
    ports: Ports, model: Asset, translation: Asset | None, certificate: Certificate | None
) -> Iterator[AnswerProblem]:
    """The faults of a model, and of the translation that it serves."""
    if guessed := _GUESSED_CHARSET.search(_reader_messages(ports, model)):
        yield AnswerProblem(
            f"its training guessed the character set {guessed[1]}", "train it again with the right charset="
        )
    if translation is None:
        return
    if field_of(translation, "framework") == "XGBoost" and _had_earlier_observer(model):
        yield AnswerProblem(
            "its translation may ignore arguments, such as missing=", "train it again with model add --like"
        )
    if certificate is not None:
        yield from _of_certificate(certificate, translation)
    if not field_of(translation, "standalone"):  # each translation since format 9 has this field
        yield from _of_earlier_translation(ports, model, translation, certificate)


def _of_certificate(certificate: Certificate, translation: Asset) -> Iterator[AnswerProblem]:
    if units := ambiguous_units(certificate):
        yield AnswerProblem(f"it ignores the letter case of the units {few(units)}", "train it again")
    if labels_refused_rows(certificate, str((translation.request or {}).get("gate"))):
        yield AnswerProblem("its standalone file gives a refused row a real class", _TRANSLATE)


def ambiguous_units(certificate: Certificate) -> list[str]:
    """The units that were stored in lower case, and could be two different ones, such as `mW` and `MW`."""
    lower = {feature.unit for feature in certificate.inputs.encoding if feature.unit and not feature.exact_unit}
    return sorted(filter(_DEPENDS_ON_CASE.search, lower))


def labels_refused_rows(certificate: Certificate, gate: str) -> bool:
    """Whether the standalone file gives a refused row a real class. `gate` is the environment that wrote the file."""
    has_file = bool(certificate.standalone and certificate.standalone.file)
    has_integer_labels = any(isinstance(label, int) for label in certificate.classes)
    return has_file and has_integer_labels and "0.9.0" in releases_with(gate)


def _had_earlier_observer(model: Asset) -> bool:
    """Whether a user's program ran before its calls of XGBoost were observed: see CONTRACT_REVISION."""
    request = model.training_request
    if request is None or trained_by(request) == "trainer":
        return False
    revision = request.get("contract", 1)
    return revision < 6 or (revision == 6 and "0.8.0" in releases_with(request["environment"]))


def _reader_messages(ports: Ports, model: Asset) -> str:
    """The messages of the data parser during a training.

    Earlier releases kept them in the model's metadata, and later ones keep them in a work file.
    """
    with ports.catalogue.reading() as connection:
        files = file_rows(connection, model.id, [WORK], [MESSAGES])
    return field_of(model, DATA_REPORT) + "".join(read_end(ports, file).decode(errors="replace") for file in files)


def _of_earlier_translation(
    ports: Ports, model: Asset, translation: Asset, certificate: Certificate | None
) -> Iterator[AnswerProblem]:
    if field_of(translation, "preprocessing") == "prepared":
        yield AnswerProblem("it takes prepared values", "pass prepared=true with each prediction", refused=True)
    if model.training_request and trained_by(model.training_request) == "trainer":
        return
    framework = field_of(translation, "framework")
    if framework == "ONNX" and "certificate.json" in stored_paths(ports, model.id):
        yield AnswerProblem("this copy of a translation takes its columns by position", _TRANSLATE)
    if framework == "scikit-learn" and certificate and _may_refuse_rows(certificate):
        yield AnswerProblem("its translation may answer categories or gaps that the model refuses", _TRANSLATE)


def _may_refuse_rows(certificate: Certificate) -> bool:
    rules = certificate.rules()
    has_encoder = any(rules["categories"].values()) or bool(rules["codes"])
    gaps = certificate.inputs.answered.get("nan")
    refuses_some_gaps = gaps is not None and gaps.native_refused > 0 and not rules["refuses_nan"]
    return has_encoder or refuses_some_gaps
