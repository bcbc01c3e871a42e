"""The command `polyshare evaluate`, which scores a model on a dataset."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

import click

from polyshare.cli.evaluate.scorer import ScorerOptions, with_scorer
from polyshare.cli.evaluate.scores import print_evaluation
from polyshare.cli.options import ALLOW_REVOKED, reading_parameters
from polyshare.cli.output import Output, with_json
from polyshare.cli.units import duration, size
from polyshare.errors import Conflict


@click.command()
@click.argument("model")
@click.option(
    "--dataset", required=True, metavar="REF", help="The labelled data. If it has a folder test, only that is used."
)
@click.option("--by", metavar="COLUMN", help="Also score the rows of each value of this column.")
@click.option("--against", metavar="MODEL", help="Compare with this model, on the rows that neither was trained on.")
@reading_parameters
@click.option(
    "--for-alias", metavar="ALIAS", help="Use the scoring program and the --param of this alias's requirement."
)
@with_scorer
@click.option("--time", "limit", metavar="30m", help="Time limit, such as 90s, 30min or 1h30m.")
@click.option("--memory", metavar="2G", help="Memory limit, such as 512M, 2GB or 2Gi.")
@click.option("--organisation", metavar="ORG", help="The organisation that you act for.  [default: your own]")
@ALLOW_REVOKED
@click.option("--wait", is_flag=True, help="Wait for the scores. A model is translated first, if necessary.")
@with_json
def evaluate(
    out: Output,
    model: str,
    dataset: str,
    by: str | None,
    against: str | None,
    parameters: dict[str, str],
    for_alias: str | None,
    scorer: ScorerOptions,
    limit: str | None,
    memory: str | None,
    organisation: str | None,
    allow_revoked: bool,
    wait: bool,
) -> int:
    """Score a model on a dataset, and record the scores on the ledger.

    With --source, your own program computes the scores. The same request returns the same evaluation.
    Exit code 1: the evaluation failed.
    """
    with out.client() as client, _advising_wait():
        found = client.evaluate(
            model,
            dataset,
            by=by,
            against=against,
            parameters=parameters,
            scorer=scorer.register(out, client, dataset, organisation),
            for_alias=for_alias,
            organisation=organisation,
            allow_revoked=allow_revoked,
            seconds=duration(limit),
            memory=size(memory),
            wait=wait,
        )
    out.answer(found, lambda: print_evaluation(found))
    return 1 if found.error else 0


@contextmanager
def _advising_wait() -> Iterator[None]:
    try:
        yield
    except Conflict as error:
        if error.fields.get("unfinished"):
            raise Conflict(f"{error.message}, or add --wait") from error
        raise
