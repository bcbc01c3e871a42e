"""Keeps a model that contains values of its data's rows from the readers who can't read these data.

The owner can prevent this by confirming the kinds of values with `--reveal`.

The transaction that stores a trained model also withdraws these readers, so they never see a file of it.
"""

from __future__ import annotations

import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.core.domain import row_values
from polyshare.core.domain.assets import Kind, Visibility
from polyshare.core.domain.row_values import Reveal
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.audit import REGISTRY, note
from polyshare.registry.operations.journal.changes import ReadersWithheld
from polyshare.registry.operations.originals import trained_original
from polyshare.registry.operations.readers import (
    EVERYBODY,
    Audience,
    audiences_of,
    default_visibility,
    partners_of,
    read_grants,
    recorded_row_values,
    row_values_of_import,
    unconfirmed_range_readers,
)
from polyshare.registry.operations.rule import PARTNER, models_of


def withhold(connection: sa.Connection, ports: Ports, model: Asset) -> bool:
    """Take a locked model from the readers who can't read its data, unless its owner has confirmed its row values.

    `model` can also be a translation. Returns whether it has lost readers.
    """
    if model.kind == Kind.TRANSLATION:
        return _withhold_ranges(connection, ports, model)
    now = ports.clock.now()
    findings = recorded_row_values(trained_original(connection, model)) + row_values_of_import(connection, model)
    unconfirmed = [finding for finding in findings if finding.kind not in (model.revealed or ())]
    if not unconfirmed:
        return False
    outsiders = [one for one in audiences_of(connection, model, now) if not one.reads_data(connection, model.id, now)]
    if not outsiders:
        return False
    visibility = None
    command = f"share {model.reference} {outsiders[0].organisation}"
    if model.visibility != Visibility.PRIVATE and Audience.of(model.visibility, model.organisation) in outsiders:
        visibility = default_visibility(connection, model.id, model.organisation, now)
        command = f"visibility {model.reference} {model.visibility}"
    options = row_values.as_options(row_values.kinds_of(findings))
    reason = (
        f"{model.reference} has no more readers than its data, because it contains {row_values.listed(unconfirmed)}."
        f" To give it more readers anyway, run polyshare {command} {options}"
    )
    partners = sorted(partner for partner in partners_of(connection, model, now) if Audience(partner) in outsiders)
    note(connection, REGISTRY, "withhold", model, now, detail={"from": ", ".join(map(str, outsiders))})
    change = ReadersWithheld(at=now, visibility=visibility, partners=partners, reason=reason)
    journal.record(connection, ports, model, change)
    return True


def _withhold_ranges(connection: sa.Connection, ports: Ports, translation: Asset) -> bool:
    """Take an int8 translation from the readers who can't read the dataset on which its ranges were measured.

    It then no longer gains readers with its model, but still loses them with it. Returns whether it has lost any.
    """
    now = ports.clock.now()
    outsiders = unconfirmed_range_readers(connection, translation, now)
    if not outsiders:
        return False
    model = models_of(connection, [translation])[translation.id]
    members = Audience(translation.organisation)
    are_readers = members.reads(connection, translation.id, now)
    keeps_members = are_readers and members.reads_calibration_data(connection, translation.id, now)
    command = f"share {translation.id} {outsiders[0].organisation}"
    if outsiders[0] == EVERYBODY:
        command = f"visibility {translation.id} {Visibility.PUBLIC}"
    elif outsiders[0] == members:
        command = f"visibility {translation.id} {Visibility.ORGANISATION}"
    reason = (
        f"{translation.id} has no more readers than its data, because it contains"
        f" {row_values.in_calibration('its graph').text}."
        f" To give it more readers anyway, run polyshare {command} {row_values.as_options([Reveal.EXTREMES])}"
    )
    visibility = Visibility.ORGANISATION if keeps_members else Visibility.PRIVATE
    partners = sorted(name for name in partners_of(connection, translation, now) if Audience(name) in outsiders)
    note(connection, REGISTRY, "withhold", translation, now, detail={"from": ", ".join(map(str, outsiders))})
    change = ReadersWithheld(at=now, visibility=visibility, partners=partners, reason=reason)
    journal.record(connection, ports, translation, change)
    requester = read_grants(connection, model.id).get(translation.fields.get(PARTNER, ""))
    if requester and Audience(requester.organisation).reads_calibration_data(connection, translation.id, now):
        copied = replace(requester, at=now, by=REGISTRY.subject, aliases=None)  # see `following.pass_on_grants`
        journal.record(connection, ports, translation, copied)
    return True
