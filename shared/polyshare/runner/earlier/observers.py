"""Chooses the observer for a training in the environment of an earlier release.

The observer watches a user's program, and describes the models that it saves. A repeated training needs the observer
that it had at first. `revision` is the training's CONTRACT_REVISION, and `environment` is a pinned reference.
"""

from __future__ import annotations

from polyshare.runner.sandbox import sources

_PACKAGES_OF_0_7 = tuple(f"polyshare.{name}" for name in ("observer", "data", "pickles", "model_files", "import_hook"))
_BEFORE_REVISION_5 = frozenset({"0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0"})


def archived(environment: str, revision: int) -> sources.Files:
    """The files of an earlier observer that replaces the environment's own; empty if none does."""
    if revision == 4 and "0.6.0" in sources.releases_with(environment):
        return sources.library_of("0.7.0", _PACKAGES_OF_0_7)
    return {}


def is_outdated(environment: str, revision: int) -> bool:
    """Whether today's observer replaces the environment's own. With revision 6, that of release 0.8.0 still counted."""
    releases = sources.releases_with(environment)
    if revision >= 7:
        return bool(releases)
    return revision >= 5 and not _BEFORE_REVISION_5.isdisjoint(releases)
