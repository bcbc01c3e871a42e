"""The manual's index lists every page, and the manual agrees with the product's messages."""

import re

from harness.documentation.manual import DOCS, PAGES, pages_named_in, source_files
from harness.paths import ROOT


def test_the_index_links_to_every_page():
    linked = set(re.findall(r"\]\(([^)#]+\.md)", PAGES["README.md"]))
    assert linked == PAGES.keys() - {"README.md"}


def test_the_sites_navigation_has_every_page():
    listed = set(re.findall(r"- docs/(\S+)", (ROOT / "mkdocs.yml").read_text("utf-8")))
    assert listed == PAGES.keys()


def test_pages_that_the_code_names_exist():
    assert pages_named_in(ROOT) <= PAGES.keys()


def test_troubleshooting_quotes_messages_that_exist():
    source = "".join(path.read_text("utf-8") for path in (ROOT / "shared").rglob("*.py"))
    quotations = re.findall(r"^### (.*)", (DOCS / "troubleshooting.md").read_text("utf-8"), re.MULTILINE)
    assert quotations
    assert [one for one in quotations if one.strip("`") not in source] == []


def test_nothing_advises_to_install_polyshare_by_its_name():
    """On PyPI, the name is not ours. Messages use core/advice/installing.py, and pages link to install.md."""
    pattern = rb"polyshare\[[a-z{]|(pipx?|uv tool) install ['\"]?polyshare|uv add ['\"]?polyshare"
    files = [
        *source_files(ROOT, "shared", "functions", "docs", "examples", "infra"),
        *ROOT.glob("*.md"),
        *ROOT.glob("*/*.md"),
    ]
    found = {path for path in files if re.search(pattern, path.read_bytes())}
    assert found == {DOCS / "install.md", ROOT / "shared/polyshare/core/advice/installing.py"}
