"""Registration of translations to ONNX, on request or after a training."""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Mapping, Sequence
from typing import Any

import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.core.api import Registered, Registration, Translate, Uploading
from polyshare.core.domain.assets import UNACKNOWLEDGED, Action, Caller, Kind, Role, State, Visibility
from polyshare.core.domain.channels import PACKAGES
from polyshare.core.domain.job_request import (
    TRANSLATION_SCHEMA,
    FromTraining,
    JobRequest,
    TranslationOptions,
    TranslationRequest,
    read_request,
    translation_choices,
)
from polyshare.core.domain.manifest import Manifest
from polyshare.core.domain.metadata import Metadata
from polyshare.core.telemetry.tracing import continue_trace
from polyshare.errors import Conflict, Erased, Forbidden, Invalid
from polyshare.registry.catalogue.assets import Asset, find_asset
from polyshare.registry.catalogue.jobs import job_of
from polyshare.registry.catalogue.locks import lock_asset
from polyshare.registry.catalogue.stages import (
    NOT_TRANSLATED,
    TRANSLATION_REGISTERED,
    add_stage,
    has_translation_stage,
    was_translated,
)
from polyshare.registry.catalogue.tables import assets, parents
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import organisation_of, partner_of, requester
from polyshare.registry.operations.evaluations.admission import REPLACEMENT, check_replacement
from polyshare.registry.operations.evaluations.pins import pin_before_change, unpin_unless_guarded
from polyshare.registry.operations.registration import job_limits
from polyshare.registry.operations.registration.declare import Declaration, commitment_of, declare, usable_parent
from polyshare.registry.operations.registration.environments import check_published
from polyshare.registry.operations.registration.frameworks import detect_stored
from polyshare.registry.operations.registration.from_training import inherited, spare_checkpoint
from polyshare.registry.operations.registration.packages import check_packages
from polyshare.registry.operations.registration.register import progress
from polyshare.registry.operations.rule import PARTNER, READABLE, caller_values, is_offered
from polyshare.registry.operations.uploads.stored_files import stored_paths
from polyshare.registry.operations.usable import with_revoked_source
from polyshare.runner.jobs import check_signature, chooses_translator
from polyshare.runner.translation import GATE, REDUCED, TRANSLATORS, ConversionOptions, Translator, translator_named

# The fields of a request that decide its result.
_DECISIVE = (
    "schema",
    "environment",
    "gate",
    "opset",
    "dtype",
    "charset",
    "file",
    "max_loss",
    "signature",
    "own_outputs",
    "packages_last",
)


def translate(ports: Ports, caller: Caller, body: Translate) -> tuple[Registered | Uploading, bool]:
    """Translate a model to ONNX. Returns the translation, and False if an equal one already existed.

    A failed translation is repeated. Raises NotFound, Conflict if the model is not trained yet or a cluster lacks the
    translator's image, and Invalid if no translator supports its framework or the opset, or `file` is no model.
    """
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        model = _model(connection, caller, body, now)
        dataset = _dataset(connection, caller, body, model, now)
    body = _with_choices_of_training(body, model)
    _check_options(body)
    if body.dtype in REDUCED and dataset is None:
        raise Invalid(f"the loss of {body.dtype} is measured on real rows: add --example FILE")
    translator = _translator(ports, caller, model, body)

    inputs = {"model": model}
    if dataset is not None:
        inputs["dataset"] = dataset
    from_training = inherited(ports, caller, body, model, translator)
    with ports.catalogue.reading() as connection:
        if body.packages is not None:
            inputs[PACKAGES] = usable_parent(connection, caller, body.packages, Kind.DATASET, now, body.allow_revoked)
        for role, asset in from_training.inputs.items():
            inputs[role] = usable_parent(connection, caller, asset, None, now, body.allow_revoked)
        limits = job_limits.requested(connection, ports.settings, body, [one.id for one in inputs.values()])
    if body.packages is not None:
        check_packages(stored_paths(ports, inputs[PACKAGES].id))
    request = _request(body, translator, from_training.fields, inputs, limits)

    with ports.catalogue.reading() as connection:
        earlier = _translations_of(connection, caller, model, now)
        recalled = set() if body.allow_revoked else with_revoked_source(connection, [other.id for other in earlier])
        is_publisher = (caller.role(model.organisation) or 0) >= Role.PUBLISHER
        partner = None if is_publisher else partner_of(connection, caller, model, now, Role.PUBLISHER)
    if body.dtype not in REDUCED and (is_publisher or partner is not None):
        _update_pin(ports, model.id)
    usable = [other for other in earlier if _is_usable(other, caller)]
    for other in usable:
        is_current = other.id not in recalled and not any(_supersedes(newer, other) for newer in usable)
        if is_current and _includes(read_request(other.request), request):
            return progress(ports, other.id), False
    is_replacement = False
    if partner is None:
        organisation_of(caller, model.organisation)
        has_exact = any("reduced_to" not in other.fields for other in usable)
        if body.dtype not in REDUCED or not has_exact:  # a reduced translation never replaces an exact one
            with ports.catalogue.reading() as connection:
                is_replacement = check_replacement(connection, caller, model, now)
    check_published(ports.settings, request["environment"])
    check_published(ports.settings, request["gate"])
    acknowledged = sum(other.state not in UNACKNOWLEDGED for other in earlier)
    declaration = _declaration(
        request, inputs, partner, acknowledged, from_training.visibility, is_replacement=is_replacement
    )
    return declare(ports, caller, declaration, None), True


