"""complete_job: requests from running jobs, authenticated by the job's token."""

from typing import TypeVar

from polyshare.core import api
from polyshare.registry.operations.jobs import requests as jobs
from polyshare.registry.operations.jobs.attempts import begin_or_fail
from polyshare.registry.operations.jobs.results import complete as accept
from polyshare.registry.operations.jobs.results import keep_checkpoints
from polyshare.registry.web.function import ApiFunction
from polyshare.registry.web.query import Query
from polyshare.registry.web.route import Answer, Call, Handler, Route, StatusTypes

_Body = TypeVar("_Body")


def start(call: Call[api.StartJob]) -> Answer:
    """Mark the job as running and return its document."""
    return Answer(200, begin_or_fail(call.ports, call.path["job"], call.token, call.body.attempt))


def inputs(call: Call[api.AskInputUrls]) -> Answer:
    """Presigned GET URLs for the job's inputs."""
    return Answer(200, api.InputUrls(jobs.sign_inputs(call.ports.for_jobs, call.path["job"], call.token, call.body)))


def progress(call: Call[api.JobProgress]) -> Answer:
    """Report the job's stage and the end of its log."""
    must_stop = jobs.progress(call.ports, call.path["job"], call.token, call.body)
    return Answer(200, api.StopJob()) if must_stop else Answer(204)


def log(call: Call[api.ExchangeLog]) -> Answer:
    """Add to a training's log, or read what its earlier attempts and steps have added."""
    return Answer(200, jobs.exchange_log(call.ports, call.path["job"], call.token, call.body))


def outputs(call: Call[api.AskOutputUrls]) -> Answer:
    """Presigned PUT URLs for the parts of the job's outputs."""
    return Answer(200, api.UploadUrls(jobs.sign_outputs(call.ports.for_jobs, call.path["job"], call.token, call.body)))


def checkpoints(call: Call[api.KeepCheckpoints]) -> Answer:
    """Keep the uploaded checkpoints of a lost attempt for the next one."""
    keep_checkpoints(call.ports, call.path["job"], call.token, call.body)
    return Answer(204)


def complete(call: Call[api.CompleteJob]) -> Answer:
    """Report the job's result. Repeating the same report has no effect."""
    accept(call.ports, call.path["job"], call.token, call.body)
    return Answer(204)


def admit(call: Call) -> None:
    """Refuse a token that is not the job's."""
    with call.ports.catalogue.reading() as connection:
        jobs.authenticate(connection, call.ports, call.path["job"], call.token)


def _step(path: str, handler: Handler[_Body, Query], answers: StatusTypes, body: type[_Body]) -> Route:
    return Route("POST", path, handler, answers, body=body, auth="job", admit=admit)


function = ApiFunction(
    "complete_job",
    [
        _step("/{job}/start", start, {200: api.JobDocument}, body=api.StartJob),
        _step("/{job}/inputs", inputs, {200: api.InputUrls}, body=api.AskInputUrls),
        _step("/{job}/progress", progress, {200: api.StopJob, 204: None}, body=api.JobProgress),
        _step("/{job}/log", log, {200: api.StoredLog}, body=api.ExchangeLog),
        _step("/{job}/outputs", outputs, {200: api.UploadUrls}, body=api.AskOutputUrls),
        _step("/{job}/checkpoints", checkpoints, {204: None}, body=api.KeepCheckpoints),
        _step("/{job}/complete", complete, {204: None}, body=api.CompleteJob),
    ],
)
complete_job = function.serve
