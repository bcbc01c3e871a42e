"""Valid and invalid requests, generated from the OpenAPI document, against the running stack.

Two kinds of Schemathesis checks are disabled: that all data allowed by the schema is accepted (the schema can't express
that a digest must fit its size, or that reserved file names are invalid), and those that need several users or deleted
resources, which the access tests cover.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote

import pytest
import requests
import schemathesis
from hypothesis import HealthCheck, Phase, assume, settings
from schemathesis.checks import not_a_server_error
from schemathesis.config import SchemathesisConfig
from schemathesis.specs.openapi.checks import (
    allow_header_conformance,
    content_type_conformance,
    ignored_auth,
    missing_required_header,
    negative_data_rejection,
    response_headers_conformance,
    response_schema_conformance,
    status_code_conformance,
    unsupported_method,
)

from harness.machines.machine import Machine
from harness.paths import ROOT
from harness.seed import SEED

pytestmark = pytest.mark.exhaustive

CHECKS = [
    not_a_server_error,
    status_code_conformance,
    content_type_conformance,
    response_schema_conformance,
    response_headers_conformance,
    negative_data_rejection,
    missing_required_header,
    unsupported_method,
    allow_header_conformance,
    ignored_auth,
]
EXAMPLES = 8  # random requests per operation, in addition to those that Schemathesis derives from the schema
SECONDS = 20.0  # per request

CONFIG = SchemathesisConfig.from_dict(
    {
        "generation": {"max-examples": EXAMPLES, "no-shrink": True},
        # A generated image name gets 503 on a machine without a container engine.
        "checks": {"not_a_server_error": {"expected-statuses": ["2xx", "3xx", "4xx", "503"]}},
    }
)
if SEED:  # it takes precedence over `derandomize`
    CONFIG.update(seed=SEED, max_failures=None)
schema = schemathesis.openapi.from_dict(json.loads((ROOT / "docs" / "openapi.json").read_text()), config=CONFIG)


class Served:
    """The stack, one of its public assets, and a token for each kind of caller."""

    def __init__(self, stack: Machine) -> None:
        profile = json.loads(stack.layout.profile.read_text())
        self.url = profile["url"].removesuffix("/{function}")
        folder = stack.home / "schemathesis"
        folder.mkdir()
        (folder / "a.csv").write_text("1,2\n")
        self.asset = stack.json("dataset", "add", str(folder), "--name", "schemathesis", "--visibility", "public")["id"]
        described = json.loads(stack.layout.settings.read_text())
        self.tokens = {
            "token": profile["token"],
            "events": Path(described["event_token_file"]).read_text().strip(),
            "job": "0" * 64,
        }
        self.session = requests.Session()
        self.session.trust_env = False


@pytest.fixture(scope="module")
def served(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Served]:
    stack = Machine(tmp_path_factory.mktemp("schemathesis"))  # generated requests would disturb other tests
    with stack.running():
        found = Served(stack)
        with found.session:
            yield found


@schema.parametrize()
@settings(
    max_examples=EXAMPLES,
    deadline=None,
    derandomize=True,
    phases=[Phase.explicit, Phase.generate],
    suppress_health_check=list(HealthCheck),
)
def test_responses_conform_to_the_openapi_document(case: schemathesis.Case, served: Served) -> None:
    # functions-framework answers paths with a line feed itself, before any function is called.
    assume(not any("\n" in unquote(str(value)) for value in (case.path_parameters or {}).values()))
    ways = {name for way in case.operation.definition.raw.get("security", ()) for name in way}
    is_event = case.media_type == "application/cloudevents+json" or ways == {"events"}
    token = served.tokens["events" if is_event else "job" if "job" in ways else "token"]
    checks = CHECKS
    if "ref" in (case.path_parameters or {}) and len(str(case.path_parameters["ref"])) % 2:
        case.path_parameters["ref"] = served.asset
        # This can make an invalid request valid.
        checks = [check for check in CHECKS if check.__name__ != "negative_data_rejection"]
    case.call_and_validate(
        base_url=served.url,
        session=served.session,
        headers={"Authorization": f"Bearer {token}"},
        checks=checks,
        timeout=SECONDS,
    )
