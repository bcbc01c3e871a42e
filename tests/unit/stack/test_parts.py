"""The file of supported parts: doctor's warnings, and the files that must agree with it."""

import json
from datetime import date

import pytest

from harness.paths import ROOT
from polyshare.stack.doctor.parts import check_ledger_client, check_support, read_parts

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


@pytest.mark.parametrize(
    ("client", "warned"),
    [
        ("besu/v26.8.0/linux-x86_64/openjdk-java-25", ["support of Besu"]),
        ("besu/validator-1/v26.11.3/linux-x86_64/openjdk-java-25", ["support of Besu"]),
        ("besu/v25.12.0/linux-x86_64/openjdk-java-21", ["support of Besu"]),
        ("besu/v26.12.1/linux-x86_64/openjdk-java-25", []),
        ("Geth/v1.10.3-stable-1(quorum-v24.4.1)/linux-amd64/go1.22", ["support of GoQuorum"]),
        ("anvil/v1.3.0", []),
    ],
)
def test_the_client_of_a_ledger_is_recognised(client, warned):
    assert [finding.what for finding in check_ledger_client(client, date(2027, 1, 10))] == warned


def test_the_manual_names_the_supported_besu():
    besu = read_parts()["Besu"]
    assert f"VALIDATOR={besu.image}:{besu.installed} " in (ROOT / "docs/reference/cluster-versions.md").read_text()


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
