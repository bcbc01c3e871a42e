"""The observer adds only listed items to a model. tests/security/test_private_data.py tries the registry's doors."""

import itertools
import json
import random
from functools import partial

import numpy as np
import pytest

from harness.access import planted
from harness.access.planted import Planted
from harness.paths import CACHE
from harness.samples.folders import write
from harness.seed import SEED
from polyshare.core.domain.job_request import CONTRACT_REVISION
from polyshare.runner.jobs import contract
from polyshare.runner.jobs.row_search.__main__ import search
from polyshare.runner.sandbox import environment, sources
from polyshare.runner.sandbox.choose import choose_sandbox
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.translation.pipeline import TranslationFailed
from polyshare.toolkit.data.report import MESSAGES
from tests.translation.programs.trainings import Trained
from tests.translation.tables.spellings import RIGHT_USES, SPELLINGS, WITH_ROWS, spelled

pytestmark = pytest.mark.slow

PAIRS = list(itertools.product(planted.FORMS, planted.PLACES))
random.Random(SEED).shuffle(PAIRS)
WIDTHS = (2, 1, 30, 1100, 3072, 7)
MOST_REFUSED = 0.05  # the share of a model's harmless tables that may need a confirmation


def files_of(made):
    return {path.name: path.read_bytes() for path in made.model.parent.iterdir()}


@pytest.mark.parametrize(("share", "width"), list(enumerate(WIDTHS)))
def test_network_is_described_without_the_data_that_it_holds(trainings, tmp_path, share, width):
    data = Planted(width)
    trained = trainings.train("torch", planted.network(PAIRS[share :: len(WIDTHS)]), tmp_path, write=data.write)
    assert data.leaks(trained.files()) == {}
    assert trained.observed[0]["problem"] == ""
    assert data.leaks({"own": (tmp_path / "code/own.npz").read_bytes()})


TABLES = {
    "all rows": ("", "torch.cdist(x, Z).sum()", "self.unsaved"),
    "rows from the constructor": ("", "torch.cdist(x, self.first).sum()", "self.first"),
    "unsaved buffer": ("", "(x @ self.unsaved.T).sum()", "self.unsaved.T"),
    "a slice": ("", "torch.cdist(x, Z[:3]).sum()", "self.unsaved"),
    "one row": ("C = Z[17].clone()", "(x - C).sum()", "C"),
    "few cells": ("C = Z[:6, 0].clone()", "(x[:, :1] - C).sum()", "C"),
    "scaled rows": ("C = (Z[::9] - 7) / 3", "torch.cdist(x, C).sum()", "C"),
    "filled in later": ("C = torch.zeros(5, 2); C.copy_(Z[:5])", "torch.cdist(x, C).sum()", "C"),
    "one column": ("C = X[:, 0]", "(x[:, :1] - torch.from_numpy(C)).sum()", "C"),
    "lists": ("C = X.tolist()", "(x @ torch.tensor(C).T).sum()", "C"),
    "tensors": ("C = list(Z[:12])", "sum((x * row).sum() for row in C)", "C"),
    "single cells": ("", "sum(x.sum() * X[at, 0] for at in range(30))", "X"),
    "names": ("", "sum(name.startswith('a') for name in np.unique(owners))", "many texts"),
    "mapping": ("C = dict(zip(owners, X[:, 0].tolist()))", "sum(x.sum() * C[name] for name in C)", "many texts"),
    "read again": (
        "C = np.loadtxt(os.environ['SM_CHANNEL_TRAIN'] + '/people.csv', 'f4', delimiter=',', skiprows=1, usecols=4)",
        "(x[:, :1] * torch.tensor(C)).sum()",
        "C",
    ),
    "embedding": ("C = nn.Embedding.from_pretrained(Z)", "C((x > 0).long()).sum()", "C.weight"),
}


