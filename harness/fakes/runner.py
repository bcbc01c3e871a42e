"""The fake runner: uses the real protocol and real bytes in memory, and runs one job per call.

Training returns a hash of its inputs and parameters, so it is reproducible. A parameter `fail` makes the job fail with
that reason. With a parameter `copy`, the model is the translation in its dataset, so the data decide its scores.
An exception from the transport leaves the job in the queue, like a crash.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Collection, Mapping
from io import BytesIO
from typing import Any, Protocol

from harness.fakes.evaluator import evaluate
from polyshare.core.domain.channels import channel_files
from polyshare.core.domain.hashing import digest_bytes, hash_bytes, part_count, part_range
from polyshare.core.domain.job import Job, RunnerState, RunState
from polyshare.core.domain.listing import Dropped, FileList, read
from polyshare.core.domain.manifest import LIST, Entry, is_pack, pack_path
from polyshare.errors import Conflict, Mismatch, PolyshareError
from polyshare.runner.jobs.record import RunRecord
from polyshare.runner.sandbox.limits import Limits

_OUTCOMES = {"ingest": "ingested", "train": "trained", "translate": "translated", "evaluate": "evaluated"}
_STOP = (401, 403, 404, 409, 410)


class Line(Protocol):
    """The transport to complete_job and the store."""

    def post(self, path: str, token: str, body: Mapping[str, Any]) -> tuple[int, Any]:
        """POST to `{endpoint}/{path}`: HTTP status and JSON answer."""
        ...

    def get(self, url: str, headers: Mapping[str, str]) -> bytes | None:
        """The object's bytes. None if it changed (If-Match) or does not exist."""
        ...

    def put(self, url: str, headers: Mapping[str, str], data: bytes) -> None: ...


class _Fenced(Exception):
    pass


class FakeRunner:
    """See job.Runner. Pass `queue` to a new instance to simulate a restart."""

    def __init__(self, line: Line, now: Callable[[], float], queue: dict[tuple[str, int], Job] | None = None) -> None:
        self._line = line
        self._now = now
        self.queue: dict[tuple[str, int], Job] = {} if queue is None else queue
        self._running: tuple[str, int] | None = None
        self.volume_problem = ""

    def start(self, job: Job) -> None:
        """Count a job as running, while a test plays its steps."""
        self._running = job.id, job.attempt

    def submit(self, job: Job) -> None:
        self.queue.setdefault((job.id, job.attempt), job)

    def cancel(self, job_id: str) -> None:
        for key in [key for key in self.queue if key[0] == job_id]:
            del self.queue[key]

    def state(self, job_id: str) -> RunnerState | None:
        keys = [key for key in self.queue if key[0] == job_id]
        if not keys:
            return None
        newest = max(keys, key=lambda key: key[1])
        return RunnerState(RunState.RUNNING if newest == self._running else RunState.QUEUED)

    def rescue(self, job_id: str) -> str:
        return self.volume_problem

    def run_next(self) -> bool:
        """Run the first job in the queue. Returns False if the queue is empty."""
        while self.queue:
            key, job = next(iter(self.queue.items()))
            newer = any(other[0] == key[0] and other[1] > key[1] for other in self.queue)
            if not newer and self._now() <= job.deadline:
                break
            del self.queue[key]
        else:
            return False
        self._running = key
        try:
            self._perform(job)
        finally:
            self._running = None
        self.queue.pop(key, None)
        return True

    def _perform(self, job: Job) -> None:
        document = self._post(job, "start", {"attempt": job.attempt})
        if document is None:
            return
        record = RunRecord(job.id, job.attempt, job.action, "urn:polyshare:runner:fake:1", started=self._now())
        record.limits, record.asset = Limits.from_json(document.get("limits") or {}), str(document.get("asset") or "")
        record.parameters = dict(document.get("parameters") or {})
        record.environment = str(document.get("environment") or "")
        record.inputs = dict(document.get("inputs") or {})
        reason, outputs, metadata = "", {}, {}
        try:
            inputs = self._fetch(job, document)
            if inputs is None or self._post(job, "progress", _progress(job, "running")) is None:
                return
            if job.action == "evaluate":
                outputs, metadata, reason = evaluate(document["evaluate"], inputs)
            else:
                outputs = perform(job.action, record.parameters, inputs)
            if job.action == "train":
                metadata = {"framework": record.parameters.get("framework", "fake")}
        except PolyshareError as error:
            reason = error.message
        entries = [entry_of(path, data) for path, data in sorted(outputs.items(), key=lambda item: item[0].encode())]
        for entry in entries:
            if not self._publish(job, entry, outputs[entry.path]):
                return
        completion = {
            "attempt": job.attempt,
            "outcome": "failed" if reason else _OUTCOMES[job.action],
            "reason": reason,
            "files": [entry.to_json() for entry in entries],
            "report": [],
            "metadata": metadata,
            "run": record.statement(entries, now=self._now()),
        }
        self._post(job, "complete", completion)

    def _fetch(self, job: Job, document: Mapping[str, Any]) -> dict[str, bytes] | None:
        """`<channel>/<path>` → bytes; None if this attempt is fenced."""
        try:
            if job.action == "ingest":
                return self._fetch_inbox(job, document["channels"]["inbox"][0]["digest"])
            found: dict[str, bytes] = {}
            for channel, items in (document.get("channels") or {}).items():
                own = {item["path"]: self._read(job, channel=channel, path=item["path"]) for item in items}
                for item in [item for item in items if "digest" in item and not is_pack(item["path"])]:
                    entry = Entry.from_json({key: item.get(key) for key in ("path", "size", "digest", "parts")})
                    if entry_of(entry.path, own[entry.path]) != entry:
                        raise Mismatch(f"input {channel}/{entry.path} does not match its registered digest")
                if LIST in own:
                    found |= _unpacked(channel, document["inputs"], own)
                else:
                    found |= {f"{channel}/{path}": own[path] for path in own}
            return found
        except _Fenced:
            return None

    def _fetch_inbox(self, job: Job, digest: str) -> dict[str, bytes]:
        found, listed = {}, self._read(job, channel="inbox", path=LIST)
        if str(digest_bytes(listed)) != digest:
            raise ConnectionError("the store sent wrong bytes for the list of files")
        for file in read(BytesIO(listed), Dropped):
            data = self._read(job, channel="inbox", path=file.path, etag=file.etag)
            digest = str(digest_bytes(data))
            if file.digest not in ("", digest):
                raise Mismatch(f"{file.path} has {digest}, but {file.digest} was announced")
            found[f"inbox/{file.registered_path}"] = data
        return found

    def _read(self, job: Job, **wanted: str) -> bytes:
        answer = self._post(job, "inputs", {"files": [wanted]})
        if answer is None:
            raise _Fenced
        url = answer["urls"][0]
        data = self._line.get(url["url"], url.get("headers") or {})
        if data is None:
            raise Conflict(f"object changed while it was read: {wanted['path']}")
        return data

    def _publish(self, job: Job, entry: Entry, data: bytes) -> bool:
        for part in range(1, part_count(entry.size) + 1):
            start, length = part_range(entry.size, part)
            piece = data[start : start + length]
            wanted = {"path": entry.path, "size": entry.size, "part": part, "sha256": hashlib.sha256(piece).hexdigest()}
            answer = self._post(job, "outputs", {"parts": [wanted]})
            if answer is None:
                return False
            signed = answer["urls"][0]
            if signed is not None:
                self._line.put(signed["url"], signed.get("headers") or {}, piece)
        return True

    def _post(self, job: Job, what: str, body: Mapping[str, Any]) -> Any:
        """The answer, or None if this attempt is fenced. Raises ConnectionError for other failures."""
        status, answer = self._line.post(f"{job.id}/{what}", job.token, body)
        if status in _STOP:
            return None
        if status >= 300:
            raise ConnectionError(f"{what} was answered {status}: {str(answer)[:200]}")
        return answer if answer is not None else {}


