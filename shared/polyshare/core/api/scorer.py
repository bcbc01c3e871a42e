"""A user's scoring program, in evaluations, requirements and grants."""

from __future__ import annotations

from typing import Annotated

from msgspec import Meta

from polyshare.core.api.common import Fields, Hex32, Ref, Request, Text
from polyshare.core.domain.program_scores import label_of

DEFAULT_SCORER, DEFAULT_SCORER_IMAGE = "score.py", "uv:sklearn"
ScoreNames = Annotated[list[Text], Meta(max_length=20)]


class Scorer(Request, kw_only=True):
    """A program that gets a dataset and a model's answers, and writes their scores to metrics.json.

    A partner who can't read the dataset sees only `hash` and the names of the scores.
    """

    source: Ref | None = None
    """Required: a dataset with the program's files. In an evaluation, null if the caller can't read it."""
    program: Text = DEFAULT_SCORER
    """The file of the source that runs."""
    image: Text = DEFAULT_SCORER_IMAGE
    """A `uv:` environment, without a digest."""
    packages: Ref | None = None
    """A dataset of wheels to install."""
    parameters: Fields = {}
    """The program gets them as a training does."""
    model_inputs: Text = ""
    """Required: the file, folder or pattern that the model gets, such as `images/*.png`. Keep the labels out of it."""
    higher_is_better: ScoreNames = []
    """Scores that the program must write. This list and the next name at least one."""
    lower_is_better: ScoreNames = []
    hash: Hex32 | None = None
    """The registry computes it from the files and all other fields, except the names of scores."""

    @property
    def names(self) -> list[str]:
        """The named scores. Only they can be required or ranked, and a partner gets no others."""
        return [*self.higher_is_better, *self.lower_is_better]

    @property
    def labels(self) -> list[str]:
        """The labels of the named scores."""
        return list(map(self.label, self.names))

    @property
    def lower_labels(self) -> list[str]:
        """The labels of the scores for which lower is better."""
        return list(map(self.label, self.lower_is_better))

    def label(self, name: str) -> str:
        """The key of a score in an evaluation, such as `map@3fa9c1d2e4b5`."""
        return label_of(name, self.hash or "")

    def for_partner(self) -> Scorer:
        """Only the hash and the names of the scores."""
        return Scorer(
            program="",
            image="",
            higher_is_better=self.higher_is_better,
            lower_is_better=self.lower_is_better,
            hash=self.hash,
        )
