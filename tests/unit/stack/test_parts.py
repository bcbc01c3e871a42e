"""The file of supported parts: doctor's warnings, and the files that must agree with it."""

import json
from datetime import date

import pytest

from harness.paths import ROOT
from polyshare.stack.doctor.parts import check_support, read_parts

CONTROLLERS = ROOT / "infra/terraform/modules/controllers"


@pytest.mark.parametrize(
    ("name", "version", "today", "warns"),
    [
        ("Knative", "1.23", date(2027, 2, 2), False),
        ("Knative", "1.23", date(2027, 2, 3), True),
        ("Knative", "1.9", date(2026, 12, 1), True),
        ("Knative", "1.30", date(2030, 1, 1), False),
        ("Kubernetes", "v1.33.5-eks-113cf36", date(2026, 12, 1), True),
        ("Kubernetes", "", date(2030, 1, 1), False),
        ("PostgreSQL", "14.9", date(2026, 12, 1), True),
        ("PostgreSQL", "18.4", date(2026, 12, 1), False),
    ],
)
def test_a_part_gets_a_warning_after_its_last_day(name, version, today, warns):
    findings = list(check_support(name, version, today))
    assert bool(findings) == warns
    assert all(finding.well and finding.warning and finding.advice for finding in findings)


def test_terraform_and_the_images_install_these_versions():
    installed = {name: part.installed for name, part in read_parts().items()}
    pinned = json.loads((CONTROLLERS / "releases.json").read_text())
    newest = list(pinned["knative"].values())[-1]
    assert {release["version"] for release in newest["releases"]} == {f"v{installed['Knative']}"}
    assert pinned["argo"]["version"] == f"v{installed['Argo Workflows']}"
    assert pinned["traefik"]["version"] == f"v{installed['Traefik']}"
    assert f"debian:{installed['Debian']}-slim" in (ROOT / "infra/images/Containerfile").read_text()


def test_terraform_has_every_step_of_knative_since_the_last_release():
    minors = [int(name.split(".")[1]) for name in json.loads((CONTROLLERS / "releases.json").read_text())["knative"]]
    assert minors == list(range(19, minors[-1] + 1))
