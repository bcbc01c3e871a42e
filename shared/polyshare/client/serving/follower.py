"""Keeps the model of `serve` or `fetch --watch` current, by following a reference such as `acme/late@production`.

A copy is a downloaded version. A recall is the revocation of that version or of one of its sources.

The follower alone decides which copy may be used. A copy may be used if it is verified, if the cache knows no recall of
it, and if its newest proof is young enough. `driver` runs three steps, and none waits for another:

- `tick` applies the clock, and the recalls that other processes have learned. It needs no network.
- `check_recall` gets a new proof of the copy in use. It needs no token.
- `follow` downloads, verifies and prepares what the reference points to.

Since `check_recall` needs only the saved document and a new proof, the registry can't conceal a recall by hiding the
asset.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future, wait
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Generic, TypeVar

from polyshare.client.fetching.copies import CopiedRegistry, Copy, CopyRevoked, verified
from polyshare.client.serving.copy_store import CopyStore, Kept
from polyshare.core.api import AssetDocument, Hint
from polyshare.errors import Conflict, Erased, PolyshareError, Unavailable, Undecided
from polyshare.verify.checks import Rewritten, minute

_T = TypeVar("_T")
_COPIES = 2  # the version in use, and the one before
_SAVE_SECONDS = 60  # a newer proof is noted on disk at most this often, which spares flash memory
_RETRY_SECONDS = 60.0  # until a version that failed to verify or to load is tried again
_TEMPORARY = (Unavailable, Undecided, Conflict)
_FOLLOW, _CHECK, _RESUME = "get the current version", "check for a recall", "use the last copy"  # as the log names them
_log = logging.getLogger("polyshare")


class Recalled(Unavailable):
    """The request can't be answered now. The last version or the wanted one is revoked or erased."""


@dataclass(frozen=True, slots=True)
class _Prepared(Generic[_T]):
    copy: Copy
    value: _T