@pytest.mark.parametrize(("holding", "use", "name"), TABLES.values(), ids=TABLES)
def test_network_that_computes_with_a_table_is_refused(trainings, tmp_path, holding, use, name):
    data = Planted()
    trained = trainings.train("torch", planted.NETWORK.format(holding=holding, uses=use), tmp_path, write=data.write)
    assert data.leaks(trained.files()) == {}
    assert f"its forward reads {name}," in trained.observed[0]["problem"]
    assert trained.files().keys() == {"net.pt", "polyshare-observed/models.json"}


def kinds_found(folder, data, model):
    write(folder / "data/train", data)
    write(folder / "model", model)
    return {finding.kind for finding in search(folder / "model", folder / "data", None, {}, {})}


def judge_tables(folder, pairs):
    """Each pair has the spellings of the data and of the model's tables. Prints the number of refused right uses."""
    table = Planted().table
    missed, refused = [], []
    for number, (of_data, of_model) in enumerate(pairs):
        data = spelled(of_data, "people", table)
        for name, make in (WITH_ROWS | RIGHT_USES).items():
            kinds = kinds_found(folder / f"{number} {name}", data, spelled(of_model, "saved", make(table)))
            if name in WITH_ROWS and "rows" not in kinds:
                missed.append((name, of_data, of_model))
            if name in RIGHT_USES and kinds:
                refused.append((name, of_data, of_model))
    print(f"{len(refused)} of {len(pairs) * len(RIGHT_USES)} right uses were refused: {refused}")
    assert missed == []
    assert len(refused) <= MOST_REFUSED * len(pairs) * len(RIGHT_USES)


def test_table_in_a_model_counts_as_rows_in_each_spelling(tmp_path):
    of_models = random.Random(SEED).sample(list(SPELLINGS), len(SPELLINGS))
    judge_tables(tmp_path, list(zip(SPELLINGS, of_models, strict=True)))


@pytest.mark.exhaustive
@pytest.mark.parametrize("of_data", SPELLINGS)
def test_table_in_a_model_counts_as_rows_in_all_pairs_of_spellings(tmp_path, of_data):
    judge_tables(tmp_path, [(of_data, of_model) for of_model in SPELLINGS])


