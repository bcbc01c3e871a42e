"""The OpenAPI document of all HTTP functions.

It is derived from their routes and polyshare.core.api. Its examples are the requests in
harness/example_requests/<function>/, which the tests also send.
"""

from __future__ import annotations

import ast
import importlib
import inspect
import json
import re
from collections.abc import Iterator
from functools import cache
from importlib.metadata import version
from itertools import pairwise
from pathlib import Path
from typing import Any

import msgspec

from polyshare import errors
from polyshare.core import api
from polyshare.core.events import ROUTES
from polyshare.core.http.problems import PROBLEM, title_of
from polyshare.registry.auth.tokens import AUDIENCE
from polyshare.registry.mlaas.function import BasicAuthFunction
from polyshare.registry.web import FUNCTIONS
from polyshare.registry.web.files.form_files import FILE_FIELDS
from polyshare.registry.web.function import ApiFunction, EventFunction
from polyshare.registry.web.route import Content, Route

API = tuple(name for name in FUNCTIONS if name not in ("page", "hf"))  # the functions with our own interface
REQUESTS = Path(__file__).parents[1] / "harness" / "example_requests"
_SCHEMAS = "#/components/schemas/"
_BYTES = {"type": "string", "format": "binary", "contentMediaType": "application/octet-stream"}
# For a choice between an object and an array, openapi-generator writes Java that doesn't compile.
_ANY_JSON = {"description": "An object or an array."}
# Generated clients give a user's token to any one of the bearer schemes, so only `token` is declared as such.
_BEARER = {"type": "apiKey", "in": "header", "name": "Authorization"}
_DOWNLOADS = ("application/octet-stream", "application/x-tar")
_WIDE_FORMATS = {"number": "double", "integer": "int64"}
_REFERENCE = {"type": "string", "minLength": 1, "maxLength": 200}
_PATH_PARAMETERS: dict[str, tuple[dict[str, Any], str]] = {
    "ref": (_REFERENCE, "UUID, org/name, org/name@version or org/name@alias"),
    "path": ({"type": "string", "minLength": 1}, "path of a file in the asset"),
    "id": (_REFERENCE, "UUID of the asset, or of the caller's own upload"),
    "type": ({"enum": ["model", "model_unverified", "dataset"]}, "type of asset, as the original platform calls it"),
    "address": ({"type": "string", "pattern": "^0x[0-9a-fA-F]{40}$"}, "address of the asset's contract"),
    "webhook": (_REFERENCE, "id of the webhook"),
    "job": (_REFERENCE, "UUID of the job"),
    "root": ({"type": "string", "pattern": "^[0-9a-f]{64}$"}, "content root of a manifest"),
    "name": ({"type": "string", "pattern": api.NAME}, "name without its organisation"),
}
# openapi-python-client's module for two kinds of body lacks an import, unless the operation has an optional parameter.
_TRACEPARENT = {
    "name": "traceparent",
    "in": "header",
    "description": "the W3C trace that the request continues",
    "schema": {"type": "string"},
}
_ABOUT = """\
Clients address functions by a URL template: `http://127.0.0.1:8080/{function}` for the embedded stack, or one host a
function, `https://{function}.models.example.org`; there the first segment of the paths below is not part of the path.

Errors are RFC 9457 problem documents with a stable `type`. Without read access, an asset appears not to exist. After a
429 or 503 response, retry after the time in Retry-After."""


