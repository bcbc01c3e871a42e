"""The options for a user's own scoring program, which `evaluate`, `alias require` and `share` have in common."""

from __future__ import annotations

import functools
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from polyshare.cli.options import pairs
from polyshare.cli.output import Output
from polyshare.core.api import DEFAULT_SCORER, DEFAULT_SCORER_IMAGE, Scorer
from polyshare.core.domain.values import read_parameter

if TYPE_CHECKING:
    from polyshare.client import Client

_PATH = click.Path(exists=True, path_type=Path)
_OPTIONS = (
    click.option("--source", type=_PATH, help="Folder or file with your own scoring program."),
    click.option("--program", metavar="FILE", help=f"The file of the source that runs.  [default: {DEFAULT_SCORER}]"),
    click.option(
        "--model-inputs", metavar="PATTERN", help="With --source: the files that the model gets, without labels."
    ),
    click.option("--higher-is-better", multiple=True, metavar="SCORE", help="A score of the program; repeatable."),
    click.option("--lower-is-better", multiple=True, metavar="SCORE", help="Likewise, such as a cost; repeatable."),
    click.option(
        "--program-param",
        multiple=True,
        metavar="KEY=VALUE",
        callback=lambda _context, _option, texts: pairs(texts, "--program-param", read_parameter),
        help="A parameter of the program; repeatable.",
    ),
    click.option("--image", metavar="uv:NAME", help=f"The program's environment.  [default: {DEFAULT_SCORER_IMAGE}]"),
    click.option(
        "--requirements", type=_PATH, metavar="FILE", help="The program's packages.  [default: its requirements.txt]"
    ),
    click.option("--include", multiple=True, metavar="PATTERN", help="Keep these files of the source; repeatable."),
    click.option("--exclude", multiple=True, metavar="PATTERN", help="Leave these files of the source out."),
    click.option("--follow-links", is_flag=True, help="Keep the content of links that leave the source."),
)
# The options that have the name of their keyword in Client.add_scorer.
_KEYWORDS = ("source", "program", "model_inputs", "higher_is_better", "lower_is_better", "image", "requirements")
_KEYWORDS_OF_FILES = ("include", "exclude", "follow_links")


@dataclass(frozen=True, slots=True)
class ScorerOptions:
    """The keywords of `Client.add_scorer` that the user has set. They are empty if the built-in metrics are used."""

    keywords: dict[str, Any]

    def register(
        self, out: Output, client: Client, dataset: str | None, organisation: str | None = None
    ) -> Scorer | None:
        if not self.keywords:
            return None
        if dataset is None:
            raise click.UsageError("a scoring program needs --dataset")
        return client.add_scorer(dataset=dataset, organisation=organisation, progress=out.progress, **self.keywords)


def with_scorer(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add the options of a scoring program to a command. The command gets them as one argument, `scorer`."""

    @functools.wraps(command)
    def call(*arguments: Any, **options: Any) -> Any:
        values = {name: options.pop(name) for name in (*_KEYWORDS, *_KEYWORDS_OF_FILES)}
        values["parameters"] = options.pop("program_param")
        keywords = {keyword: value for keyword, value in values.items() if value}
        has_score = "higher_is_better" in keywords or "lower_is_better" in keywords
        if keywords and not (has_score and keywords.keys() >= {"source", "model_inputs"}):
            raise click.UsageError(
                "a scoring program needs --source, --model-inputs, and --higher-is-better or --lower-is-better"
            )
        return command(*arguments, scorer=ScorerOptions(keywords), **options)

    for option in reversed(_OPTIONS):
        call = option(call)
    return call


def describe(scorer: Scorer) -> str:
    """Describe a scoring program in one line. If the user may not see its details, the line has only its hash."""
    parameters = "".join(f", {name}={value}" for name, value in scorer.parameters.items())
    known = f"{scorer.program} on the answers to {scorer.model_inputs}{parameters}" if scorer.program else "the owner's"
    return f"{known} (hash {scorer.hash})"