def check_translation(ports: Ports, caller: Caller, body: Translate) -> Asset:
    """Raises as `translate` does, for a request whose example or packages are not registered yet. Returns the model."""
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        model = _model(connection, caller, body, now)
        for reference in filter(None, (body.example, body.packages)):
            usable_parent(connection, caller, reference, Kind.DATASET, now, body.allow_revoked)
        job_limits.requested(connection, ports.settings, body, [model.id])
        if partner_of(connection, caller, model, now, Role.PUBLISHER) is None:
            organisation_of(caller, model.organisation)
    _check_options(body)
    _translator(ports, caller, model, body)
    return model


def chosen_options(translation: Asset) -> dict[str, Any]:
    """The options of a translation that suit another version of its model too, as fields of `Translate`."""
    request: Mapping[str, Any] = translation.request or {}
    options = {name: request[name] for name in ("dtype", "max_loss") if name in request}
    environment = request.get("environment", "").partition("@")[0]
    if any(one.environment == environment and request["opset"] < one.opset for one in TRANSLATORS):
        options["opset"] = request["opset"]
    return options


def translate_trained(ports: Ports, asset: str, options: Mapping[str, Any] | None = None) -> None:
    """Translate a trained model on behalf of its owner. A failure does not affect the model.

    With `options`, it is translated even if its training has not asked for that.
    """
    with ports.catalogue.reading() as connection:
        model = find_asset(connection, sa.select(assets).where(assets.c.id == asset))
        if model is None or model.kind != Kind.MODEL or model.state != State.TRAINED:
            return
        training = model.training_request  # None after an erasure
        if training is None or (not training["translate"] and options is None):
            return
        if was_translated(connection, model.id):
            return
        job = job_of(connection, model.id)
        assert job is not None
    caller = requester(job, model)
    body = Translate(model=model.id, allow_revoked=training.get("allow_revoked", False), **(options or {}))
    try:
        with continue_trace(job.traceparent):  # one event may contain models of several traces
            answer, _ = translate(ports, caller, body)
        stage, detail = TRANSLATION_REGISTERED, answer.id
    except (Invalid, Conflict, Erased, Forbidden) as error:
        stage, detail = NOT_TRANSLATED, error.message
    with ports.catalogue.transaction() as connection:
        lock_asset(connection, model.id)
        if not has_translation_stage(connection, model.id):
            add_stage(connection, model.id, stage, ports.clock.now(), detail)


def _with_choices_of_training(body: Translate, model: Asset) -> Translate:
    """A request that doesn't say how to get the program's answers takes the choices of `model add`."""
    training = model.training_request
    if training is None or translation_choices(body.file, body.signature, own_outputs=body.own_outputs):
        return body
    return replace(body, **training.get("translation", {}))


def _check_options(body: Translate) -> None:
    ConversionOptions(dtype=body.dtype, max_loss=body.max_loss, charset=body.charset)  # checks them
    if body.signature is not None:
        check_signature(body.signature, body.file, own_outputs=body.own_outputs)


def _update_pin(ports: Ports, model: str) -> None:
    """Let a model's name mean the requested translation: unpin the earlier one, unless an alias has a requirement."""
    with ports.catalogue.transaction() as connection:
        if locked := lock_asset(connection, model):
            pin_before_change(connection, ports, locked)
            unpin_unless_guarded(connection, ports, locked)


def _model(connection: sa.Connection, caller: Caller, body: Translate, now: float) -> Asset:
    """The model to translate. Raises Invalid for another kind of asset, and Conflict if it is not trained."""
    model = usable_parent(connection, caller, body.model, None, now, body.allow_revoked)
    if model.kind not in (Kind.MODEL, Kind.IMPORTED_MODEL):
        raise Invalid(f"{body.model} is {model.kind.with_article}: only models are translated")
    if model.kind == Kind.MODEL and model.state != State.TRAINED:
        raise Conflict(f"{body.model} is {model.state}: it can be translated when it is trained")
    return model


def _dataset(connection: sa.Connection, caller: Caller, body: Translate, model: Asset, now: float) -> Asset | None:
    """The dataset on whose rows the model and its translation are compared.

    Without an example, it is one of the model's datasets that the caller can read, preferably the test set.
    """
    if body.example is not None:
        return usable_parent(connection, caller, body.example, Kind.DATASET, now, body.allow_revoked)
    return find_asset(
        connection,
        sa.select(assets)
        .join(parents, parents.c.parent == assets.c.id)
        .where(parents.c.asset == model.id, assets.c.kind == Kind.DATASET, parents.c.role != PACKAGES)
        .where(assets.c.erased.is_(None), READABLE)
        .order_by(parents.c.role != "test", parents.c.position),
        caller_values(caller, now),
    )


