"""For `check`: the models whose predictions are refused, and those of earlier releases whose answers may be wrong."""

from __future__ import annotations

import re
from collections.abc import Iterator

import msgspec

from polyshare.core.domain.assets import alias_reference
from polyshare.core.domain.job_request import trained_by
from polyshare.core.domain.metadata import DATA_REPORT
from polyshare.core.domain.selection import few
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.catalogue.files import WORK, file_rows
from polyshare.registry.catalogue.moves import current_aliases
from polyshare.registry.context import Ports
from polyshare.registry.earlier.certificates import ambiguous_units, labels_refused_rows
from polyshare.registry.operations.evaluations.pins import registrant_of, served_translation
from polyshare.registry.operations.governance.certificates import served_certificate
from polyshare.registry.operations.governance.exposure import model_ids
from polyshare.registry.operations.governance.leaks import field_of, read_end
from polyshare.registry.operations.uploads.stored_files import stored_paths
from polyshare.registry.operations.usable import is_usable, why_other_answers
from polyshare.runner.sandbox import releases_with
from polyshare.runner.translation import Certificate
from polyshare.toolkit.reports import MESSAGES

_GUESSED_CHARSET = re.compile(r"is not UTF-8, and is read as ([\w-]+)")  # a notice of release 0.8.0 and earlier ones
_TRANSLATE = "translate it again"


class AnswerProblem(msgspec.Struct, frozen=True):
    found: str
    remedy: str
    refused: bool = False  # predictions are refused; otherwise they may be wrong


class SuspectModel(msgspec.Struct, frozen=True):
    """A model that needs its owner's attention, with the aliases that point to it."""

    model: str
    owner: str
    aliases: list[str]
    problems: list[AnswerProblem]


def suspects(ports: Ports) -> Iterator[SuspectModel]:
    for model_id in model_ids(ports):
        with ports.catalogue.reading() as connection:
            model = get_asset(connection, model_id)
            aliases = [alias_reference(model, move.alias) for move in current_aliases(connection, [model_id])]
            translation = served_translation(connection, model, ports.clock.now())
            is_recalled = not is_usable(connection, model)
        if is_recalled:  # that is intended, unless it still has an alias
            problems = [AnswerProblem("it or a source is revoked", "move its aliases", refused=True)] if aliases else []
        else:
            problems = list(_problems(ports, model, translation))
        if problems:
            yield SuspectModel(model.reference, model.owner, aliases, problems)


def _problems(ports: Ports, model: Asset, translation: Asset | None) -> Iterator[AnswerProblem]:
    if guessed := _GUESSED_CHARSET.search(_reader_messages(ports, model)):
        yield AnswerProblem(
            f"its training guessed the character set {guessed[1]}", "train it again with the right charset="
        )
    if translation is None:
        return
    if found := why_other_answers(translation):
        yield AnswerProblem(found, f"{_TRANSLATE}, if need be with --own-outputs", refused=True)
    if field_of(translation, "framework") == "XGBoost" and _had_earlier_observer(model):
        yield AnswerProblem(
            "its translation may ignore arguments, such as missing=", "train it again with model add --like"
        )
    certificate = served_certificate(ports, registrant_of(model), model)
    if certificate is not None:
        yield from _of_certificate(certificate, translation)
    if not field_of(translation, "standalone"):  # each translation since format 9 has this field
        yield from _of_earlier_translation(ports, model, translation, certificate)


def _of_certificate(certificate: Certificate, translation: Asset) -> Iterator[AnswerProblem]:
    if certificate.lacks_pixel_range():
        remedy = "to send it image files, translate it with a --signature that states this range"
        yield AnswerProblem("the range of its pixels is unknown", remedy, refused=True)
    if units := ambiguous_units(certificate):
        yield AnswerProblem(f"it ignores the letter case of the units {few(units)}", "train it again")
    if labels_refused_rows(certificate, str((translation.request or {}).get("gate"))):
        yield AnswerProblem("its standalone file gives a refused row a real class", _TRANSLATE)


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
