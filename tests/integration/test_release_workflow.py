"""The release workflow, and the scripts that build its images, as far as they run without an engine and a registry."""

import json
import os
import subprocess
from importlib.metadata import version

import pytest
import yaml

from harness.paths import ROOT
from polyshare.runner.sandbox import definitions
from polyshare.runner.sandbox.isolation import bubblewrap

JOBS = yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text())["jobs"]


def test_nothing_is_published_before_its_prerequisites():
    assert "test" in _prerequisites(_job_with("build.sh"))
    assert _job_with("build.sh") in _prerequisites(_job_with("uv publish"))
    assert _job_with("uv publish") in _prerequisites(_job_with("gh release"))
    assert not [name for name, job in JOBS.items() if "if" in job or "continue-on-error" in job]


def test_version_and_base_are_settled_before_the_first_other_image():
    scripts = [step.get("run", "") for step in JOBS["images"]["steps"]]
    first_build = next(index for index, script in enumerate(scripts) if "infra/images/" in script)
    assert _step("The tag is the version")["run"] in scripts[:first_build]
    assert scripts[first_build] == _step("The base of all images")["run"]


def test_tag_of_another_version_is_refused():
    with pytest.raises(subprocess.CalledProcessError):
        _run("The tag is the version", ROOT, GITHUB_REF_NAME="v0.0.1")
    _run("The tag is the version", ROOT, GITHUB_REF_NAME=f"v{version('polyshare')}")


def test_every_environment_is_released(tmp_path):
    _run("List the job environments", ROOT, GITHUB_ENV=str(tmp_path / "variables"))
    listed = (tmp_path / "variables").read_text().removeprefix("ENVIRONMENTS=").split()
    assert listed == [f"uv:{name}" for name in definitions.environment_names()]


def test_digests_reach_the_summary_and_the_release(tmp_path):
    functions, serve, base = (f"registry.example.org/{name}@sha256:{'0' * 64}" for name in ("f", "s", "b"))
    variables = {"images": {"functions": functions}}
    (tmp_path / "images.tfvars.json").write_text(json.dumps(variables, indent=2))
    _run("List the images", tmp_path, GITHUB_STEP_SUMMARY="summary", SERVE=serve, BASE=base)

    summary = (tmp_path / "summary").read_text()
    assert json.loads(summary.split("```")[1].removeprefix("json")) == variables
    assert f"`{serve}`" in summary
    assert f"`{base}`" in summary
    uploaded, downloaded = JOBS["images"]["steps"][-1]["with"], JOBS["announce"]["steps"][0]["with"]
    assert downloaded["name"] == uploaded["name"]
    for file in uploaded["path"].split():
        assert (tmp_path / file).exists()
        assert file in _step("Attach the variables for Terraform to the release")["run"]


@pytest.mark.slow
@pytest.mark.parametrize(("system", "release"), [("ubuntu", "24.04"), ("debian", "13")])
def test_base_is_not_made_from_the_packages_of_another_system(system, release, tmp_path):
    (tmp_path / "os-release").write_text(f'ID={system}\nVERSION_ID="{release}"\n')
    as_system = [bubblewrap.find_bubblewrap(), "--dev-bind", "/", "/"]
    as_system += ["--ro-bind", tmp_path / "os-release", os.path.realpath("/etc/os-release")]
    script = ROOT / "infra/images/debian-root.sh"
    done = subprocess.run([*as_system, script, tmp_path / "root"], capture_output=True, text=True)
    assert done.returncode == 1
    assert f"Debian 12, but this system is {system} {release}" in done.stderr
    assert not (tmp_path / "root").exists()


def _job_with(command):
    """The name of the only job that runs a command."""
    (name,) = {name for name, job in JOBS.items() for step in job.get("steps", ()) if command in step.get("run", "")}
    return name


def _prerequisites(name):
    needs = JOBS[name].get("needs", [])
    direct = [needs] if isinstance(needs, str) else needs
    return set(direct).union(*map(_prerequisites, direct))


def _step(name):
    return next(step for job in JOBS.values() for step in job.get("steps", ()) if step.get("name") == name)


def _run(name, folder, **variables):
    """Run a step's script as GitHub does."""
    command = ["bash", "-eo", "pipefail", "-c", _step(name)["run"]]
    subprocess.run(command, cwd=folder, env=os.environ | variables, check=True)