def _translator(ports: Ports, caller: Caller, model: Asset, body: Translate) -> Translator:
    """Raises Invalid if no translator supports the model's framework and the requested opset."""
    checkpoint = spare_checkpoint(ports, caller, model, body)
    translator = translator_named(_framework(ports, model, body.file, body.signature or {}, checkpoint))
    if body.opset is not None and body.opset > translator.opset:
        raise Invalid(
            f"opset {body.opset} is not supported for {translator.frameworks[0]} models: use {translator.opset} or less"
        )
    return translator


def _request(
    body: Translate,
    translator: Translator,
    from_training: FromTraining,
    inputs: Mapping[str, Asset],
    limits: dict[str, float],
) -> TranslationRequest:
    """The job's request, to which the translation's record commits."""
    # Imported here because it loads httpx, which slows the start of a function.
    from polyshare.runner.sandbox import resolve_environment

    return {
        "schema": TRANSLATION_SCHEMA,
        "environment": resolve_environment(translator.environment),
        "gate": resolve_environment(GATE),
        **_options(body, translator),
        **translation_choices(body.file, body.signature, own_outputs=body.own_outputs),
        **from_training,
        "inputs": {role: commitment_of(asset) for role, asset in inputs.items()},
        "limits": limits,
        "allow_revoked": body.allow_revoked,
    }


def _options(body: Translate, translator: Translator) -> TranslationOptions:
    options: TranslationOptions = {"opset": body.opset or translator.opset}
    if body.dtype:
        options["dtype"] = body.dtype
    if body.charset:
        options["charset"] = body.charset
    if body.max_loss is not None:
        options["max_loss"] = body.max_loss
    if body.example is not None:
        options["example"] = True
    return options


def _translations_of(connection: sa.Connection, caller: Caller, model: Asset, now: float) -> Sequence[sa.Row[Any]]:
    """All translations of a model. The column `readable` says whether the caller can read one."""
    return connection.execute(
        sa.select(assets, READABLE.label("readable"))
        .join(parents, parents.c.asset == assets.c.id)
        .where(parents.c.parent == model.id, parents.c.role == "model", assets.c.kind == Kind.TRANSLATION),
        caller_values(caller, now),
    ).all()


def _is_usable(translation: sa.Row[Any], caller: Caller) -> bool:
    if translation.state == State.FAILED or translation.erased or translation.revoked:
        return False
    return bool(translation.readable) and is_offered(translation.fields, caller)


def _supersedes(newer: sa.Row[Any], older: sa.Row[Any]) -> bool:
    """Whether a newer translation has another description or file, so that the model's name no longer means the older.

    A request for the older one's choices then needs a new translation.
    """
    if newer.created <= older.created or ("reduced_to" in newer.fields) != ("reduced_to" in older.fields):
        return False
    if newer.request.get("own_outputs") or older.request.get("own_outputs"):
        return False
    return any(newer.request.get(choice) != older.request.get(choice) for choice in ("signature", "file"))


def _declaration(
    request: TranslationRequest,
    inputs: Mapping[str, Asset],
    partner: str | None,
    earlier: int,
    visibility: Visibility | None,
    *,
    is_replacement: bool,
) -> Declaration:
    """The declaration of a new translation. `earlier` is the number of the model's acknowledged translations."""
    model = inputs["model"]
    fields = {"format": "onnx", "opset": request["opset"], "environment": request["environment"]}
    if request.get("dtype") in REDUCED:
        fields["reduced_to"] = request["dtype"]
    if partner:
        fields[PARTNER] = partner
    if is_replacement:
        fields[REPLACEMENT] = True
    linked = [(one.id, role) for role, one in inputs.items()]
    choices = hashlib.sha256(repr([*map(request.get, _DECISIVE), linked, partner]).encode()).hexdigest()
    return Declaration(
        Kind.TRANSLATION,
        Registration(organisation=model.organisation, visibility=visibility),
        Manifest(()),
        linked,
        request,
        job=Action.TRANSLATE,
        fields=fields,
        # Concurrent requests get the same asset. The number keeps later ones from getting an unusable translation.
        once=f"translate:{model.id}:{choices}:{earlier}",
    )


def _includes(earlier: JobRequest | None, request: TranslationRequest) -> bool:
    """Whether an earlier request for a translation covers this one, so that its result can be reused."""
    if earlier is None:
        return False
    same = all(earlier.get(name) == request.get(name) for name in _DECISIVE)
    is_checked = all(name in earlier for name in ("example", "examples") if name in request)
    return same and is_checked and earlier["inputs"].items() >= request["inputs"].items()


def _framework(
    ports: Ports, model: Asset, file: str | None, signature: Mapping[str, Any], work: Collection[str]
) -> str | None:
    """The model's framework, from the request, the model's metadata, or else its files.

    The files of a trained model need no search, because its training has searched them.
    """
    if file or chooses_translator(signature):
        return detect_stored(ports, model, file, signature, work) or signature.get("framework")
    stated = str(Metadata.from_json(model.result_metadata or model.metadata).values().get("framework") or "")
    if stated:
        return stated
    return detect_stored(ports, model, None) if model.kind == Kind.IMPORTED_MODEL else None
