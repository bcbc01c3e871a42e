"""Fetches a job's verified inputs into its folders, from the store or from the runner's cache.

The cache bypasses no access check. The registry checks the job's access before it lists an input's files, and that list
is part of the cache's key.
"""

from __future__ import annotations

import json
import shutil
from pathlib import Path

from polyshare.core.api import JobDocument
from polyshare.core.disk.folder_cache import FolderCache
from polyshare.core.domain.assets import Action
from polyshare.core.domain.channels import CODE
from polyshare.core.domain.manifest import Entry, Manifest
from polyshare.core.domain.saved import RESUMED, RESUMED_WORK
from polyshare.runner.jobs import files, results
from polyshare.runner.jobs.folders import JobFolders
from polyshare.runner.jobs.remote import Remote

_ENTRY_FIELDS = ("path", "size", "digest", "parts")
_CHANNELS = "channels.json"  # in an entry of the cache


def entries_of(document: JobDocument, name: str) -> list[Entry]:
    """The files of an input; none if the job lacks it."""
    return [Entry.from_json({key: item.get(key) for key in _ENTRY_FIELDS}) for item in document.channels.get(name, ())]


def fetch(remote: Remote, document: JobDocument, layout: JobFolders, cache: FolderCache | None) -> list[str]:
    """Fetch all inputs but a resumed training's files. Returns the names of the input folders (channels) with files."""
    channels = []
    for name in document.channels:
        if name in (RESUMED, RESUMED_WORK):
            continue
        if cache is not None and _is_cached(document, name):
            channels += _fetch_cached(remote, document, name, layout, cache)
        else:
            channels += _download(remote, document, name, layout)
    results.note_shadowed(layout, document.shadowed)
    return channels


def _is_cached(document: JobDocument, name: str) -> bool:
    """Whether an input may come from the cache.

    A program's source may not, because the program can change it. Nor may the model of a translation or an evaluation,
    because those jobs rearrange its files.
    """
    if document.action == Action.TRAIN:
        return name != CODE
    return document.action == Action.TRANSLATE and name in ("dataset", "train", "test")


def _download(remote: Remote, document: JobDocument, name: str, layout: JobFolders) -> list[str]:
    entries = entries_of(document, name)
    manifest = Manifest.of(entries)
    if manifest.is_packed:
        return files.fetch_packed(remote, name, document.inputs.keys(), manifest, layout)
    files.fetch(remote, [(name, entry, layout.channel(name) / entry.path) for entry in entries])
    return [name] if entries else []


def _fetch_cached(
    remote: Remote, document: JobDocument, name: str, layout: JobFolders, cache: FolderCache
) -> list[str]:
    def download(folder: Path) -> None:
        channels = _download(remote, document, name, JobFolders(folder))
        (folder / _CHANNELS).write_text(json.dumps(channels))

    # The list has the digests of all parts, which the store has checked. Merely knowing a file's hash is not enough.
    key = document.organisation, name, document.channels[name], name == "dataset" and "test" in document.inputs
    staged = JobFolders(layout.work / "staged")
    cache.fill(key, staged.work, download)
    channels: list[str] = json.loads((staged.work / _CHANNELS).read_bytes())
    for channel in channels:
        staged.channel(channel).rename(layout.channel(channel))
    if staged.shadowed.exists():
        shutil.copyfile(staged.shadowed, layout.shadowed)
    shutil.rmtree(staged.work)
    return channels