def document() -> dict[str, Any]:
    """The OpenAPI 3.1 document."""
    paths: dict[str, Any] = {}
    used: list[type[Any]] = [api.Problem]
    for function in (_load(name) for name in API):
        for route in function.routes:
            bodies = [route.body] if _fields(route) else []
            used += [kind for kind in (*bodies, *route.answers.values()) if kind not in (None, Content, object)]
            path = f"/{function.name}{route.path.rstrip('/')}".replace(":path", "")
            paths.setdefault(path, {})[route.method.lower()] = _operation(function, route)
        if isinstance(function, EventFunction):
            post = paths.setdefault(f"/{function.name}", {}).setdefault("post", {})
            _add_event(function, post)
    return {
        "openapi": "3.1.0",
        "info": {"title": "polyshare", "version": version("polyshare"), "description": _ABOUT},
        "servers": [
            {"url": "http://127.0.0.1:8080", "description": "the embedded stack, polyshare up"},
            {
                "url": "https://{host}",
                "description": "a platform with all functions below one host",
                "variables": {"host": {"default": "models.example.org"}},
            },
        ],
        "tags": [{"name": name, "description": _about(name)} for name in API],
        "paths": paths,
        "components": {
            "schemas": _schemas(used),
            "responses": dict(_problems()),
            "securitySchemes": {
                "token": {
                    "type": "http",
                    "scheme": "bearer",
                    "bearerFormat": "JWT",
                    "description": f"of the registry's OIDC issuer, audience {AUDIENCE}; claim orgs: "
                    "{organisation: reader | publisher | admin}",
                },
                "basic": {
                    "type": "http",
                    "scheme": "basic",
                    "description": "the same token as password; any user name",
                },
                "job": _BEARER | {"description": "Bearer, and the token of one attempt of one job"},
                "events": _BEARER | {"description": "Bearer, and the platform's event token"},
            },
        },
    }


def example(function: str, operation: str) -> dict[str, Any]:
    """The example request of an operation, by the name of its handler; "event" for the event example."""
    text = (REQUESTS / function / f"{operation}.json").read_text()
    found: dict[str, Any] = json.loads(text)
    return found


def _load(name: str) -> ApiFunction:
    function: ApiFunction = importlib.import_module(f"functions.{name}.handler").function
    return function


def _about(name: str) -> str:
    text = (importlib.import_module(f"functions.{name}.handler").__doc__ or "").partition(": ")[2]
    return " ".join(text.split())


def _operation(function: ApiFunction, route: Route) -> dict[str, Any]:
    name = getattr(route.handler, "__name__", "")
    shown = example(function.name, name)
    summary = " ".join((route.handler.__doc__ or "").split())
    operation: dict[str, Any] = {
        "operationId": f"{function.name}.{name}",
        "tags": [function.name],
        "summary": summary.rstrip("."),
        "security": _security(function, route),
    }
    parameters = [*_path_parameters(route), *_query_parameters(route)]
    for parameter in parameters:
        value = shown.get(parameter["in"], {}).get(parameter["name"])
        if value is not None:
            parameter["example"] = value
    if api.Uploading in route.answers.values():
        parameters.append(
            {
                "name": "Idempotency-Key",
                "in": "header",
                "description": "a repeated request with the same key continues the first registration",
                "schema": {"type": "string", "minLength": 1, "maxLength": 255},
            }
        )
    if route.file and route.body is not None:
        parameters.append(_TRACEPARENT)
    if parameters:
        operation["parameters"] = parameters
    if route.body is not None:
        named = {"$ref": _SCHEMAS + route.body.__name__} if _fields(route) else _ANY_JSON
        content = {"schema": named, "example": shown["body"]}
        required = any(field.required for field in _fields(route))
        operation["requestBody"] = {"required": required, "content": {"application/json": content}}
    if route.file:
        body = operation.setdefault("requestBody", {"required": True, "content": {}})
        body["content"]["multipart/form-data"] = {"schema": _form(route), "example": shown["form"]}
    operation["responses"] = {str(status): _answer(kind) for status, kind in sorted(route.answers.items())}
    operation["responses"] |= {
        str(s): {"$ref": f"#/components/responses/{s}"} for s in sorted(_failures(function, route))
    }
    return operation


def _form(route: Route) -> dict[str, Any]:
    """The schema of a form: the fields of the JSON body, if there is one, with files instead of their list."""
    if route.body is None:
        return {"type": "object", "required": [route.file], "properties": {route.file: _BYTES}}
    schema = _schemas([route.body])[route.body.__name__]
    fields = {name: _without_null(one) for name, one in schema["properties"].items() if name not in ("files", "source")}
    for name, description in FILE_FIELDS[route.body].items():
        kind = _BYTES if name == "archive" else {"type": "array", "items": _BYTES}
        fields[name] = kind | {"description": description}
    required = [name for name in schema.get("required", []) if name in fields]
    return {"type": "object", "required": required, "properties": fields}


