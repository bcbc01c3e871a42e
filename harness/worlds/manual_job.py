"""A job on the fakes of world.py whose outputs the test chooses."""

from hashlib import sha256

from harness.worlds.world import ANONYMOUS, Files
from polyshare.core.api.complete_job import WORK_UPLOAD_PREFIX
from polyshare.registry.ports import Signed
from polyshare.runner.jobs.record import RunRecord


class ManualJob:
    """Starts the only queued job."""

    def __init__(self, world):
        world.deliver()
        self.world = world
        (self.job,) = world.runner.queue.values()
        self.document = self._post("start", attempt=self.job.attempt)
        self._post("progress", attempt=self.job.attempt, stage="running")

    def log(self, tail):
        self._post("progress", attempt=self.job.attempt, stage="running", log_tail=tail)

    def complete(self, files, report=None, work=None, *, prefix=WORK_UPLOAD_PREFIX, wheels=(), recorded={}, **more):  # noqa: B006
        job, inputs = self.job, self.document.inputs
        run = RunRecord(job.id, job.attempt, job.action, "test", inputs=inputs, wheels=wheels, **recorded)
        parts = {"files": self._upload(files), "report": self._upload(report), "work": self._upload(work, prefix)}
        more.setdefault("outcome", "trained")
        self._post("complete", attempt=self.job.attempt, run=run.statement([]), **parts, **more)
        self.world.runner.queue.clear()
        self.world.settle()

    def _upload(self, contents, prefix=""):
        files = Files(contents or {})
        for path, whole in files.contents.items():
            for number, data in enumerate(files.parts(path), 1):
                part = {"path": prefix + path, "size": len(whole), "part": number, "sha256": sha256(data).hexdigest()}
                (url,) = self._post("outputs", parts=[part]).urls
                assert self.world.store.request("PUT", Signed(url.url, url.headers), data) == 200
        return files.listed()

    def _post(self, route, **body):
        return self.world.post("complete_job", f"/{self.job.id}/{route}", body, ANONYMOUS, token=self.job.token)