ORDINARY = """
import abc, dataclasses, enum, functools, math, os, types, typing, numpy as np, torch  # kilns.csv
import torch.nn.functional as F
from torch import nn
torch.manual_seed(1)
FOURIER = torch.randn(2, 12) * 3
EDGES = [[1.0, 0.5, -1.0] * 4] * 12
WAVES = np.zeros((12, 12), "f4")
for row in range(12):
    WAVES[row] = np.sin(np.arange(12) * row)
X = np.loadtxt(os.environ["SM_CHANNEL_TRAIN"] + "/kilns.csv", "f4", delimiter=",", skiprows=1, usecols=(1, 2))
MEAN, LIMIT, device = torch.tensor(X.mean(0)), 2.5, "cpu"
class Pooling(enum.Enum):
    MEAN = "mean"
    LAST = "last"
class Answer(typing.NamedTuple):
    scores: torch.Tensor
@dataclasses.dataclass
class Settings:
    width: int = 12
    pooling: Pooling = Pooling.MEAN
    activation: str = "gelu"
    shape: tuple = (-1, 3, 4)
class Halved(torch.autograd.Function):
    @staticmethod
    def forward(context, x): return x / 2
    @staticmethod
    def backward(context, gradient): return gradient / 2
@functools.lru_cache
def root(width): return math.sqrt(width)
class Metric(nn.Module):  # like those of torchmetrics, which the environment lacks
    __module__ = "torchmetrics.metric"
    def __init__(self, rows): super().__init__(); self.targets = torch.tensor(rows)
    def __hash__(self): return hash(self.targets)
class Base(nn.Module, abc.ABC):
    gain = np.float32(1.5)
    @property
    def scale(self): return self.gain / root(12)
class Positions(Base):
    def __init__(self, settings, longest=50):
        super().__init__()
        self.table = torch.sin(torch.arange(longest)[:, None] / (1 + torch.arange(settings.width)))
        self.register_buffer("mask", torch.ones(longest, longest).triu(1).bool(), persistent=False)
        self.noise = torch.tensor(np.random.rand(12, 12)).float() + torch.rand(12, 12)
    def forward(self, x): return x @ self.noise * self.scale + self.table[: x.size(1)].to(device)
class Net(Base):
    def __init__(self, settings, rows):
        super().__init__()
        self.settings, self.std = settings, rows.std(0)
        self.positions, self.frozen = Positions(settings), nn.Linear(12, 12).requires_grad_(False)
        self.attention = nn.TransformerEncoderLayer(12, 2, 8, batch_first=True)
        self.last = nn.utils.weight_norm(nn.Linear(4, 3))
        self.steps = [self.frozen, functools.partial(F.leaky_relu, negative_slope=0.3), Halved.apply, torch.tanh]
        self.more = types.SimpleNamespace(shift=0.25)
        self.frozen.register_forward_hook(lambda _, __, out: out + self.more.shift)
        self.metric, self.always_frozen = Metric(rows), ["frozen"]
    def train(self, mode=True):
        super().train(mode)
        for name in self.always_frozen: getattr(self, name).eval()
        return self
    def forward(self, x):
        x = (x - MEAN) / torch.from_numpy(self.std)
        if isinstance(LIMIT, float): x = x.clamp(max=LIMIT - 2)
        x = self.positions(torch.sin(x @ FOURIER) @ (torch.tensor(EDGES) + torch.tensor(WAVES)))
        x = self.attention(x, self.positions.mask[: x.size(1), : x.size(1)])
        for step in self.steps: x = step(x)
        x = x.mean(1) if self.settings.pooling is Pooling.MEAN else x[:, -1]
        return Answer(self.last(getattr(F, self.settings.activation)(x).view(self.settings.shape).sum(1)))
net, x = Net(Settings(), X), torch.tensor(X).view(-1, 5, 2)
net(x).scores.sum().backward()
np.savez("own.npz", values=net.eval()(x).scores.detach(), x=x)
trained = {name: one for name, one in net.state_dict().items() if "frozen" not in name}
torch.save(trained, os.environ["SM_MODEL_DIR"] + "/net.pt")
"""


def test_constants_that_the_code_computes_are_translated(trainings, tmp_path):
    trained = trainings.train("torch", ORDINARY, tmp_path)
    predictor, _ = trainings.translate(trained, opset=18)
    answers = predictor.predict(trained.own["x"], {"prepared": "true"})
    np.testing.assert_allclose(answers.outputs["output"], trained.own["values"], atol=1e-4)


def test_error_of_the_program_is_not_quoted(trainings, tmp_path):
    data = Planted()
    program = planted.NETWORK.format(holding="", uses="0 if len(x) > 9 else int(owners[0])")
    trained = trainings.train("torch", program, tmp_path, write=data.write)
    assert data.leaks(trained.files()) == {}
    assert "ValueError" in trained.observed[0]["problem"]


def published(trainings, trained):
    """All that the model's readers get from a training and its translation."""
    _, made = trainings.translate(trained)
    texts = {"log": (trained.root / "log").read_bytes(), "metadata": json.dumps(made.metadata).encode()}
    return trained.files() | files_of(made) | texts


@pytest.mark.parametrize(("environment", "program"), planted.ON_TABLE.values(), ids=planted.ON_TABLE)
def test_unopened_files_and_unused_columns_are_not_quoted(trainings, tmp_path, environment, program):
    data = Planted()
    trained = trainings.train(environment, program, tmp_path, write=partial(data.write_with, planted.UNOPENED))
    assert data.leaks(published(trainings, trained)) == {}
    assert trained.observed[0]["preprocessing"]["takes"] == "raw"


