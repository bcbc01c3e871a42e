"""The HTTP client with which a job reaches the object store and complete_job, the registry's service for jobs."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, TypeVar

import httpx
import msgspec

from polyshare.core.api import CompleteJob, ExchangeLog, JobDocument, KeepCheckpoints, StoredLog
from polyshare.core.domain import decoding
from polyshare.core.domain.job import Job
from polyshare.core.transport.retry import Backoff, Outage, Temporary, retry
from polyshare.core.waiting import wait_until
from polyshare.errors import Conflict, Invalid, Mismatch, Unavailable
from polyshare.runner.sandbox.run import never

MOST_URLS = 500  # in one request
_TIMEOUT = httpx.Timeout(30, read=120, write=120)
_PATIENCE = 90.0  # seconds of retries before the attempt returns to the queue; a request alone can take longer
RESULTS_PATIENCE = 3600.0  # for a job's results: a new attempt would take longer than most outages
_BACKOFF = Backoff(first=0.5, longest=8.0)
_STOP = (401, 403, 404, 409, 410)  # statuses with which complete_job ends the attempt
_LATER = (408, 425, 429)  # statuses below 500 that are retried
_T = TypeVar("_T")


class Fenced(Conflict):
    """This attempt is finished, cancelled or replaced by another. Its steps stop without an error."""


@dataclass(frozen=True, slots=True)
class JobUrl:
    url: str
    headers: Mapping[str, str]

    @classmethod
    def from_json(cls, item: Any) -> JobUrl | None:
        """Read {url, headers}, a URL or null. Raises Invalid for a URL that is not http or https."""
        if item is None:
            return None
        if isinstance(item, str):
            item = {"url": item}
        url = str(item["url"])
        if not url.startswith(("https://", "http://")):
            raise Invalid(f"{url[:100]!r} is not an http or https URL")
        return cls(url, {str(k): str(v) for k, v in (item.get("headers") or {}).items()})


class Remote:
    """The client of one attempt. Requests are idempotent, and retried for 90 seconds after the first failure."""

    def __init__(self, job: Job, client: httpx.Client, *, cancelled: Callable[[], bool] = never) -> None:
        self._job = job
        self._client = client
        self._cancelled = cancelled
        self._trace: dict[str, str] = {}

    def start(self) -> JobDocument:
        """Start the attempt."""
        document = read_document(self._post("start", {"attempt": self._job.attempt}))
        if document.traceparent:
            self._trace = {"traceparent": document.traceparent}
        return document

    def progress(self, stage: str, log_tail: str) -> bool:
        """Report progress. Returns whether the run must stop and publish its work. Raises Fenced."""
        body = {"attempt": self._job.attempt, "stage": stage, "log_tail": log_tail}
        answer = self._post("progress", body, patience=0)
        return isinstance(answer, dict) and bool(answer.get("stop"))

    def exchange_log(self, start: int, data: bytes = b"", mark: str = "", *, patience: float = _PATIENCE) -> StoredLog:
        """Send the bytes of a training's log from the offset `start` on. Returns the stored bytes that follow them."""
        body = ExchangeLog(attempt=self._job.attempt, start=start, data=data, mark=mark)
        return decoding.convert(self._post("log", msgspec.to_builtins(body), patience=patience), StoredLog)

    def inputs(self, files: Sequence[tuple[str, ...]]) -> list[JobUrl]:
        """Signed GET requests for (channel, path[, etag]), valid for a short time."""
        body = {"files": [dict(zip(("channel", "path", "etag"), file, strict=False)) for file in files]}
        return [signed for signed in self._signed("inputs", body, len(files)) if signed is not None]

    def outputs(self, parts: Sequence[Mapping[str, Any]]) -> list[JobUrl | None]:
        """Signed PUT requests for {path, size, part, sha256}; None if the store already has the part."""
        return self._signed("outputs", {"parts": list(parts)}, len(parts))

    def keep_checkpoints(self, kept: KeepCheckpoints) -> None:
        """End this attempt, and pass its uploaded checkpoints on to the next one."""
        self._post("checkpoints", msgspec.to_builtins(kept))

    def complete(self, completion: CompleteJob) -> None:
        """Report the outcome. Can be repeated."""
        self._post("complete", msgspec.to_builtins(completion), patience=RESULTS_PATIENCE)

    def read(self, signed: JobUrl, start: int, length: int, size: int, what: str) -> bytes:
        """Read bytes of an object. Raises Conflict if it changed or was deleted, Unavailable if the URL fails."""
        headers = {"Accept-Encoding": "identity", **signed.headers}
        if (start, length) != (0, size):
            headers["Range"] = f"bytes={start}-{start + length - 1}"
        with self._client.stream("GET", signed.url, headers=headers, timeout=_TIMEOUT) as answer:
            if answer.status_code == 412:
                raise Conflict(f"object changed while it was read: {what}")
            if answer.status_code == 404:
                raise Conflict(f"object was deleted: {what}")
            if answer.status_code not in (200, 206):
                raise Unavailable(f"the store answered {answer.status_code} for {what}")
            _check_encoding(answer.headers, what)
            data = bytearray()
            for chunk in answer.iter_raw():  # without decompression: a .gz file may have a Content-Encoding
                data += chunk
                if len(data) > length:
                    raise Mismatch(f"{what} is longer than the {size} bytes it should have")
        if len(data) != length:
            raise Unavailable(f"the store sent only a part of {what}")
        return bytes(data)

    def write(self, signed: JobUrl, data: bytes, what: str) -> None:
        """Upload a part. The store checks its digest, which is part of the signature."""
        answer = self._client.put(signed.url, content=data, headers=dict(signed.headers), timeout=_TIMEOUT)
        if answer.status_code not in (200, 201, 204, 412):  # 412: another attempt uploaded the same bytes
            raise Unavailable(f"the store answered {answer.status_code} to a part of {what}")

    def retry(self, transfer: Callable[[], _T], patience: float = _PATIENCE) -> _T:
        """Repeat a transfer while the store does not answer. It must request its URLs itself, so they are new."""

        def attempt() -> _T:
            try:
                return transfer()
            except (Unavailable, httpx.TransportError) as error:
                raise Temporary(Unavailable(f"the store does not answer: {error}")) from error

        return self._patiently(attempt, patience)

    def _signed(self, what: str, body: Mapping[str, Any], count: int) -> list[JobUrl | None]:
        answer = self._post(what, body)
        urls = answer.get("urls") if isinstance(answer, dict) else None
        if not isinstance(urls, list) or len(urls) != count:
            raise Unavailable(f"complete_job answered {what} with the wrong number of URLs")
        return [JobUrl.from_json(item) for item in urls]

    def _post(self, what: str, body: Mapping[str, Any], *, patience: float = _PATIENCE) -> Any:
        return self._patiently(partial(self._post_once, what, body), patience)

    def _post_once(self, what: str, body: Mapping[str, Any]) -> Any:
        url = f"{self._job.endpoint.rstrip('/')}/{self._job.id}/{what}"
        headers = {"Authorization": f"Bearer {self._job.token}", **self._trace}
        refusal = f"complete_job does not accept {what} of job {self._job.id}"
        try:
            answer = self._client.post(url, json=body, headers=headers, timeout=_TIMEOUT)
        except httpx.TransportError as error:
            raise Temporary(Unavailable(f"{refusal}: {type(error).__name__}: {error}")) from error
        if answer.is_success:
            return answer.json() if answer.content else None
        if answer.status_code in _STOP and _is_problem(answer):
            raise Fenced(f"{what} of job {self._job.id}: {_detail(answer)}")
        if answer.status_code < 500 and answer.status_code not in (*_STOP, *_LATER):
            raise Invalid(f"{what} was rejected ({answer.status_code}): {_detail(answer)}")
        raise Temporary(Unavailable(f"{refusal}: {answer.status_code} {_detail(answer)}"))

    def _patiently(self, attempt: Callable[[], _T], patience: float) -> _T:
        """Retry for `patience` seconds after the first failure, but not beyond the job's deadline."""

        def continues(outage: Outage) -> bool:
            return outage.seconds + outage.pause <= patience and time.time() + outage.pause <= self._job.deadline

        return retry(attempt, _BACKOFF, continues=continues, sleep=self._sleep)

    def _sleep(self, seconds: float) -> None:
        if wait_until(self._cancelled, seconds, pause=0.2):
            raise Fenced(f"job {self._job.id} was cancelled")


