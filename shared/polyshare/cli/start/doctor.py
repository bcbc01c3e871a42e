"""The command `polyshare doctor`, which diagnoses this machine, its GPUs or a cluster."""

from __future__ import annotations

import os
import signal
import sys
import time
from collections.abc import Callable
from typing import TYPE_CHECKING

import click

from polyshare.cli.output import echo, echo_json, style
from polyshare.cli.stack_options import data_option
from polyshare.core.advice import systems
from polyshare.errors import Invalid
from polyshare.stack.doctor import Variables, to_hcl
from polyshare.stack.folder import Layout

if TYPE_CHECKING:
    from polyshare.core.advice.finding import Finding
    from polyshare.stack.doctor import Diagnosis

_PROBE_IMAGE = "docker.io/library/busybox:1.37"


@click.command()
@data_option
@click.option(
    "--cluster",
    is_flag=True,
    help="Check the cluster of KUBECONFIG instead. Before the first apply, test it with temporary pods and print "
    "Terraform's variables.",
)
@click.option("--namespace", metavar="NAME", help="The namespace of polyshare there.  [default: polyshare]")
@click.option(
    "--probe-image", metavar="IMAGE", help=f"The image of those pods, with busybox.  [default: {_PROBE_IMAGE}]"
)
@click.option("--end-to-end", is_flag=True, help="With --cluster: also run and verify small jobs, with your profile.")
@click.option("--gpu", is_flag=True, help="Test the GPUs instead, from training to prediction (installs several GB).")
@click.option("--json", "as_json", is_flag=True, help="Print JSON.")
def doctor(
    data: str | None,
    cluster: bool,
    namespace: str | None,
    probe_image: str | None,
    end_to_end: bool,
    gpu: bool,
    as_json: bool,
) -> None:
    """Diagnose this machine and its registry, and suggest fixes. The exit code is 1 if there is a problem."""
    if cluster:
        systems.refuse_windows("`polyshare doctor --cluster`", "It uses the code of the registry.")
    else:
        systems.require_linux("`polyshare doctor`", f"{systems.USE_A_REGISTRY} To test your login, run polyshare list.")
    from polyshare.stack.doctor import examine

    if cluster and gpu:
        raise Invalid("--gpu checks this machine, so it does not go with --cluster: --end-to-end runs a GPU job there")
    for option, value in (("--namespace", namespace), ("--probe-image", probe_image), ("--end-to-end", end_to_end)):
        if value and not cluster:
            raise Invalid(f"{option} goes with --cluster")

    def say(text: str) -> None:
        if not as_json:
            echo(f"{time.strftime('%H:%M:%S')} {text}", err=True)

    variables: Variables = {}
    if cluster:
        diagnosis = _examine_cluster(namespace or "polyshare", probe_image or _PROBE_IMAGE, end_to_end, say)
        findings, variables = diagnosis.findings, diagnosis.variables
    elif gpu:
        from polyshare.runner.local import examine_gpus

        os.umask(0o022)  # sandboxes read mounted files with another uid
        findings = examine_gpus(Layout.find(data).environments, say)
    else:
        findings = examine(Layout.find(data))
    well = all(finding.well for finding in findings)
    show = _print_json if as_json else _print_text
    show(well, findings, variables)
    sys.exit(0 if well else 1)


def _examine_cluster(namespace: str, probe_image: str, end_to_end: bool, say: Callable[[str], None]) -> Diagnosis:
    from polyshare.core.transport.kubernetes import KubernetesApi
    from polyshare.stack.doctor import examine_cluster

    before = signal.signal(signal.SIGTERM, signal.default_int_handler)  # delete the test pods after SIGTERM too
    try:
        return examine_cluster(
            lambda: KubernetesApi.of_kubeconfig(namespace), probe_image=probe_image, end_to_end=end_to_end, say=say
        )
    finally:
        signal.signal(signal.SIGTERM, before)


def _print_json(well: bool, findings: list[Finding], variables: Variables) -> None:
    report = {"well": well, "findings": [_as_json(finding) for finding in findings]}
    if variables:
        report |= {"variables": variables, "tfvars": to_hcl(variables)}
    echo_json(report, indent=2)


def _as_json(finding: Finding) -> dict[str, object]:
    """A finding as --json prints it. The names of these fields are part of the public interface."""
    return {
        "what": finding.what,
        "well": finding.well,
        "found": finding.found,
        "mend": finding.advice,
        "warning": finding.warning,
    }


def _print_text(well: bool, findings: list[Finding], variables: Variables) -> None:
    for finding in findings:
        echo(f"{_mark(finding)} {finding.what}: {finding.found}")
        needs_attention = finding.warning or not finding.well
        if needs_attention and finding.advice:
            echo(f"       → {finding.advice}")
    if variables:
        echo("")
        echo("# Terraform's variables, for my.tfvars. Replace the host name with yours.")
        if not well:
            echo("# They can be incomplete until the problems are fixed.")
        for line in to_hcl(variables).splitlines():
            echo(line)
        echo("")
    echo("no problems found" if well else "problems found: see the lines marked BAD")


def _mark(finding: Finding) -> str:
    if not finding.well:
        return style("BAD ", fg="red", bold=True)
    if finding.warning:
        return style("note", fg="yellow")
    return style("ok  ", fg="green")
