"""Follows a reference such as `acme/late@production`: changes over to each new version, and obeys recalls.

Each poll has three steps, and the failure of one does not stop the next:

1. Check that the version in use is not revoked.
2. If no version is in use, take the newest stored copy. This needs no network.
3. If the reference points to another version, download, verify and prepare it. That runs in a thread, so that a long
   download delays no recall.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future, wait
from dataclasses import dataclass, replace
from functools import partial
from typing import Generic, NoReturn, TypeVar

from polyshare.api import AssetDocument
from polyshare.client.copies import CopiedRegistry, Copy, Revoked, verified
from polyshare.errors import Conflict, PolyshareError, Unavailable, Undecided
from polyshare.serving.copy_store import CopyStore, Kept
from polyshare.verify.report import minute

_T = TypeVar("_T")
_COPIES = 2  # the version in use, and the one before
_SAVE_SECONDS = 60  # a newer proof is noted on disk at most this often, which spares flash memory
_RETRY_SECONDS = 60.0  # until a version that failed to verify or to load is tried again
_TEMPORARY = (Unavailable, Undecided, Conflict)
_FOLLOW, _ANNOUNCE = "get the current version", "announce the change"  # steps, as the log names them
_log = logging.getLogger("polyshare")


@dataclass(frozen=True, slots=True)
class _Prepared(Generic[_T]):
    copy: Copy
    value: _T


class Follower(Generic[_T]):
    """One thread polls; any thread can call `current`.

    Args:
        prepare: Makes a verified copy usable, for example by loading its model. If it raises, the copy is not used.
        changed: Receives each new value, or None while there is none. If it raises, the next poll calls it again.
        fall_back: After a revocation, use the version before.
    """

    def __init__(
        self,
        registry: CopiedRegistry,
        ref: str,
        store: CopyStore,
        prepare: Callable[[Copy], _T],
        changed: Callable[[_T | None], None] = lambda value: None,
        *,
        fall_back: bool = False,
    ) -> None:
        self._registry, self._ref, self._store, self._fall_back = registry, ref, store, fall_back
        self._prepare, self._changed = prepare, changed
        self._trust_root = registry.trust_root()
        self._kept = store.read()
        self._active: _Prepared[_T] | None = None  # of the first kept copy
        self._download: Future[_Prepared[_T]] | None = None
        self._retry_at: dict[str, float] = {}  # by contract
        self._failures: dict[str, Exception] = {}  # the last one of each step
        self._recall: Revoked | None = None
        self._announced: list[_T | None] = []  # the last argument of `changed`

    def current(self) -> _T:
        """The prepared version. Raises Unavailable with the reason if none may be used."""
        active = self._active
        if active is None:
            raise Unavailable(f"{self._ref} is not available: {self._why_unavailable()}")
        if self._registry.policy.is_too_old(active.copy.proven_at):
            age = f"from {minute(active.copy.proven_at)}, is too old for --max-age {self._registry.policy.max_age}s"
            raise Unavailable(f"{active.copy.version} may be revoked: its newest proof, {age}")
        return active.value

    def start(self, interval: float) -> None:
        """Poll until the first download ends. Raises its error if there is no copy, and waiting will not help."""
        self.poll(0 if self._kept else interval)
        while self._active is None and self._is_downloading():
            self.poll(interval)
        failure = self._failures.get(_FOLLOW)
        if self._active is None and failure is not None and not isinstance(failure, _TEMPORARY):
            raise failure

    def run(self, interval: float) -> NoReturn:
        """Poll every `interval` seconds."""
        while True:
            if not self._is_downloading():  # otherwise the poll waits
                time.sleep(interval)
            self.poll(interval)

    def poll(self, patience: float | None = None) -> None:
        """Do each step once, and wait for a download for at most `patience` seconds. Failures are logged."""
        self._attempt("check for a recall", self._check_recall)
        self._attempt("use the last copy", self._resume)
        self._attempt(_ANNOUNCE, self._announce)
        before = self._active
        self._attempt(_FOLLOW, lambda: self._follow(patience))
        if self._active is not before:
            self._attempt(_ANNOUNCE, self._announce)
            self._attempt("delete old copies", lambda: self._store.tidy(one.id for one in self._kept))

    def _why_unavailable(self) -> str:
        recall, failure = self._recall, self._failures.get(_FOLLOW)
        if recall and failure and not isinstance(failure, Revoked):
            return f"{recall}; can't {_FOLLOW}: {failure}"
        return str(recall or failure or "it is being downloaded")

    def _is_downloading(self) -> bool:
        return self._download is not None and _FOLLOW not in self._failures

    def _attempt(self, step: str, action: Callable[[], None]) -> None:
        try:
            action()
        except Exception as error:  # the follower must outlive any failure
            if str(error) != str(self._failures.get(step)):
                is_expected = isinstance(error, PolyshareError | OSError)
                _log.warning("can't %s: %s", step, error, exc_info=not is_expected)
            self._failures[step] = error
        else:
            if self._failures.pop(step, None) is not None:
                _log.info("recovered: the attempt to %s succeeded", step)

    def _check_recall(self) -> None:
        if self._active is None:
            return
        try:
            copy = self._registry.proven_again(self._active.copy)
        except Revoked as recall:
            self._obey(recall)
            return
        self._active = replace(self._active, copy=copy)
        if copy.proven_at >= self._kept[0].proven_at + _SAVE_SECONDS:
            self._keep([Kept.of(copy), *self._kept[1:]])

    def _resume(self) -> None:
        while self._active is None and self._kept:
            newest = self._kept[0]
            try:
                copy = verified(self._store.folder_of(newest.id), self._trust_root, self._registry.policy)
                copy = self._registry.proven_again(replace(copy, proven_at=max(copy.proven_at, newest.proven_at)))
            except Revoked as recall:
                self._obey(recall)
            else:
                self._use(_Prepared(copy, self._prepare(copy)))

    def _obey(self, recall: Revoked) -> None:
        _log.warning("recalled: %s", recall)
        self._recall, self._active = recall, None
        try:
            self._keep(self._kept[1:] if self._fall_back else [])
        except OSError:
            self._store.forget()  # this works on a full disk, and the list must not name a revoked copy
            raise

    def _follow(self, patience: float | None) -> None:
        if self._download is not None:
            wait([self._download], patience)
        wanted = self._registry.check(self._ref)
        if self._download is None and not self._is_in_use(wanted):
            self._begin_download(wanted, patience)
        if self._download is not None and self._download.done():
            download, self._download = self._download, None
            if _is_copy_of(download.result().copy, wanted):  # otherwise the alias has moved on meanwhile
                self._change_over(download.result())

    def _is_in_use(self, document: AssetDocument) -> bool:
        return self._active is not None and _is_copy_of(self._active.copy, document)

    def _begin_download(self, document: AssetDocument, patience: float | None) -> None:
        if time.monotonic() < self._retry_at.get(document.address, 0) and _FOLLOW in self._failures:
            raise self._failures[_FOLLOW].with_traceback(None)
        download: Future[_Prepared[_T]] = Future()

        def work() -> None:
            try:
                copy = self._registry.download(document, partial(self._store.make_room, copies=self._kept))
                self._store.make_durable(copy)
                download.set_result(_Prepared(copy, self._prepare(copy)))
            except Exception as error:
                if not isinstance(error, _TEMPORARY):
                    self._retry_at = {document.address: time.monotonic() + _RETRY_SECONDS}
                download.set_exception(error)

        self._download = download
        threading.Thread(target=work, name="download", daemon=True).start()  # an executor would delay the exit
        wait([download], patience)

    def _change_over(self, prepared: _Prepared[_T]) -> None:
        new = Kept.of(prepared.copy)
        kept = [new, *(one for one in self._kept if one.contract != new.contract)][:_COPIES]
        self._store.write(kept)
        self._kept = kept
        self._use(prepared)

    def _use(self, prepared: _Prepared[_T]) -> None:
        self._active, self._recall = prepared, None
        _log.info("using %s", prepared.copy.version, extra={"fields": {"contract": prepared.copy.contract}})

    def _keep(self, kept: list[Kept]) -> None:
        self._kept = kept
        self._store.write(kept)

    def _announce(self) -> None:
        value = self._current_or_none()
        if self._announced and self._announced[0] is value:
            return
        if value is None and self._active is not None:
            _log.warning("stopped using %s, because its newest proof is too old", self._active.copy.version)
        self._announced = []  # a call that fails may have had an effect
        self._changed(value)
        self._announced = [value]

    def _current_or_none(self) -> _T | None:
        try:
            return self.current()
        except Unavailable:
            return None


def _is_copy_of(copy: Copy, document: AssetDocument) -> bool:
    return document.address.lower() in (copy.contract.lower(), (copy.translation or "").lower())
