"""The command line and the page sign in at a real Keycloak, in a real browser: `make test-keycloak`."""

from __future__ import annotations

import json
import os
import subprocess
import time
from collections.abc import Iterator

import pytest
from playwright.sync_api import Browser, Page, expect

from harness.machines.machine import Machine, polyshare_command
from harness.servers import keycloak

HAS_KEYCLOAK = keycloak.PROGRAM.exists() or "POLYSHARE_TEST_KEYCLOAK" in os.environ
pytestmark = [
    pytest.mark.exhaustive,
    pytest.mark.skipif(not HAS_KEYCLOAK, reason="Keycloak is not here: make test-keycloak"),
]
USERS = {"alice": ["ml", *(f"a-department-with-a-long-name-{number}" for number in range(200))], "bob": ["guests"]}


@pytest.fixture(scope="module")
def registry(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    home = tmp_path_factory.mktemp("keycloak")
    (home / "data.csv").write_text("x,y\n1,2\n")
    with keycloak.running(home) as url:
        groups = json.dumps({"ml": {"acme": "publisher"}, "guests": {"acme": "reader"}})
        issuer = keycloak.make_realm(url, USERS, offline=["alice"])
        chosen = {"ISSUER": issuer, "CLIENT": "polyshare", "SCOPE": "profile", "GROUPS": groups}
        machine = Machine(home, **{f"POLYSHARE_OIDC_{name}": value for name, value in chosen.items()})
        machine.up()
        yield machine
        machine.clean()


@pytest.fixture
def page(browser: Browser) -> Iterator[Page]:
    with browser.new_page() as page:
        page.set_default_timeout(90_000)
        yield page


def address(registry: Machine) -> str:
    return str(registry.state["url"].removesuffix("/{function}"))


def enter_password(page: Page, user: str) -> None:
    page.fill("#username", user)
    page.fill("#password", keycloak.PASSWORD)
    page.click("#kc-login")


def log_in(registry: Machine, page: Page, user: str) -> dict[str, str]:
    """Confirm each code that `polyshare login` shows. Returns the variable that selects the user's profile."""
    profile = {"POLYSHARE_CONFIG": str(registry.home / f"{user}.json")}
    command = [polyshare_command(), "login", "--url", address(registry), "--organisation", "acme"]
    pipe, said = subprocess.PIPE, ""
    with subprocess.Popen(command, env=registry.environ | profile, text=True, stdin=pipe, stderr=pipe) as login:
        assert login.stdin is not None
        assert login.stderr is not None
        print(file=login.stdin, flush=True)  # yes, sign in there
        try:
            for line in login.stderr:
                said += line
                if "open http" in line:
                    page.context.clear_cookies()
                    page.goto(line.split()[-1])
                    enter_password(page, user)
                    page.get_by_role("button", name="Yes").click()
            assert login.wait(60) == 0, said
        finally:
            login.kill()
    return profile


def test_command_line_signs_in_and_stays_signed_in(registry: Machine, page: Page) -> None:
    alice, bob = log_in(registry, page, "alice"), log_in(registry, page, "bob")
    first = (registry.home / "alice.json").read_text()
    assert len(json.loads(first)["token"]) > 8192
    registry.polyshare("dataset", "add", "data.csv", "--name", "shared", environ=alice)
    assert (registry.home / "alice.json").read_text() != first, "the token was renewed"
    registry.polyshare("fetch", "acme/shared", "-o", "copy", environ=bob)
    assert "publisher" in registry.polyshare("dataset", "add", "data.csv", environ=bob, expect=1).stderr

    page.goto(registry.polyshare("web", "--print", environ=alice).stdout.strip())
    page.locator("main button").click()
    expect(page.get_by_role("link", name="Add a dataset")).to_be_visible(timeout=30_000)


def test_page_signs_in_a_member_of_many_groups_for_longer_than_a_token_lasts(registry: Machine, page: Page) -> None:
    page.goto(f"{address(registry)}/page/")
    page.get_by_role("link", name="Sign in").click()
    enter_password(page, "alice")
    page.get_by_role("button", name="Sign out (alice").wait_for()
    time.sleep(36)
    page.get_by_role("link", name="Add a dataset").click()
    page.get_by_role("button", name="Sign out (alice").click()
    page.get_by_role("link", name="Sign in").wait_for()