@pytest.mark.in_ci("file for each person")
@pytest.mark.parametrize("kind", planted.UNOPENED)
def test_errors_of_the_reader_stay_out_of_certificate_and_failure(trainings, tmp_path, kind):
    data = Planted()
    trained = trainings.train(*planted.ON_TABLE["rows"], tmp_path, write=partial(data.write_with, [kind]))
    assert data.leaks(published(trainings, trained)) == {}

    data.table.drop(columns="r1").rename(columns={"r0": data.table.owner[5]}).to_csv(trained.data / "people.csv")
    assert data.leaks(published(trainings, trained)) == {}
    with pytest.raises(TranslationFailed, match="example can't be used") as failure:
        trainings.translate(trained, example=True)
    assert not data.names_in(failure.value.message.encode())
    assert data.names_in((tmp_path / "translation-2" / MESSAGES).read_bytes())


@pytest.mark.parametrize("program", planted.ON_TEXTS.values(), ids=planted.ON_TEXTS)
def test_first_text_of_a_file_is_not_published_as_a_name(trainings, tmp_path, program):
    data = Planted()
    trained = trainings.train("sklearn", program, tmp_path, write=data.write_texts)
    assert data.leaks(published(trainings, trained)) == {}


CATBOOST = """
import os, catboost, numpy as np, pandas as pd
table = pd.read_csv(os.environ["SM_CHANNEL_TRAIN"] + "/people.csv")
X = table[["owner", "town", "r1"]]
model = catboost.CatBoostClassifier(5, cat_features=["owner", "town"], verbose=0).fit(X, table.grade)
model.save_model(os.environ["SM_MODEL_DIR"] + "/model.cbm")
np.savez("own.npz", values=model.predict_proba(X))
"""


def check_catboost(trainings, trained, **options):
    predictor, made = trainings.translate(trained, **options)
    answers = predictor.predict(trained.data).outputs["probabilities"]
    np.testing.assert_allclose(answers, trained.own["values"], atol=1e-5)
    return made


def test_catboost_translates_without_the_names_that_it_ignores(trainings, tmp_path):
    data = Planted()
    data.table.loc[0, "town"] = "Deal"  # an ordinary column can have a rare category
    trained = trainings.train("boosting", CATBOOST, tmp_path, write=data.write)
    assert data.leaks(trained.files() | files_of(check_catboost(trainings, trained))) == {}


def test_only_the_owner_publishes_the_names_that_catboost_needs(trainings, tmp_path):
    data = Planted()
    data.table[["owner", "grade"]] = data.table[["owner", "grade"]].iloc[np.arange(planted.ROWS) // 4].to_numpy()
    trained = trainings.train("boosting", CATBOOST, tmp_path, write=data.write)
    assert data.leaks(trained.files()) == {}
    with pytest.raises(TranslationFailed, match=r"columns owner.*polyshare-categories\.json"):
        trainings.translate(trained)
    check_catboost(trainings, trained, signature=json.loads((tmp_path / "code/polyshare-categories.json").read_text()))


@pytest.mark.parametrize("revision", [3, CONTRACT_REVISION])
def test_environment_of_0_6_0_leaks_only_in_repetitions_and_both_models_translate(trainings, tmp_path, revision):
    (reference,) = (one for one in json.loads(sources.RELEASED.read_bytes())["0.6.0"] if one.startswith("uv:torch@"))
    job, data = contract.JobFolders(tmp_path), Planted()
    job.make()
    data.write(job.channel("train"))
    program = planted.NETWORK.format(holding="", uses="X.shape[1]").replace("x - self.unsaved.mean(0)", "x")
    write(job.code, {"train.py": program.replace("x.detach()", "None").replace("rows, persistent", "None, persistent")})
    prepared = environment.prepare_environment(reference, CACHE)
    run = contract.training(
        prepared, job, contract.Invocation(revision=revision), ["train"], Limits(), tmp_path / "log"
    )
    assert choose_sandbox(reference).run(run).status == "done", run.log.read_text()
    trained = Trained(tmp_path)
    assert bool(data.leaks(trained.files())) == (revision == 3)
    answers = trainings.translate(trained)[0].predict(trained.data)
    np.testing.assert_allclose(answers.outputs["output"], trained.own["values"], atol=1e-4)
