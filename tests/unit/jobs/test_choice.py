"""The counterexamples of the choice of a model's files. test_selection.py lets the real libraries write files."""

from pathlib import Path, PurePath

import pytest

from polyshare.jobs.launcher.file_kinds import kind_of
from polyshare.jobs.launcher.selection.choice import File, choose
from polyshare.jobs.launcher.selection.contents import contents_in
from polyshare.jobs.launcher.selection.evidence import Evidence
from polyshare.jobs.launcher.selection.plain_text import structure_of
from polyshare.toolkit.model_files.outline import Array

PEOPLE = [f"potter{number:04d}x" for number in range(27)]
TOWNS = ["Ayr", "Bath", "Cork"]
WORDS = [f"word{number:03d}" for number in range(300)]
NET = {"embedding.weight": Array((302, 8)), "last.weight": Array((3, 8))}
SOURCE = "rate layers units relu net held misclassified worst errors notes confusion 40 20000 whole cracked"
EVIDENCE = Evidence(words=SOURCE.split(), columns=["owner", "heat", "minutes"], widths=range(1, 7), sizes=[6])
SCORES = {"precision": 0.9, "recall": 0.8, "f1-score": 0.85, "support": 20.0}


def file(name, saved, **facts):
    outlined = structure_of(saved) if isinstance(saved, str) else saved
    return File(
        PurePath(name), kind_of(Path("/nowhere"), PurePath(name)), contents_in(outlined, Path(name).stem), **facts
    )


def choice(*files):
    return choose(files, EVIDENCE, needs_result=True)


def names(paths):
    return set(map(str, paths))


JOIN = [
    ("metrics.json", {"accuracy": 0.9, "confusion": [[8, 1], [2, 9]]}),
    ("metrics.json", {"whole": SCORES, "cracked": SCORES, "macro avg": SCORES, "accuracy": 0.9}),
    ("metrics.json", {"train_loss": [0.5] * 40, "val_loss": [0.5] * 40}),
    ("metrics.json", [{"epoch": epoch, "val_loss": 0.5} for epoch in range(99)]),
    ("metrics.txt", "accuracy: 0.9\nf1: 0.8\n"),
    ("config.json", {"rate": 0.1, "layers": [8, 4], "units": [20000], "net": ["relu", "relu"], "on": "cuda:0"}),
    ("config.json", {"layers": [{"units": 8, "net": "relu"}, {"units": 4, "net": "relu"}]}),
    ("config.json", {"held": ["heat", "minutes"], "mean": [0.5] * 6}),
    ("config.json", {"classes": TOWNS, "label2id": dict(zip(TOWNS, range(3), strict=True))}),
    ("config.json", {"vocab": WORDS}),
    ("config.json", {"mean": {"heat": 912.5, "minutes": 40.1}, "held": {"heat": "relu", "minutes": "relu"}}),
    ("mean.json", {"heat": 912.5, "minutes": 40.1}),
    ("hparams.yaml", "rate: 0.1\nlayers:\n- 8\n- 4\nheld: [heat, minutes]\n"),
    ("config.toml", "[net]\nrate = 0.1\nlayers = [8, 4]\n"),
    ("vocab.txt", "\n".join([",", "a: b", "3.5", *PEOPLE])),
    ("vocab.json", {"stoi": dict.fromkeys(PEOPLE, 1), "held": PEOPLE, "units": 27}),
    ("label_encoder.json", {"owner": PEOPLE, "heat": WORDS[:9]}),
    ("classes.npy", Array((9,), has_texts=True)),
    ("mean.npy", Array((6,))),
    ("threshold.txt", "0.2"),
]
STAY_OUT = [
    ("metrics.json", {"accuracy": 0.9, "misclassified": PEOPLE}),
    ("metrics.json", {"misclassified": PEOPLE[:2]}),
    ("metrics.json", {"labels": PEOPLE[:3]}),
    ("metrics.json", {"worst": PEOPLE[0]}),
    ("metrics.json", {"worst": [912.5, 40.1]}),
    ("metrics.json", {"worst": {"heat": 912.5, "minutes": 40.1}}),
    ("metrics.json", {"errors": {PEOPLE[0]: 0.5}}),
    ("metrics.json", {"errors": {"48213": 0.5, "48377": 0.1}}),
    ("metrics.json", {"val_loss": [0.5] * 40, "misclassified": PEOPLE}),
    ("metrics.json", {"val_scores": [0.5] * 57}),
    ("metrics.json", [{"epoch": 1, "val_loss": 0.5, "worst": person} for person in PEOPLE]),
    ("metrics.json", {"class_name": "a", "config": {}, "misclassified": PEOPLE}),
    ("metrics.txt", "accuracy: 0.9\nworst: potter0001x\n"),
    ("metrics_by_class.json", PEOPLE),
    ("README.md", "The whole net."),
    ("readme.txt", "notes"),
    ("config.py", "rate = 0.1"),
    ("config.json", {"rate": 0.1, "held": PEOPLE[:2]}),
    ("config.json", {"classes": PEOPLE}),
    ("params.json", {"rate": 0.1, "held": {"heat": 912.5, "minutes": 40.1}}),
    ("config.json", {"held": PEOPLE[:3]}),
    ("config.json", {"wrong_labels": PEOPLE[:3]}),
    ("model_wrong_labels.json", PEOPLE),
    ("config.json", {"held": [204817733, 391022871]}),
    ("config.json", {"labels": ["whole", "cracked"] * 20}),
    ("config.json", {"rate": 0.1, **dict.fromkeys(PEOPLE[:2], "relu")}),
    ("config.json", {"notes": ", ".join(PEOPLE[:5])}),
    ("config.json", {"held": [{"owner": person, "units": 1} for person in PEOPLE[:2]]}),
    ("hparams.yaml", "rate: 0.1\nheld:\n- potter0001x\n- potter0002x\n"),
    ("hparams.yaml", "held:\n- owner: potter0001x\n- owner: potter0002x\n"),
    ("config.toml", 'rate = 0.1\nheld = ["potter0001x", "potter0002x"]\n'),
    ("config.txt", "rate = 0.1\nunits = 2\npotter0001x\n"),
    ("model_misclassified.json", PEOPLE),
    ("classes.json", {"classes": ["whole", "cracked"], "errors": PEOPLE}),
    ("vocab.json", dict.fromkeys(PEOPLE, 0.5)),
    ("vocab.txt", "potter0001x has had asthma ever since the winter of last year"),
    ("mean.npy", Array((120,))),
]