def perform(action: str, parameters: Mapping[str, Any], inputs: Mapping[str, bytes]) -> dict[str, bytes]:
    """The outputs of a job for its inputs (`<channel>/<path>` → bytes). Raises Conflict for a parameter `fail`."""
    if "fail" in parameters:
        raise Conflict(f"the training failed: {parameters['fail']}")
    if action == "ingest":
        return {name.partition("/")[2]: data for name, data in inputs.items()}
    state = hashlib.sha256(json.dumps(dict(parameters), sort_keys=True).encode())
    for name in sorted(inputs):
        state.update(name.encode() + b"\0" + hashlib.sha256(inputs[name]).digest())
    given = {name.rpartition("/")[2]: data for name, data in inputs.items()}
    if "certificate.json" in given and (action != "train" or "copy" in parameters):  # a real translation already
        return {name: given[name] for name in ("model.onnx", "certificate.json")}
    if action == "train":
        return {"model.bin": state.digest(), "signature.json": b'{"framework":"fake"}'}
    return {"model.onnx": b"onnx" + state.digest(), "certificate.json": b'{"verdict":"agrees"}'}


def _unpacked(role: str, roles: Collection[str], objects: Mapping[str, bytes]) -> dict[str, bytes]:
    """The files of an input with packs, by channel and path."""
    found = {}
    for channel, path, file in channel_files(
        role, FileList.read(BytesIO(objects[LIST])), lambda file: file.path, roles
    ):
        data = objects[file.path if file.pack is None else pack_path(file.pack)]
        found[f"{channel}/{path}"] = data[file.offset : file.offset + file.size]
    return found


def entry_of(path: str, data: bytes) -> Entry:
    """The manifest entry of bytes in memory."""
    hashed = hash_bytes(data)
    return Entry(path, hashed.digest, hashed.parts)


def _progress(job: Job, stage: str) -> dict[str, Any]:
    return {"attempt": job.attempt, "stage": stage, "log_tail": ""}
