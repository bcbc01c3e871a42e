"""For `check`: the models whose predictions are refused, or whose answers may be wrong."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from polyshare.core.domain.assets import alias_reference
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.catalogue.moves import current_aliases
from polyshare.registry.context import Ports
from polyshare.registry.operations.earlier.answers import known_faults
from polyshare.registry.operations.evaluations.pins import registrant_of, served_translation
from polyshare.registry.operations.governance.certificates import served_certificate
from polyshare.registry.operations.governance.exposure import model_ids
from polyshare.registry.operations.usable import AnswerProblem, is_usable, why_other_answers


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
    if found := why_other_answers(translation):
        yield AnswerProblem(found, "translate it again, if need be with --own-outputs", refused=True)
    certificate = served_certificate(ports, registrant_of(model), model) if translation else None
    if certificate is not None and certificate.lacks_pixel_range():
        remedy = "to send it image files, translate it with a --signature that states this range"
        yield AnswerProblem("the range of its pixels is unknown", remedy, refused=True)
    yield from known_faults(ports, model, translation, certificate)
