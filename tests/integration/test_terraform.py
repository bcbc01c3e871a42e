"""The Terraform modules match the code. `make test-terraform` runs their own tests."""

from __future__ import annotations

import re
from dataclasses import fields

import pytest

from harness.paths import ROOT
from polyshare.registry.settings import Settings
from polyshare.registry.web import FUNCTIONS

TERRAFORM = ROOT / "infra" / "terraform"


def test_every_function_has_its_service() -> None:
    text = (TERRAFORM / "modules/functions/variables.tf").read_text()
    default = text.partition('variable "functions"')[2].partition("default = {")[2].partition("\n  }\n")[0]
    assert set(re.findall(r"^    (\w+)\s*= \{", default, re.MULTILINE)) == set(FUNCTIONS)


@pytest.mark.parametrize("module", ["azure-store", "google-store"])
def test_cloud_identity_is_for_the_functions_that_reach_the_store(module: str) -> None:
    functions = (TERRAFORM / "modules/functions/variables.tf").read_text()
    reaching = re.findall(r'(\w+)\s*= \{\s*reaches\s*= \[[^]]*"store"', functions)
    text = (TERRAFORM / "modules" / module / "main.tf").read_text()
    accounts = re.findall(r'"([\w-]+)"', text.partition("functions = toset([")[2].partition("])")[0])
    assert accounts
    assert set(accounts) == {name.replace("_", "-") for name in reaching}


def test_terraform_sets_only_known_settings() -> None:
    known = {field.name for field in fields(Settings)}
    functions = (TERRAFORM / "modules/functions/main.tf").read_text()
    given = functions.partition("settings = merge(var.settings, {")[2].partition("\n  })")[0]
    whole = (TERRAFORM / "modules/polyshare/main.tf").read_text()
    given += whole.partition("settings = merge(\n")[2].partition("\n  )")[0]
    given += (TERRAFORM / "modules/storage/outputs.tf").read_text().partition("value = ")[2].partition("\noutput")[0]
    names = set(re.findall(r"^\s+([a-z0-9_]+)\s+= ", given, re.MULTILINE)) - {"for"}
    assert {"database", "s3_endpoint", "broker_url", "jwks_file", "trust_root"} <= names
    assert names <= known, names - known
