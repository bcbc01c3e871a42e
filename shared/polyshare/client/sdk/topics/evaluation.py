"""The methods that evaluate models."""

from __future__ import annotations

import tempfile
from collections.abc import Mapping, Sequence
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING

from polyshare.client.calls.endpoint import Endpoint, segment
from polyshare.client.calls.plain_values import parameter_texts, plain_values
from polyshare.client.files.notebook import default_progress
from polyshare.client.sdk.topics.session import Session
from polyshare.core import api
from polyshare.core.disk.progress import Progress
from polyshare.core.domain.assets import Kind, Reference, State, reference_of
from polyshare.core.domain.selection import Selection
from polyshare.core.domain.values import flat_parameters
from polyshare.core.waiting import FOREVER, polls
from polyshare.errors import Conflict, Invalid, NotFound

if TYPE_CHECKING:
    from polyshare.client import Client

_FIRST_PAUSE, _LONGEST_PAUSE = 0.1, 2.0  # seconds between two requests


class Evaluation(Session):
    """An evaluation is a model's scores on a dataset, which the platform measures and records on the ledger."""

    def evaluate(
        self,
        model: str,
        dataset: str,
        *,
        by: str | None = None,
        against: str | None = None,
        parameters: Mapping[str, object] | None = None,
        scorer: api.Scorer | None = None,
        for_alias: str | None = None,
        organisation: str | None = None,
        allow_revoked: bool = False,
        seconds: int | None = None,
        memory: int | None = None,
        wait: bool = False,
    ) -> api.Evaluation:
        """Queue an evaluation, or return the existing one. A failed job raises nothing: check `error`.

        Example: `client.evaluate("acme/late@4", "acme/march", wait=True).scores["f1"].value`

        Raises Conflict if the model has no finished translation, and Forbidden if a grant to evaluate is used up.

        Args:
            model: A reference to a model, or to one of its translations.
            dataset: A reference to labelled data. If it has a folder `test`, only that folder is read.
            by: A column. The rows of each of its values get scores too.
            against: Another model. The answer's `against` compares both on the rows that neither was trained on.
            parameters: How to read the dataset, such as `{"target": "late"}`.
            scorer: Your own scoring program, from `add_scorer`, instead of the built-in metrics.
            for_alias: An alias of the model. Its requirement on the dataset supplies `scorer` and `parameters`.
            wait: Wait for the training, the translation and the scores. A model without a translation gets one.
        """
        if wait:
            model = _wait_for_translation(self._client, model)
            against = against and _wait_for_translation(self._client, against)
        body = api.Evaluate(
            model=model,
            dataset=dataset,
            by=by,
            against=against,
            scorer=scorer,
            for_alias=for_alias,
            parameters=parameter_texts(parameters),
            organisation=organisation or self.profile.organisation,
            allow_revoked=allow_revoked,
            seconds=seconds,
            memory=memory,
        )
        found = self._endpoint.call("POST", "evaluate", "/", api.Evaluation, body)
        return wait_for_scores(self._endpoint, found) if wait else found

    def add_scorer(
        self,
        source: str | PathLike[str],
        dataset: str,
        *,
        model_inputs: str,
        higher_is_better: Sequence[str] = (),
        lower_is_better: Sequence[str] = (),
        program: str = api.DEFAULT_SCORER,
        image: str = api.DEFAULT_SCORER_IMAGE,
        requirements: str | PathLike[str] | None = None,
        parameters: Mapping[str, object] | None = None,
        include: Sequence[str] = (),
        exclude: Sequence[str] = (),
        follow_links: bool = False,
        organisation: str | None = None,
        progress: Progress | None = None,
    ) -> api.Scorer:
        """Register the files of a scoring program, for `evaluate`, `require` and `share_to_evaluate`.

        Example: `client.add_scorer("scoring", "acme/street", model_inputs="images", higher_is_better=["map"])`

        Args:
            source: The program's folder or file. Files that its .gitignore files list are left out.
            dataset: The dataset to score. Copies of its files are left out. If it is private, so is the program.
            model_inputs: The file, folder or pattern of the dataset that the model gets. Keep the labels out of it.
            higher_is_better: Scores that the program must write. Name at least one, here or in the next argument.
            lower_is_better: Likewise, such as costs and errors.
            program: The file of the source that runs.
            image: Its `uv:` environment.
            requirements: A file with packages to install. Default: `requirements.txt` in `source`.
            parameters: The program gets them as a training does.
        """
        from polyshare.client.registration.scorer import ScorerFiles, add_scorer

        scorer = api.Scorer(
            program=program,
            image=image,
            parameters=flat_parameters(plain_values(parameters or {})),
            model_inputs=model_inputs,
            higher_is_better=as_list(higher_is_better),
            lower_is_better=as_list(lower_is_better),
        )
        organisation = organisation or self.profile.organisation
        files = ScorerFiles(Path(source), requirements, Selection(include, exclude), follow_links, organisation)
        return add_scorer(self._connection, scorer, files, dataset, progress or default_progress())

    def evaluation(self, evaluation: str) -> api.Evaluation:
        """An evaluation's state and scores, according to the registry. To prove them, use `fetch` and `verify`.

        Args:
            evaluation: Its UUID.
        """
        return self._endpoint.call("GET", "evaluate", segment(evaluation), api.Evaluation)

    def evaluations(self, ref: str) -> api.Evaluations:
        """The evaluations of a model, or on a dataset; newest first. A partner also gets the terms of its grant."""
        return self._endpoint.call("GET", "evaluate", segment(ref) + "/evaluations", api.Evaluations)

    def leaderboard(self, dataset: str, *, sort: str | None = None) -> api.Leaderboard:
        """The models that you can read, ranked by their scores on one dataset.

        Args:
            dataset: A reference to the dataset.
            sort: The metric to rank by, such as `roc_auc`, `recall:fault` or a program's named score. Default:
                `accuracy`, `r2`, or the program's first named score.
        """
        path = segment(dataset) + "/leaderboard"
        return self._endpoint.call("GET", "evaluate", path, api.Leaderboard, query={"sort": sort})

    def share_to_evaluate(
        self,
        ref: str,
        organisation: str,
        count: int,
        *,
        least_rows: int = api.LEAST_ROWS,
        parameters: Mapping[str, object] | None = None,
        show_columns: bool = False,
        scorer: api.Scorer | None = None,
        expires: float | None = None,
    ) -> api.Grants:
        """Let another organisation evaluate models on a dataset without reading it. This replaces its earlier grant.

        Args:
            organisation: The partner.
            count: The number of its evaluations in all, including failed ones.
            least_rows: An evaluation fails if the dataset has fewer labelled rows.
            parameters: How the dataset is read, such as `{"target": "diagnosis"}`. The partner sees these.
            show_columns: Show the partner the names and types of the columns. Needs the extra `tables`.
            scorer: A scoring program from `add_scorer`. The partner gets only its named scores.
            expires: The end of the grant, in Unix seconds. Default: never.
        """
        terms = api.EvaluationTerms(
            evaluations=count, least_rows=least_rows, parameters=parameter_texts(parameters), scorer=scorer
        )
        if show_columns:
            terms.columns = _columns_of(self._client, ref, terms.parameters)
        body = api.Share(organisation=organisation, expires=expires, evaluate_only=terms)
        return self._govern(ref, "share", api.Grants, body)

    def require(
        self,
        ref: str,
        dataset: str | None = None,
        *,
        where: Sequence[str] = (),
        no_worse: Sequence[str] = (),
        parameters: Mapping[str, object] | None = None,
        scorer: api.Scorer | None = None,
        approval: bool = False,
        max_origin_age: int | None = None,
    ) -> api.Aliases:
        """Let an alias move only to versions with good scores, or with an approval. Only for admins.

        Example: `client.require("acme/late@production", "acme/march", where=["f1>=0.9"], no_worse=["f1"])`

        Raises Invalid for a class that doesn't exist.

        Args:
            ref: `org/name@alias`. The alias need not exist yet.
            dataset: A reference to the dataset. The requirement keeps the version that it means now.
            where: Bounds of metrics.
            no_worse: Metrics in which a version must be at least as good as the one that had the alias last.
            parameters: Only evaluations with exactly these parameters count.
            scorer: A scoring program from `add_scorer`. `where` and `no_worse` then use its named scores.
            approval: Let only an admin who didn't register a version by hand give it the alias. This needs no dataset.
            max_origin_age: Accept only delivered versions whose origin's proof is at most this many seconds old.
        """
        name, alias = _split_alias(ref)
        body = api.Require(
            alias=alias,
            dataset=dataset,
            where=as_list(where),
            no_worse=as_list(no_worse),
            scorer=scorer,
            approval=approval,
            max_origin_age=max_origin_age,
            parameters=parameter_texts(parameters),
        )
        return self._govern(name, "require", api.Aliases, body)

    def unrequire(
        self, ref: str, dataset: str | None = None, *, approval: bool = False, max_origin_age: bool = False
    ) -> api.Aliases:
        """Remove the requirements of an alias. Raises Forbidden unless you are an admin.

        Args:
            ref: `org/name@alias`.
            dataset: Only the requirement on this dataset.
            approval: Only the demand for approvals.
            max_origin_age: Only the limit on the age of the origin's proof.
        """
        name, alias = _split_alias(ref)
        body = api.Unrequire(alias=alias, dataset=dataset, approval=approval, max_origin_age=max_origin_age)
        return self._govern(name, "unrequire", api.Aliases, body)

    def retrain(
        self, ref: str, dataset: str | None, *, like: str | None = None, charset: str | None = None
    ) -> api.Aliases:
        """Train on each new version of a dataset, and move an alias if the model meets its requirements. For admins.

        Example: `client.retrain("acme/late@production", "acme/parcels")`. `aliases` shows the rule and its rounds.

        Args:
            ref: `org/name@alias`. Raises Conflict if the alias has no requirement.
            dataset: `org/name`. None removes the rule.
            like: The model whose training is repeated. Default: the version that has the alias now.
            charset: The character set of the new data, such as `cp1252`. Default: Unicode, whatever `like` has read.
        """
        name, alias = _split_alias(ref)
        body = api.Retrain(alias=alias, dataset=dataset, like=like, charset=charset)
        return self._govern(name, "retrain", api.Aliases, body)

    def resume_retraining(self, ref: str) -> api.Aliases:
        """Set an alias's rule again, with your rights, after it has stopped or was paused. Only for admins.

        Args:
            ref: `org/name@alias`. Raises NotFound if the alias has no rule.
        """
        name, alias = _split_alias(ref)
        for rule in self._endpoint.call("GET", "govern", segment(name) + "/aliases", api.Aliases).rules:
            if rule.alias == alias:
                return self.retrain(ref, rule.dataset, like=rule.like, charset=rule.charset)
        raise NotFound(f"{ref} has no retraining rule: set one with its dataset")