def read_document(value: object) -> JobDocument:
    """Read a job document of any release: unknown fields are ignored, and null is the default. Raises Unavailable."""
    problem = "complete_job answered start without a job document"
    if not isinstance(value, dict):
        raise Unavailable(problem)
    try:
        return decoding.convert({name: field for name, field in value.items() if field is not None}, JobDocument)
    except msgspec.ValidationError as error:
        raise Unavailable(f"{problem}: {error}") from error


def _check_encoding(headers: httpx.Headers, path: str) -> None:
    """Raises Invalid if the store would send other bytes than it has listed, or than the file's name promises."""
    is_sent_packed = headers.get("content-encoding") == "gzip"
    is_stored_packed = is_sent_packed or headers.get("x-goog-stored-content-encoding") == "gzip"
    if is_stored_packed and not (is_sent_packed and path.lower().endswith((".gz", ".tgz"))):
        raise Invalid(f"{path} has Content-Encoding: gzip in the bucket: upload it again without that header")


def _is_problem(answer: httpx.Response) -> bool:
    """Whether an error comes from complete_job itself, which sends a JSON object.

    A proxy sends other bodies if it can't reach complete_job, for example during a restart.
    """
    try:
        return isinstance(answer.json(), dict)
    except ValueError:
        return False


def _detail(answer: httpx.Response) -> str:
    try:
        return str(answer.json().get("detail") or answer.json().get("title"))[:500]
    except (ValueError, AttributeError):
        return answer.text[:200]
