"""Prints the outcome of `polyshare model add --trial`, a training on this machine that registers nothing."""

from __future__ import annotations

from dataclasses import asdict
from typing import TYPE_CHECKING

from polyshare.cli.document import print_data_report
from polyshare.cli.find.translation_outcome import print_translated
from polyshare.cli.output import Output, echo, fields, show_value, style
from polyshare.core.domain.metadata import DATA_REPORT
from polyshare.toolkit.reports import StoredReport

if TYPE_CHECKING:
    from polyshare.runner.local import Trial


def answer_form(out: Output, trial: Trial) -> int:
    """Print a trial's outcome. Returns exit code 1 if it failed."""

    def print_text() -> None:
        fields([(name, show_value(value)) for name, value in sorted(trial.metadata.items()) if name != DATA_REPORT])
        print_data_report(StoredReport(trial.metadata.get(DATA_REPORT, "")).lines)
        for warning in trial.warnings:
            echo(style(f"warning: {warning}", fg="yellow"))
        if trial.succeeded:
            echo(style("the trial succeeded", fg="green", bold=True))
        else:
            echo(f"{style('the trial failed', fg='red', bold=True)}: {trial.reason}")
        if trial.translation is not None:
            echo("the model translates to ONNX")
            print_translated(trial.translation)
        elif trial.translation_failure:
            echo(f"{style('the translation to ONNX failed', fg='yellow', bold=True)}: {trial.translation_failure}")
        echo(f"nothing was registered; its files are in {trial.folder}")

    out.answer({**asdict(trial), "folder": str(trial.folder)}, print_text)
    return 0 if trial.succeeded else 1
