"""Decides which files of its inputs a job gets, and in which folders.

A *channel* is a folder of input files, such as `train` or `test`, as in SageMaker. Each input asset has a *role* in its
job, which is usually the name of its channel.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator
from typing import TypeVar

from polyshare.errors import Invalid

T = TypeVar("T")
CODE = "code"  # the channel of the training source, mounted at /opt/ml/code
PACKAGES = "python-packages"  # the channel of a job's own packages, see runner.jobs.packages
TRANSLATION, TEST = "translation", "test"  # the channels of an evaluation
ANSWERS = "answers"  # the channel in which an evaluation's scoring program gets the model's answers
OF_SCORER = CODE, PACKAGES  # the roles of that program's source and packages
TRAINED = "trained-"  # with a number, an evaluation's channel for each dataset that the model has learnt from
CHAMPION = "rival"  # an evaluation's channel for the translation that the model is compared with
CHAMPION_TRAINED = "rival-"  # as TRAINED, for that translation
# Prefixes of the roles of an evaluation's inputs that serve only for comparisons, and don't change its files.
COMPARED = TRAINED, CHAMPION
# With the name of a training's channel appended, a translation's channel for a model that may be an adapter's base.
BASE = "base-"
EXAMPLES = "polyshare-examples"  # a translation's channel for the work files whose paths start with this name
# The channels of a job that reads a dataset from the inbox: the files, and the version that it builds on.
INBOX, EARLIER = "inbox", "earlier"
_LONGEST_ROLE = 16  # characters; the catalogue stores no longer role


def check_channels(channels: Collection[str], *, has_dataset: bool) -> None:
    """Raises Invalid unless a training can have inputs in these channels, with or without a dataset."""
    if reserved := {"dataset", "model", CODE}.intersection(channels):
        raise Invalid(f"the channel {reserved.pop()!r} is reserved: choose another name, such as train or base")
    if not has_dataset and not set(channels) - {PACKAGES}:
        raise Invalid("a training needs a dataset or other inputs")
    if has_dataset and "train" in channels:
        raise Invalid("the dataset has the channel train: pass either a dataset or the input train")


def base_role(channel: str, number: int) -> str:
    """The role of a translation's input that its model's training had in `channel`."""
    return BASE + channel if len(BASE + channel) <= _LONGEST_ROLE else f"{BASE}{number}"


def channel_files(
    role: str, files: Iterable[T], path_of: Callable[[T], str], roles: Collection[str] = ()
) -> Iterator[tuple[str, str, T]]:
    """Yield (channel, path in it, file) for the files of an input. `files` is iterated more than once.

    An input with the role `dataset` has two channels, train and test: its folders of these names. Its other files
    belong to train. The role of another input is its channel: the folder of that name, or all files.
    `roles` are those of all the job's inputs. An input test replaces the dataset's folder test.
    """
    if role != "dataset":
        return _role_files(role, files, path_of)
    return (found for found in _dataset_files(files, path_of) if found[0] not in roles)


def shadowed(files: Iterable[T], path_of: Callable[[T], str]) -> list[str]:
    """Returns the paths of a dataset that a job doesn't get.

    For example, a.csv is left out if there is train/a.csv, because both would be a.csv in the channel train.
    """
    others = {path for path in map(path_of, files) if not path.startswith(("train/", "test/"))}
    if not others:
        return []
    in_train = (path.removeprefix("train/") for path in map(path_of, files) if path.startswith("train/"))
    return sorted(others.intersection(in_train))


def _role_files(role: str, files: Iterable[T], path_of: Callable[[T], str]) -> Iterator[tuple[str, str, T]]:
    has_folder = role != CODE and any(path_of(file).startswith(f"{role}/") for file in files)
    if role == "model" and has_folder:
        has_folder = not _is_described_as_whole(set(map(path_of, files)))
    prefix = f"{role}/" if has_folder else ""
    for file in files:
        if path_of(file).startswith(prefix):
            yield role, path_of(file).removeprefix(prefix), file


def _is_described_as_whole(paths: Collection[str]) -> bool:
    """Whether a model with a folder `model` has its description, such as signature.json, outside that folder."""
    has_outer = any(path.startswith(("polyshare-observed/", "signature.json", EXAMPLES)) for path in paths)
    return has_outer and "model/signature.json" not in paths


def _dataset_files(files: Iterable[T], path_of: Callable[[T], str]) -> Iterator[tuple[str, str, T]]:
    left_out = set(shadowed(files, path_of))
    for file in files:
        head, _, rest = path_of(file).partition("/")
        if rest and head in ("train", "test"):
            yield head, rest, file
        elif path_of(file) not in left_out:
            yield "train", path_of(file), file