def _schemas(kinds: list[Any]) -> dict[str, Any]:
    """The schemas by name. A field's description is the string that follows it in the source."""
    _, schemas = msgspec.json.schema_components(dict.fromkeys(kinds), ref_template=_SCHEMAS + "{name}")
    for name, schema in schemas.items():
        for base in getattr(getattr(api, name, None), "__mro__", ()):
            if base.__module__.startswith(api.__name__):
                for field, text in _descriptions(base):
                    schema["properties"].get(field, {})["description"] = text
        if api.Request in getattr(getattr(api, name, None), "__mro__", ()):
            for field in schema["properties"].values():
                _describe_default(field)
    _complete(schemas)
    return schemas


def _describe_default(field: dict[str, Any]) -> None:
    """Generators make a field with a `default` a required one, or send that value even if the user chose none."""
    default = field.pop("default", None)
    if default not in (None, "", [], {}):
        field["description"] = f"{field.get('description', '')} Default: {json.dumps(default)}.".lstrip()


def _complete(schema: object) -> None:
    """Add what generators need: the items of each array, and 64 bits for numbers, since 32 can't hold a time."""
    if isinstance(schema, list):
        for inner in schema:
            _complete(inner)
    if not isinstance(schema, dict):
        return
    if schema.get("default", ...) is None:  # openapi-generator would refer to a class for null that it doesn't write
        del schema["default"]
    kind = schema.get("type")
    if kind == "array" and "prefixItems" not in schema:
        schema.setdefault("items", {})
    if isinstance(kind, str) and kind in _WIDE_FORMATS:
        schema["format"] = _WIDE_FORMATS[kind]
    _complete(list(schema.values()))


def _without_null(field: dict[str, Any]) -> dict[str, Any]:
    """A form leaves a field out instead."""
    if "anyOf" not in field:
        return field
    choices = [choice for choice in field["anyOf"] if choice != {"type": "null"}]
    others = {name: value for name, value in field.items() if name != "anyOf"}
    return others | (choices[0] if len(choices) == 1 else {"anyOf": choices})


@cache
def _descriptions(kind: Any) -> list[tuple[str, str]]:
    return [
        (ast.unparse(field.target), " ".join(ast.literal_eval(after.value).split()))
        for field, after in pairwise(ast.iter_child_nodes(ast.parse(inspect.getsource(kind)).body[0]))
        if isinstance(field, ast.AnnAssign) and isinstance(after, ast.Expr)
    ]


def _add_event(function: ApiFunction, post: dict[str, Any]) -> None:
    """Describe the events that a function subscribes to. Generators ignore the extension in a user's operation."""
    types = [kind for kind, subscribers in ROUTES.items() if function.name in subscribers]
    event = {
        "schema": {
            "type": "object",
            "required": ["specversion", "id", "source", "type"],
            "properties": {
                "specversion": {"const": "1.0"},
                "id": {"type": "string", "minLength": 1},
                "source": {"type": "string", "minLength": 1},
                "type": {"type": "string", "minLength": 1, "examples": types},
                "subject": {"type": ["string", "null"]},
                "data": {"type": ["object", "null"]},
            },
        },
        "example": example(function.name, "event")["body"],
    }
    body = {"required": True, "content": {"application/cloudevents+json": event}}
    if post:
        post["description"] = f"Also accepts CloudEvents 1.0 with the platform's event token: {', '.join(types)}."
        post["x-event-body"] = body
        return
    post |= {"operationId": f"{function.name}.event", "tags": [function.name], "security": [{"events": []}]}
    post |= {"summary": f"Handle a CloudEvent 1.0: {', '.join(types)}", "responses": {}}
    post["requestBody"] = body
    post["responses"]["204"] = {"description": "The event was handled, now or before"}
    post["responses"] |= {str(s): {"$ref": f"#/components/responses/{s}"} for s in (400, 401, 413, 415, 500, 503)}
    post["responses"] = dict(sorted(post["responses"].items()))


