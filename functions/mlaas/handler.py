"""mlaas: the REST API of the original platform, for its clients; also at the root of the embedded stack.

Clients can send the token as an HTTP Basic password. docs/mlaas.md lists the differences between the platforms.
"""

from collections.abc import Iterator
from typing import Annotated, Any
from urllib.parse import quote

from polyshare.core.domain.assets import Kind
from polyshare.errors import Invalid
from polyshare.registry.mlaas import bodies, operations
from polyshare.registry.mlaas.function import BasicAuthFunction
from polyshare.registry.operations.reading.content import archive, open_content, read
from polyshare.registry.web.files.form import form_parts
from polyshare.registry.web.query import Query, documented
from polyshare.registry.web.route import Answer, Call, Content, Route


class VerifyQuery(Query, frozen=True):
    res_hash: Annotated[str, documented("the hash to compare, as 64 hex digits", minLength=64, maxLength=80)] = ""
    type: Annotated[
        str,
        documented("type of asset, as the original platform calls it", enum=["model", "model_unverified", "dataset"]),
    ] = ""


def dataset(call: Call[bodies.ReserveDataset]) -> Answer:
    """Reserve a dataset's id; its files are uploaded to the inbox bucket, below that id."""
    return Answer(201, operations.reserve_dataset(call.ports, call.caller, call.body))


def dataset_bytes(call: Call) -> Answer:
    """The dataset's file, or a tar archive of its files."""
    return _content(call, Kind.DATASET)


def model(call: Call[bodies.ReserveModel]) -> Answer:
    """Reserve an id for a model with its dataset and training image; /train registers it."""
    return Answer(201, operations.reserve_model(call.ports, call.caller, call.body))


def unverified(call: Call[bodies.ReserveUnverified]) -> Answer:
    """Reserve an id for a model trained elsewhere; PUT registers it."""
    return Answer(201, operations.reserve_unverified(call.ports, call.caller, call.body))


def admit(call: Call) -> None:
    """Check that this is the caller's own unverified model before the file is uploaded."""
    operations.own(call.ports, call.caller, call.path["id"], Kind.IMPORTED_MODEL)


def put(call: Call) -> Answer:
    """Upload the file of an unverified model and register it. Idempotent."""
    assert call.stream is not None
    files = (part for part in form_parts(call.headers, call.stream) if part.filename is not None)
    file = next(files, None)
    if file is None or file.name != "model":
        raise Invalid("the form has no file in its field model")

    def content() -> Iterator[bytes]:
        yield from file.content
        if next(files, None):
            raise Invalid("the form has several files: send one")

    name = file.filename or ""
    return Answer(200, operations.put_model(call.ports, call.caller, call.path["id"], name, content(), call.length))


def model_bytes(call: Call) -> Answer:
    """The model's file, or a tar archive of its files."""
    return _content(call, Kind.MODEL, Kind.IMPORTED_MODEL)


def metadata(call: Call) -> Answer:
    """The description of a model, also while it is only reserved."""
    return Answer(200, operations.describe(call.ports, call.caller, call.path["id"]))


def train(call: Call[dict[str, Any]]) -> Answer:
    """Register a reserved model with these hyperparameters and start its training. Idempotent."""
    parameters = call.body
    if set(parameters) == {"params"} and isinstance(parameters["params"], dict):
        parameters = parameters["params"]
    return Answer(202, operations.train(call.ports, call.caller, call.path["id"], parameters))


def find_contract(call: Call[bodies.FindContract]) -> Answer:
    """The contract of an asset. It exists since the registration; this call does not create one."""
    return Answer(200, operations.contract_of(call.ports, call.caller, call.path["type"], call.body))


def read_contract(call: Call) -> Answer:
    """How the asset at an address was registered, and its contract's state, read from a ledger node."""
    return Answer(200, operations.read_contract(call.ports, call.caller, call.path["type"], call.path["address"]))


def verify_contract(call: Call[None, VerifyQuery]) -> Answer:
    """Whether the contract at an address commits to content with this hash, checked on a ledger node."""
    query = call.query
    if not query.res_hash:
        raise Invalid("set the hash to compare with ?res_hash=")
    return Answer(
        200, operations.verify(call.ports, call.caller, call.path["address"], query.res_hash, query.type or None)
    )


def _content(call: Call, *kinds: Kind) -> Answer:
    row, blobs = open_content(call.ports, call.caller, call.path["id"], *kinds)
    if len(blobs) == 1:
        entry, key = blobs[0]
        size, pieces = entry.size, read(call.ports, key, entry.size)
        kind, name, etag = "application/octet-stream", entry.path.rpartition("/")[2], str(entry.digest)
    else:
        size, pieces = archive(call.ports, blobs)
        kind, name, etag = "application/x-tar", f"{row.id}.tar", (row.result_root or row.sealed.content_root).hex()
    disposition = f"attachment; filename*=UTF-8''{quote(name, safe='')}"
    return Answer(200, Content(pieces, size, kind, {"etag": f'"{etag}"', "content-disposition": disposition}))


function = BasicAuthFunction(
    "mlaas",
    [
        Route("POST", "/dataset", dataset, {201: bodies.DatasetReserved}, body=bodies.ReserveDataset),
        Route("GET", "/dataset/{id}", dataset_bytes, {200: Content}, auth="anyone"),
        Route("POST", "/model", model, {201: bodies.ModelReserved}, body=bodies.ReserveModel),
        Route("POST", "/model/unverified", unverified, {201: bodies.ModelReserved}, body=bodies.ReserveUnverified),
        Route("PUT", "/model/{id}", put, {200: bodies.ModelAccepted}, file="model", admit=admit),
        Route("GET", "/model/{id}", model_bytes, {200: Content}, auth="anyone"),
        Route("GET", "/model/{id}/metadata", metadata, {200: bodies.ModelDescription}, auth="anyone"),
        Route("POST", "/train/{id}", train, {202: bodies.ModelAccepted}, body=dict[str, Any]),
        Route("POST", "/contract/{type}", find_contract, {200: bodies.ContractFound}, body=bodies.FindContract),
        Route("GET", "/contract/{type}/{address}", read_contract, {200: bodies.ContractDescription}, auth="anyone"),
        Route(
            "POST",
            "/contract/{address}/verify",
            verify_contract,
            {200: bodies.ContractVerified},
            auth="anyone",
            query=VerifyQuery,
        ),
    ],
)
mlaas = function.serve