def as_list(texts: Sequence[str]) -> list[str]:
    return [texts] if isinstance(texts, str) else list(texts)


def _split_alias(reference: str) -> tuple[str, str]:
    """The name and the alias of org/name@alias. Raises Invalid."""
    alias = Reference.parse(reference).alias
    if alias is None:
        raise Invalid(f"{reference} is not an alias: write org/name@alias")
    return reference.partition("@")[0], alias


def _wait_for_translation(client: Client, model: str) -> str:
    """Wait until a model is trained and translated. Raises Conflict if its training fails.

    Returns a reference to this version, because its name can get a newer version meanwhile.
    """
    *_, status = client.follow(model)
    if status.state == State.FAILED:
        raise Conflict(f"{model} failed: {status.reason}")
    if status.kind in (Kind.MODEL.label, Kind.IMPORTED_MODEL.label):
        list(client.follow(status.translation or client.translate(status.id).id))
    return reference_of(status)


def wait_for_scores(endpoint: Endpoint, evaluation: api.Evaluation) -> api.Evaluation:
    """Poll an evaluation until it is finished, and return it.

    It doesn't follow the status, because an organisation that may only evaluate on a dataset can't read the status.
    """
    for _ in polls(FOREVER, _FIRST_PAUSE, longest=_LONGEST_PAUSE):
        if not evaluation.finished:
            evaluation = endpoint.call("GET", "evaluate", segment(evaluation.id), api.Evaluation)
        if evaluation.finished:
            break
    return evaluation


def _columns_of(client: Client, dataset: str, parameters: Mapping[str, str]) -> dict[str, str]:
    """The columns of the first table that an evaluation reads. Needs the extra `tables`. Raises Invalid."""
    from polyshare.toolkit.inference import SPLITS, reading_of
    from polyshare.toolkit.reports import ReadingReport, Refused
    from polyshare.toolkit.tables import Source, describe_columns, find_tables, is_clutter, rank_table

    document = client.checked_document(dataset)
    files = [Source(file.path, Path()) for file in client.files(document) if not is_clutter(file.path)]
    try:
        splits = find_tables(files, ReadingReport())
        scored = next((splits[name] for name in SPLITS if splits.get(name)), [])
        first = min(scored, key=rank_table, default=None)
        if first is None:
            raise Invalid(f"{dataset} has no table, so it has no columns to show")
        # After an error, the table is still mapped into memory, and Windows can't delete it.
        with tempfile.TemporaryDirectory(prefix="polyshare-columns-", ignore_cleanup_errors=True) as folder:
            client.fetch(document, folder, paths=[first.name])
            return describe_columns(Path(folder, first.name), reading_of(parameters))
    except Refused as error:
        raise Invalid(str(error)) from error