def _path_parameters(route: Route) -> Iterator[dict[str, Any]]:
    for name in re.findall(r"{(\w+)", route.path):
        schema, description = _PATH_PARAMETERS[name]
        yield {"name": name, "in": "path", "description": description, "schema": schema, "required": True}


def _query_parameters(route: Route) -> Iterator[dict[str, Any]]:
    for field in msgspec.structs.fields(route.query):
        schema = msgspec.json.schema(field.type)
        description = schema.pop("description")
        for enum in schema.pop("$defs", {}).values():  # a reference to these would not resolve in the document
            schema = {"enum": enum["enum"]}
        if "enum" in schema:
            schema.pop("type", None)  # the values imply it
        _complete(schema)
        yield {"name": field.encode_name, "in": "query", "description": description, "schema": schema}


def _security(function: ApiFunction, route: Route) -> list[dict[str, Any]]:
    if route.auth == "job":
        return [{"job": []}]
    if route.auth == "platform":
        return [{"events": []}]
    ways: list[dict[str, Any]] = [{"token": []}]
    if isinstance(function, BasicAuthFunction):
        ways.append({"basic": []})
    if route.auth == "anyone":
        ways.append({})
    return ways


def _fields(route: Route) -> tuple[Any, ...]:
    """The fields of a body with a schema; none for a free-form body."""
    described = isinstance(route.body, type) and issubclass(route.body, msgspec.Struct)
    return msgspec.structs.fields(route.body) if described else ()


def _answer(kind: type[Any] | None) -> dict[str, Any]:
    if kind is None:
        return {"description": "Done"}
    if kind is Content:
        return {"description": "The bytes", "content": {media: {"schema": _BYTES} for media in _DOWNLOADS}}
    if kind is object:
        return {"description": "JSON", "content": {"application/json": {"schema": _ANY_JSON}}}
    about = next(iter((kind.__doc__ or "").strip().splitlines()), "") or kind.__name__
    schema = {"schema": {"$ref": _SCHEMAS + kind.__name__}}
    return {"description": about, "content": {"application/json": schema}}


def _failures(function: ApiFunction, route: Route) -> set[int]:
    failures = {400, 401, 429, 500, 503}
    if route.method != "GET":
        failures |= {403, 409, 413, 415}
    if isinstance(function, BasicAuthFunction):
        failures |= {403, 404, 409, 410, 422}
    if _names_assets(route):
        failures |= {403, 404, 409, 410}
    if "{" in route.path or any(field.name == "person" for field in _fields(route)):
        failures |= {404}
    if route.auth == "user":
        failures |= {403}
    if any("files" in f.name or f.name == "source" for f in _fields(route)):
        failures |= {422}
    return failures


def _names_assets(route: Route) -> bool:
    """Whether the path, the query or the body of a request refers to an asset."""
    if "{ref}" in route.path or "{id}" in route.path:
        return True
    if "asset" in route.query.__struct_fields__:
        return True
    return route.body in (api.RegisterModel, api.RegisterImportedModel, api.Translate, api.Evaluate)


def _problems() -> Iterator[tuple[str, Any]]:
    """The error responses by status."""
    kinds = {
        kind.status: kind
        for kind in vars(errors).values()
        if isinstance(kind, type) and issubclass(kind, errors.PolyshareError) and kind is not errors.Misconfigured
    }
    for status, kind in sorted(kinds.items()):
        answer: dict[str, Any] = {
            "description": f"{title_of(kind)}. Its type is {PROBLEM}{kind.slug}",
            "content": {"application/problem+json": {"schema": {"$ref": _SCHEMAS + "Problem"}}},
        }
        if issubclass(kind, errors.Unavailable):
            answer["headers"] = {"Retry-After": {"schema": {"type": "integer"}, "description": "seconds"}}
        if kind is errors.Unauthenticated:
            answer["headers"] = {"WWW-Authenticate": {"schema": {"type": "string"}}}
        yield str(status), answer
