"""Each route that leads to an asset, with its rule from rule.py and a request for it."""

import json
import re
from dataclasses import dataclass, field
from urllib.parse import urlencode

from harness.paths import HARNESS
from harness.worlds.world import IMAGE, Files
from polyshare.core.domain.assets import Role

KINDS = DATASET, MODEL, IMPORTED, TRANSLATION = "dataset", "model", "imported_model", "translation"
NAMED, ONNX = (DATASET, MODEL, IMPORTED), (IMPORTED, TRANSLATION)
SECRET = "s3cret"
FILES = {"model.onnx": SECRET.encode(), "in/a.png": SECRET.encode()}
NEW = Files({"new.bin": b"new"}).listed(inline=True)
CONFORM = json.loads((HARNESS / "example_requests/translate/conform.json").read_text())["body"]


@dataclass
class Door:
    """`<name>` in the request stands for a value of the asset. Without `shows`, a success is an open door."""

    rule: str
    kinds: tuple = KINDS
    body: object = None
    query: dict = field(default_factory=dict)
    path: dict = field(default_factory=dict)
    shows: str = ""
    needs: object = lambda caller, facts: True


def reads_inputs(caller, facts):
    return caller.subject == facts.owner or not facts.trained_on_private_data


def publishes(caller, facts):
    return max(caller.organisations.values(), default=0) >= Role.PUBLISHER


def publishes_here(caller, facts):
    return (caller.role("acme") or 0) >= Role.PUBLISHER


def is_partner(caller, facts):
    return publishes_here(caller, facts) or (publishes(caller, facts) and facts.shared_with >= {*caller.organisations})


def administers(caller, facts):
    return caller.role("acme") == Role.ADMIN


def reads(caller, facts):
    return facts.reads(caller)


