"""Checks a user's scoring program and computes its hash, when an evaluation, a requirement or a grant names it.

The source and the packages are datasets, so that evaluations, requirements and grants can share them. The hash covers
their content, and not their ids. It covers the environment's name but not its digest, so that scores stay comparable
after an upgrade. A program with its hash is called *pinned*.
"""

from __future__ import annotations

from hashlib import sha256

import rfc8785
from msgspec.structs import replace

from polyshare.core.api import Scorer
from polyshare.core.domain.assets import Caller, Kind
from polyshare.core.domain.program import check_program
from polyshare.core.domain.program_scores import NAME_RULE, SCORE_NAME
from polyshare.core.domain.values import checked_parameters
from polyshare.errors import Conflict, Invalid
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.context import Ports
from polyshare.registry.operations.registration.declare import usable_parent
from polyshare.registry.operations.registration.environments import pin_current
from polyshare.registry.operations.registration.packages import check_packages
from polyshare.registry.operations.uploads.stored_files import stored_paths


def pin_scorer(ports: Ports, caller: Caller, scorer: Scorer, *, allow_revoked: bool = False) -> Scorer:
    """The program with its hash, and with the ids of its source and packages, which the caller must be able to read.

    Raises Invalid, NotFound, and Conflict if its files are revoked.
    """

    def dataset(reference: str) -> Asset:
        with ports.catalogue.reading() as connection:
            return usable_parent(connection, caller, reference, Kind.DATASET, ports.clock.now(), allow_revoked)

    if scorer.source is None:
        raise Invalid("a scoring program needs a source: register its files as a dataset")
    _check_fields(scorer)
    pin_current(ports, scorer.image)  # only a check: it raises if the environment is unknown or unavailable
    source = dataset(scorer.source)
    check_program(scorer.program, set(stored_paths(ports, source.id)))
    packages = dataset(scorer.packages) if scorer.packages else None
    if packages:
        check_packages(stored_paths(ports, packages.id))
    found = _hash_of(scorer, source, packages)
    if scorer.hash not in (None, found):
        raise Conflict(f"the scoring program has the hash {found}, not {scorer.hash}: correct it, or leave out `hash`")
    return replace(scorer, source=source.id, packages=packages.id if packages else None, hash=found)


def _check_fields(scorer: Scorer) -> None:
    if not scorer.model_inputs:
        raise Invalid("a scoring program needs the files that the model gets, as in --model-inputs images")
    if not scorer.image.startswith("uv:") or "@" in scorer.image:
        raise Invalid("a scoring program runs in a uv: environment without a digest, such as uv:sklearn")
    if not scorer.names:
        raise Invalid("name a score of the program, with --higher-is-better NAME or --lower-is-better NAME")
    for name in scorer.names:
        if not SCORE_NAME.fullmatch(name):
            raise Invalid(f"{name[:80]!r} can't name a score: use {NAME_RULE}")
        if scorer.names.count(name) > 1:
            raise Invalid(f"the score {name} is named twice: either higher or lower is better")


def _hash_of(scorer: Scorer, source: Asset, packages: Asset | None) -> str:
    covered = {
        "schema": "polyshare/scorer/1",
        "source": source.sealed.content_root.hex(),
        "program": scorer.program,
        "image": scorer.image,
        "packages": packages.sealed.content_root.hex() if packages else None,
        "parameters": checked_parameters(scorer.parameters),
        "model_inputs": scorer.model_inputs,
    }
    return sha256(rfc8785.dumps(covered)).hexdigest()
