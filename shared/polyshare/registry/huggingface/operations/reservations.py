"""Creates repositories, and finds the version that the next commit changes."""

from __future__ import annotations

from polyshare.core.domain.assets import Caller, Kind, Visibility, check_name
from polyshare.errors import Conflict, Invalid, NotFound
from polyshare.registry.catalogue.asset_transitions import limit_visibility
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.locks import lock_asset
from polyshare.registry.context import Ports
from polyshare.registry.huggingface.operations.repositories import (
    Repository,
    RepositoryFiles,
    RevisionNotFound,
    find,
    kinds,
)
from polyshare.registry.operations.access import organisation_of
from polyshare.registry.operations.registration.reserve import is_reserved, looks_like_an_id, reserve, reserved_name

REGISTERED_AS = {"models": Kind.IMPORTED_MODEL, "datasets": Kind.DATASET}


def create(
    ports: Ports, caller: Caller, kind: str, organisation: str | None, name: str, wanted: Visibility | None
) -> tuple[str, bool]:
    """Reserve a name for the first commit. Returns the name with its organisation, and whether the name is new.

    If the client asks for a private repository, its next commit is not public, even if earlier versions are. Raises
    Invalid if another kind of asset has the name: the Hub's clients would take a Conflict to mean that the repository
    exists.
    """
    kinds(kind)
    organisation = organisation_of(caller, organisation)
    full = f"{organisation}/{check_name(name)}"
    try:
        find(ports, caller, kind, full)
    except RevisionNotFound:
        pass
    except NotFound:
        visibility = wanted if wanted == Visibility.PUBLIC else None  # the default never widens a private name
        try:
            reserve(ports, caller, REGISTERED_AS[kind], organisation, name=name, visibility=visibility)
        except Conflict as error:
            raise Invalid(error.message) from error
        return full, True
    if wanted == Visibility.ORGANISATION:
        _keep_from_public(ports, caller, kind, full)
    elif wanted == Visibility.PUBLIC and REGISTERED_AS[kind] == Kind.DATASET:
        _keep_public(ports, caller, kind, full)
    return full, False


def _keep_from_public(ports: Ports, caller: Caller, kind: str, name: str) -> None:
    """Keep the next commit to a public name from being public.

    The commit won't repeat the client's request for privacy, so this stores it in a reservation of the next version.
    """
    if newest(ports, caller, kind, name).asset.visibility != Visibility.PUBLIC:
        return
    reserved = reservation(ports, caller, kind, name, Visibility.ORGANISATION)
    with ports.catalogue.transaction() as connection:
        current = lock_asset(connection, reserved.id)
        if current is None or not is_reserved(current):
            raise Invalid(f"another commit to {name} is running, and may be public: try again")
        if current.visibility == Visibility.PUBLIC:
            limit_visibility(connection, current.id, Visibility.ORGANISATION)


def _keep_public(ports: Ports, caller: Caller, kind: str, name: str) -> None:
    """Reserve the next version of a public dataset as public.

    Without this reservation, a commit's data isn't public.
    """
    if newest(ports, caller, kind, name).asset.visibility == Visibility.PUBLIC:
        reservation(ports, caller, kind, name, Visibility.PUBLIC)


def newest(ports: Ports, caller: Caller, kind: str, name: str) -> Repository:
    """The version that a commit changes. It has no files if the name is only reserved, or no version is usable.

    Raises NotFound, and Forbidden if the caller can't register a version.
    """
    organisation, _, short = name.partition("/")
    organisation_of(caller, organisation)
    if looks_like_an_id(short):
        raise Invalid(f"{name} is a single version, which can't change: commit to {organisation}/NAME instead")
    try:
        return find(ports, caller, kind, name)
    except RevisionNotFound:
        reserved = reservation(ports, caller, kind, name, None)
        return Repository(reserved, RepositoryFiles(reserved.id))


def reservation(ports: Ports, caller: Caller, kind: str, name: str, visibility: Visibility | None) -> Asset:
    """The caller's reservation for the next version, which is made if there is none."""
    organisation, _, short = name.partition("/")
    found = reserved_name(ports, caller, organisation, short)
    if found is None:
        reserve(ports, caller, REGISTERED_AS[kind], organisation, name=short, visibility=visibility)
        found = reserved_name(ports, caller, organisation, short)
    assert found is not None
    return found