REQUIRE = {"alias": "gated", "dataset": "<rows>", "where": ["f1>0"]}
TRAINING = {"developer_id": "1", "organization_id": "acme", "train_image": IMAGE}
DOORS = {
    "catalogue GET /": Door("listed", shows="<id>"),
    "catalogue GET /content/{root}": Door("warned", shows="<id>"),
    "catalogue GET /{ref}/lineage": Door("standing"),
    "evaluate POST /": Door("evaluate", (DATASET,), {"model": "<scorer>", "dataset": "<id>"}, needs=publishes),
    "evaluate GET /{id}": Door("standing", ()),  # tests/security/test_evaluate_only.py opens it
    "evaluate GET /{ref}/evaluations": Door("scores"),
    "evaluate GET /{ref}/leaderboard": Door("scores", (DATASET,)),
    "fetch_asset GET /{ref}": Door("warned"),
    "fetch_asset GET /{ref}/work": Door("warned", (), shows="digest"),  # test_work_files.py opens it
    "fetch_asset GET /{ref}/log": Door("warned", shows="resumed", needs=reads_inputs),
    "fetch_asset POST /{ref}/urls": Door("use", body={"paths": ["<path>"]}),
    "fetch_asset GET /{ref}/files/{path:path}": Door("use"),
    "fetch_asset GET /{ref}/archive.tar": Door("use", query={"wait": "0"}),
    "fetch_asset GET /{ref}/onnx.tar": Door("use", (MODEL, TRANSLATION), query={"wait": "0"}),
    "fetch_asset GET /{ref}/triton/{name}.tar": Door("use", ONNX),
    "fetch_asset POST /{ref}/delivery": Door("govern", body={}, needs=reads),
    "fetch_asset POST /{ref}/delivery.tar": Door("govern", body={}, needs=reads),
    "register_model GET /environment/{ref}": Door("standing"),
    "govern GET /audit": Door("govern", query={"asset": "<id>"}),
    "govern GET /{ref}/grants": Door("govern"),
    "govern GET /{ref}/impact": Door("govern"),
    "govern GET /{ref}/aliases": Door("standing"),
    "govern POST /{ref}/share": Door("govern", body={"organisation": "third"}),
    "govern POST /{ref}/unshare": Door("govern", body={"organisation": "other"}),
    "govern POST /{ref}/visibility": Door("govern", body={"visibility": "public"}),
    "govern POST /{ref}/alias": Door("govern", body={"alias": "best"}),
    "govern POST /{ref}/unalias": Door("govern", NAMED, path={"ref": "acme%2F<name>@live"}),
    "govern POST /{ref}/require": Door("govern", body=REQUIRE, needs=administers),
    "govern POST /{ref}/unrequire": Door("govern", body={"alias": "gated"}, needs=administers),
    "govern POST /{ref}/retrain": Door("govern", body={"alias": "gated", "dataset": None}, needs=administers),
    "govern POST /{ref}/cancel": Door("govern"),
    "govern POST /{ref}/revoke": Door("govern", body={"reason": "backdoor"}),
    "govern POST /{ref}/erase": Door("govern", body={"confirm": "no"}),
    "govern POST /{ref}/prune": Door("govern", NAMED, {"keep": 1}, path={"ref": "acme%2F<name>"}),
    "govern POST /{ref}/attest": Door("warned", (MODEL, TRANSLATION), {"outcome": "MATCH", "machine": {"cpu": "x"}}),
    "hf GET /api/{kind}": Door("use", NAMED, shows="acme/<name>"),
    "hf GET /api/{kind}/{org}/{name}": Door("use"),
    "hf GET /api/{kind}/{org}/{name}/revision/{revision}": Door("use"),
    "hf GET /api/{kind}/{org}/{name}/tree/{revision}": Door("use"),
    "hf GET /api/{kind}/{org}/{name}/tree/{revision}/{path:path}": Door(
        "use", (DATASET, IMPORTED), path={"path": "in"}
    ),
    "hf POST /api/{kind}/{org}/{name}/paths-info/{revision}": Door("use", body="paths=<path>"),
    "hf GET /api/{kind}/{org}/{name}/auth-check": Door("use"),
    "hf GET /api/{kind}/{org}/{name}/auth-check/write": Door("use", needs=publishes_here),
    "hf GET /api/{kind}/{org}/{name}/commits/{revision}": Door("use"),
    "hf GET /api/{kind}/{org}/{name}/refs": Door("use"),
    "hf GET /{org}/{name}/resolve/{revision}/{path:path}": Door("use", (MODEL, *ONNX)),
    "hf GET /{kind}/{org}/{name}/resolve/{revision}/{path:path}": Door("use"),
    "hf POST /api/{kind}/{org}/{name}/preupload/{revision}": Door(
        "use",
        NAMED,
        {"files": [{"path": "<path>", "size": 2**30}]},
        path={"revision": "main"},
        shows="<sha256>",
        needs=publishes_here,
    ),
    "mlaas GET /dataset/{id}": Door("use", (DATASET,)),
    "mlaas GET /model/{id}": Door("use", (MODEL, IMPORTED)),
    "mlaas GET /model/{id}/metadata": Door("warned", (MODEL, IMPORTED)),
    "mlaas POST /model": Door(
        "standing", (DATASET,), {"model_params": TRAINING, "data_params": {"dataset_id": "<id>"}}, needs=publishes_here
    ),
    "mlaas POST /contract/{type}": Door("standing", NAMED, {"id": "<id>"}),
    "mlaas GET /contract/{type}/{address}": Door("warned", NAMED),
    "mlaas POST /contract/{address}/verify": Door("warned", NAMED, query={"res_hash": "<root>"}),
    "page GET /": Door("listed", query={"versions": "all"}, shows="<id>"),
    "page GET /assets/{ref}": Door("warned", query={"tab": "files"}, shows="<sha256>"),
    "page GET /assets/{ref}/files/{path:path}": Door("use"),
    "page GET /assets/{ref}/archive.tar": Door("use", query={"wait": "0"}),
    "page GET /assets/{ref}/polyshare.json": Door("warned", shows="<address>"),
    "page GET /assets/{ref}/impact": Door("govern"),
    "page GET /assets/{ref}/file": Door("use", (DATASET, IMPORTED), query={"path": "in/a.png"}),
    "page GET /assets/{ref}/try": Door("use", (DATASET, *ONNX)),
    "page GET /assets/{ref}/onnx": Door("use", (DATASET, *ONNX)),
    "page POST /assets/{ref}/alias": Door("govern", body="alias=best"),
    "page POST /assets/{ref}/{action}": Door("govern", body="reason=backdoor", path={"action": "revoke"}),
    "page GET /compare": Door("warned", query={"refs": "<id>,<id>"}),
    "page GET /train": Door("warned", (MODEL,), query={"like": "<id>"}, needs=publishes),
    "page POST /train": Door("use", (DATASET,), f"dataset=<id>&{urlencode({'image': IMAGE})}", needs=publishes),
    "prove GET /{ref}": Door("standing"),
    "prove GET /changes": Door("standing", query={"ref": "<ref>", "wait": "1"}, shows='"spread":0.1'),
    "query_status GET /{ref}": Door("standing"),
    "register_model POST /": Door("use", body={"inputs": {"base": "<id>"}, "image": IMAGE}, needs=publishes),
    "register_model POST /imported": Door("use", (DATASET,), {"files": NEW, "trained_on": ["<id>"]}, needs=publishes),
    "translate POST /": Door("use", (MODEL, IMPORTED), {"model": "<id>", "opset": 15}, needs=is_partner),
    "translate GET /{ref}/conformance": Door("standing"),
    "translate POST /{ref}/conformance": Door(
        "warned", (), CONFORM
    ),  # tests/unit/registry/operations/governance/test_conformance.py opens it
}


def filled(template, values):
    return json.loads(re.sub(r"<(\w+)>", lambda found: values[found[1]], json.dumps(template)))


def knock(http, route, door, token, values):
    name, method, template = route.split()
    path = template.replace(":path", "").format(**values | filled(door.path, values))
    body, headers = filled(door.body, values), {}
    if isinstance(body, str):
        body, headers = body.encode(), {"content-type": "application/x-www-form-urlencoded"}
    return http.call(
        name, method, path, body, caller=None, token=token, query=filled(door.query, values), headers=headers
    )