@pytest.mark.parametrize(("name", "saved"), JOIN)
def test_companion_joins_and_is_named_to_the_owner(name, saved):
    chosen = choice(file("net.pt", NET), file(name, saved))
    assert names(chosen.taken) == {"net.pt", name}
    assert names(chosen.unrecognised) == {name}
    assert (chosen.set_aside, chosen.warnings) == (set(), [])


@pytest.mark.parametrize(("name", "saved"), STAY_OUT)
def test_file_that_may_have_data_is_set_aside(name, saved):
    chosen = choice(file("net.pt", NET), file(name, saved))
    assert (names(chosen.taken), names(chosen.set_aside)) == ({"net.pt"}, {name})


@pytest.mark.parametrize(
    "beside",
    [
        {"losses": [0.5] * 40},
        {"epoch": 56, "history": {"val_loss": [0.5] * 57}},
        {"rng": {"torch": Array((5056,))}},
        {"classes": TOWNS, "vocab": dict.fromkeys(WORDS, 1), "mean": Array((6,))},
    ],
)
def test_bookkeeping_beside_a_model_needs_no_warning(beside):
    chosen = choice(file("best.pt", {"net": NET, **beside}), file("last.pt", NET))
    assert (names(chosen.taken), chosen.unrecognised, chosen.warnings) == ({"best.pt", "last.pt"}, set(), [])


@pytest.mark.parametrize(
    ("beside", "is_outranked"),
    [
        ({"credit_scores": Array((120,))}, True),
        ({"credit_history": Array((40,))}, True),
        ({"random_sample": Array((120,))}, True),
        ({"misclassified": PEOPLE}, True),
        ({"labels": PEOPLE}, True),
        ({"errors": dict.fromkeys(PEOPLE, 0.5)}, True),
        ({"held": Array((120, 6))}, True),
        ({"losses": Array((120,))}, False),
        ({"notes": " ".join(WORDS)}, False),
    ],
)
def test_data_beside_a_model_get_a_warning(beside, is_outranked):
    bundle = file("best.pt", {"net": NET, **beside})
    alone = choice(bundle)
    assert names(alone.taken) == names(alone.unrecognised) == {"best.pt"}
    assert "beside its model, which may be private data" in alone.warnings[0]
    assert (bundle.path in choice(bundle, file("last.pt", NET)).set_aside) == is_outranked


@pytest.mark.parametrize("name", ["predictions.csv", "train.log", ".checkpoints/a", "data/X_test", "README.md"])
def test_no_name_sets_a_model_aside(name):
    assert names(choice(file("net.pt", NET), file(name, NET)).taken) == {"net.pt", name}


def test_file_with_an_old_time_is_taken_only_as_the_one_model():
    unpacked = [file("base.pt", NET, is_backdated=True), file("vocab.json", WORDS, is_backdated=True)]
    assert names(choice(*unpacked).taken) == {"base.pt"}
    assert names(choice(*unpacked, file("net.pt", NET)).taken) == {"net.pt"}


@pytest.mark.parametrize("name", ["notes.txt", "model.md", "model_report.pkl"])
def test_prose_and_reports_are_never_the_only_result(name):
    assert choice(file(name, PEOPLE)).taken == set()


def test_own_format_is_named_to_the_owner():
    assert names(choice(file("weights.npy", Array((30, 9)))).unrecognised) == {"weights.npy"}
