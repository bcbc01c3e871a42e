"""The index lists every page of the manual, and the troubleshooting page quotes real messages."""

import re
import subprocess

from tests.support.paths import ROOT

DOCS = ROOT / "docs"


def test_the_index_links_to_every_page():
    linked = set(re.findall(r"\]\(([^)#]+)", (DOCS / "README.md").read_text("utf-8")))
    assert {str(page.relative_to(DOCS)) for page in DOCS.rglob("*.md")} - linked == {"README.md"}


def test_the_sites_navigation_has_every_page():
    listed = set(re.findall(r"- (docs/\S+)", (ROOT / "mkdocs.yml").read_text("utf-8")))
    assert {str(page.relative_to(ROOT)) for page in DOCS.rglob("*.md")} == listed


def test_troubleshooting_quotes_messages_that_exist():
    source = "".join(path.read_text("utf-8") for path in (ROOT / "shared").rglob("*.py"))
    quotations = re.findall(r"^### (.*)", (DOCS / "troubleshooting.md").read_text("utf-8"), re.MULTILINE)
    assert len(quotations) > 30
    assert [one for one in quotations if one.strip("`") not in source] == []


def test_nothing_advises_to_install_polyshare_by_its_name():
    """On PyPI, the name is not ours. Messages use advice/installing.py, and pages link to install.md."""
    pattern = r"polyshare\[[a-z{]|(pipx?|uv tool) install ['\"]?polyshare|uv add ['\"]?polyshare"
    places = ["shared", "functions", "docs", "examples", "infra", "*.md"]
    found = subprocess.run(
        ["git", "grep", "-lE", "--untracked", pattern, *places], cwd=ROOT, capture_output=True, text=True
    )
    assert found.stdout.split() == ["docs/install.md", "shared/polyshare/advice/installing.py"]
