"""The page needs only the two ports that the dev container forwards to the host's browser."""

from __future__ import annotations

import json
import re
import tarfile
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import Browser, Page

from harness.machines.machine import Machine
from harness.paths import ROOT
from polyshare.stack.folder.layout import Layout
from polyshare.stack.supervision.listening import functions_port, unused_port

LARGE_BYTES = 17 * 1024 * 1024  # the browser sends this to the store, in two parts


@pytest.fixture(scope="module")
def machine(browser: Browser, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    with Machine(tmp_path_factory.mktemp("container"), POLYSHARE_STORE_PORT=str(unused_port(()))).running() as machine:
        yield machine


def test_both_ports_are_forwarded_without_security_options(tmp_path: Path) -> None:
    container = json.loads((ROOT / ".devcontainer/devcontainer.json").read_text())
    store_port = int(container["containerEnv"]["POLYSHARE_STORE_PORT"])
    assert container["forwardPorts"] == [functions_port(Layout(tmp_path)), store_port]
    assert not {"privileged", "capAdd", "securityOpt"} & container.keys()
    assert container["runArgs"] == ["--shm-size=2g"]  # for the workers of PyTorch's data loaders


@pytest.mark.exhaustive
@pytest.mark.parametrize("host", ["localhost", "127.0.0.1"])
def test_page_uses_only_these_ports(machine: Machine, browser: Browser, host: str, tmp_path: Path) -> None:
    with machine.client() as client:
        link = re.sub(r"\w+\.localhost", host, client.web_link())
    ports: set[int | None] = set()
    with browser.new_context() as context:
        context.on("request", lambda request: ports.add(urlsplit(request.url).port))
        upload_and_download(context.new_page(), link, tmp_path)
    assert ports - {None} == {functions_port(machine.layout), int(machine.environ["POLYSHARE_STORE_PORT"])}


def upload_and_download(page: Page, link: str, folder: Path) -> None:
    content = link.encode().ljust(LARGE_BYTES)
    (folder / "large.bin").write_bytes(content)
    page.set_default_timeout(60_000)
    page.goto(link)
    page.get_by_role("button", name="Sign in").click()
    page.get_by_role("link", name="Add a dataset").click()
    page.get_by_label("choose a folder").set_input_files(folder)
    page.get_by_label("Name").fill(folder.name)  # a used name would need a confirmation
    page.get_by_role("button", name="Register").click()
    with tarfile.open(download(page, "Download with proof")) as archive:
        assert LARGE_BYTES in [member.size for member in archive]
    page.get_by_role("link", name="Files").first.click()
    assert download(page, "Download large.bin").read_bytes() == content


def download(page: Page, label: str) -> Path:
    with page.expect_download() as started:
        page.get_by_role("link", name=label).click()
    return started.value.path()