class Follower(Generic[_T]):
    """Switches to each new version of a reference, and stops using a recalled one. Any thread can call `current`.

    Args:
        prepare: Makes a verified copy usable, for example by loading its model. If it raises, the copy is not used.
        changed: Receives each new value, or None while there is none. It must return at once. If it raises, the next
            tick calls it again.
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
        self._patience: float | None = None  # seconds to wait for a proof before a stored copy is used without one
        self._failures: dict[str, Exception] = {}  # the last one of each step
        self._ready: _Prepared[_T] | None = None  # downloaded, but not in use yet
        self._failed: tuple[str, float, Exception] | None = None  # an asset, the time of its next try, and the cause
        self._resuming = threading.Lock()
        self._lock = threading.RLock()  # guards the fields below; it is never held during a request
        self._kept = store.read()
        self._active: _Prepared[_T] | None = None  # of the first kept copy
        self._recall: CopyRevoked | None = None
        self._announced: list[_T | None] = []  # the last argument of `changed`

    def current(self) -> _T:
        """The prepared version. Raises Unavailable with the reason if none may be used."""
        active = self._active
        if active is None:
            is_recalled = self._recall is not None or isinstance(self._failures.get(_FOLLOW), CopyRevoked | Erased)
            refusal = Recalled if is_recalled else Unavailable
            raise refusal(f"{self._ref} is not available: {self._why_unavailable()}")
        if self._registry.policy.is_too_old(active.copy.proven_at):
            age = f"from {minute(active.copy.proven_at)}, is too old for --max-age {self._registry.policy.max_age}s"
            raise Unavailable(f"{active.copy.version} may be revoked: its newest proof, {age}")
        return active.value

    def in_use(self) -> Copy | None:
        """The copy that is prepared, even if its proof is too old."""
        active = self._active
        return active.copy if active else None

    def start(self, interval: float) -> None:
        """Use a stored copy, or else download the first one. Raises the download's error if waiting will not help."""
        self._patience = interval
        self.check_recall()
        if self._active is None and self._recall is None:
            self.follow()
        failure = self._failures.get(_FOLLOW)
        if self._active is None and failure is not None and not isinstance(failure, (*_TEMPORARY, Erased)):
            raise failure

    def tick(self) -> None:
        self._attempt("obey a recall", self._drop_recalled)
        self._attempt("announce the change", self._announce)

    def check_recall(self, hint: Hint | None = None) -> bool:
        """Prove the copy in use again. If there is none, take the newest stored one.

        Returns False if this should be repeated soon: it got no new proof, or no proof yet of the recall that the
        registry's notice `hint` reports.
        """
        before = self._active
        self._attempt(_CHECK, partial(self._prove_again, hint))
        self._attempt(_RESUME, self._resume)
        self.tick()
        if self._failures.keys() & {_CHECK, _RESUME}:
            return False
        after = self._active
        if after is None or before is None:
            return True
        return after.copy is not before.copy and not (hint and self._registry.policy.is_recall(after.copy, hint))

    def follow(self) -> bool:
        """Switch to the version that the reference points to now. Returns False if this should be repeated soon."""
        before = self._active
        self._attempt(_FOLLOW, self._follow)
        self.tick()
        if self._active is not before:
            self._attempt("delete old copies", self._tidy)
        return isinstance(self._failures.get(_FOLLOW), CopyRevoked | None)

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

    def _why_unavailable(self) -> str:
        recall, failure = self._recall, self._failures.get(_FOLLOW)
        if recall and failure and not isinstance(failure, CopyRevoked):
            return f"{recall}; can't {_FOLLOW}: {failure}"
        return str(failure or recall or "it is being downloaded")

    def _prove_again(self, hint: Hint | None) -> None:
        with self._lock:
            active, kept = self._active, self._kept
        if active is None:
            return
        try:
            copy = self._registry.proven_again(active.copy, hint)
        except CopyRevoked as recall:
            self._learn(recall, kept)
            return
        with self._lock:
            if self._active is active:
                self._active = replace(active, copy=copy)
                if copy.proven_at >= self._kept[0].proven_at + _SAVE_SECONDS:
                    self._keep([Kept.of(copy), *self._kept[1:]])

    def _resume(self) -> None:
        with self._resuming:
            while self._active is None and (kept := self._kept):
                try:
                    prepared = self._stored(kept[0])
                    with self._lock:
                        if self._kept is kept:
                            self._use(prepared, kept)
                except CopyRevoked as recall:
                    self._learn(recall, kept)

    def _stored(self, kept: Kept) -> _Prepared[_T]:
        """Verify a stored copy again, and prepare it. Raises CopyRevoked."""
        copy = verified(self._store.folder_of(kept.id), self._trust_root, self._registry.policy)
        copy = replace(copy, proven_at=max(copy.proven_at, kept.proven_at))
        self._check_known(copy.document)
        with suppress(Rewritten):  # the next check reports it
            copy = _within(self._patience, partial(self._registry.proven_again, copy)) or copy
        return _Prepared(copy, self._prepare(copy))

    def _follow(self) -> None:
        try:
            wanted = self._wanted(self._active)
            if _is_copy_of(self._active, wanted):
                self._ready = None
                return
            if not _is_copy_of(self._ready, wanted):
                self._ready = self._download(wanted)
                wanted = self._wanted(self._ready)  # the alias may have moved on meanwhile
            if self._ready is not None and _is_copy_of(self._ready, wanted):
                self._change_over(self._ready)
                self._ready = None
        except CopyRevoked as recall:
            self._save(recall)
            raise

    def _wanted(self, known: _Prepared[_T] | None) -> AssetDocument:
        """The document of the asset to copy. Raises CopyRevoked, even if only the cache knows the recall."""
        wanted = self._registry.wanted(self._ref, known.copy if known else None)
        try:
            self._check_known(wanted)
        except CopyRevoked as recall:
            memory = "This machine remembers a recall even if a restore has undone it: use another version"
            raise CopyRevoked(f"{recall}. {memory}") from recall
        return wanted

    def _download(self, document: AssetDocument) -> _Prepared[_T]:
        if self._failed is not None:
            asset, next_try, cause = self._failed
            if asset == document.id and time.monotonic() < next_try:
                raise cause.with_traceback(None)
        try:
            copy = self._registry.download(document, partial(self._store.make_room, copies=self._kept))
            self._store.make_durable(copy)
            return _Prepared(copy, self._prepare(copy))
        except _TEMPORARY:
            raise
        except Exception as error:
            self._failed = document.id, time.monotonic() + _RETRY_SECONDS, error
            raise

    def _change_over(self, prepared: _Prepared[_T]) -> None:
        new = Kept.of(prepared.copy)
        with self._lock:
            others = [kept for kept in self._kept if kept.contract != new.contract]
            self._use(prepared, [new, *others][:_COPIES])

    def _use(self, prepared: _Prepared[_T], kept: list[Kept]) -> None:
        """Make a copy the one in use. No other method activates a new copy. Raises CopyRevoked."""
        self._check_known(prepared.copy.document)
        if kept != self._kept:
            self._store.write(kept)
        self._kept, self._active, self._recall = kept, prepared, None
        fields = {"contract": prepared.copy.contract, "asset": prepared.copy.document.id}
        _log.info("using %s", prepared.copy.version, extra={"fields": fields})

    def _check_known(self, document: AssetDocument) -> None:
        self._store.recalls.check(document, self._registry.policy)

    def _learn(self, recall: CopyRevoked, kept: list[Kept]) -> None:
        """Save the recall of `kept[0]`, and stop using that copy."""
        self._save(recall)
        self._drop(recall, kept)

    def _save(self, recall: CopyRevoked) -> None:
        self._attempt("save a recall", partial(self._store.recalls.add, recall.revocations))

    def _drop_recalled(self) -> None:
        with self._lock:
            try:
                if self._active is not None:
                    self._check_known(self._active.copy.document)
            except CopyRevoked as recall:
                self._drop(recall, self._kept)

    def _drop(self, recall: CopyRevoked, kept: list[Kept]) -> None:
        """Stop using the recalled copy `kept[0]`, unless another thread has changed the list of copies meanwhile."""
        with self._lock:
            if self._kept is not kept:
                return
            _log.warning("recalled: %s", recall)
            self._recall, self._active = recall, None
            self._attempt("announce the change", self._announce)
            try:
                self._keep(kept[1:] if self._fall_back else [])
            except OSError:
                self._store.forget()  # this works on a full disk, and the list must not name a revoked copy
                raise

    def _keep(self, kept: list[Kept]) -> None:
        self._kept = kept
        self._store.write(kept)

    def _tidy(self) -> None:
        waiting = [self._ready.copy.document.id] if self._ready else []
        self._store.tidy([*waiting, *(kept.id for kept in self._kept)])

    def _announce(self) -> None:
        with self._lock:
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


def _is_copy_of(prepared: _Prepared[_T] | None, document: AssetDocument) -> bool:
    return prepared is not None and prepared.copy.document.address.lower() == document.address.lower()


def _within(seconds: float | None, request: Callable[[], Copy]) -> Copy | None:
    """The result of a request; None if it takes longer."""
    result: Future[Copy] = Future()

    def work() -> None:
        try:
            result.set_result(request())
        except Exception as error:
            result.set_exception(error)

    threading.Thread(target=work, name="proof", daemon=True).start()
    done, _ = wait([result], seconds)
    return result.result() if done else None
