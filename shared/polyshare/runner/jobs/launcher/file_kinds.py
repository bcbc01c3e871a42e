"""Recognises logs and tables by their paths. No path ever makes a file a part of a model."""

from __future__ import annotations

import re
from pathlib import PurePath

_LOG_PATH = re.compile(
    r"(^|/)(\.[^/]+|catboost_info)/|\.log$|tfevents|(^|/)mlflow\.db"
    r"|(^|/)mlruns/(?!.*/artifacts/)|(^|/)wandb/(?!.*/(files|checkpoints)/)"
)
_LOG_NAME = re.compile(
    r"(?<![a-z])(log|history|report|result|summary|loss|losse|score|accuracy)s?(?![a-z]).*\.(json|txt|ya?ml|md)$"
)
_DATA_FORMAT = re.compile(
    r"\.(csv|tsv|parquet|arrow|feather|jsonl|ndjson|xlsx?|arff|libsvm|tfrecords?|db|sqlite3?|mdb|html|pdf|svg"
    r"|png|jpe?g|gif|bmp|tiff?|webp|dcm|nii|wav|flac|mp3|ogg|mp4|avi)(\.(gz|bz2|xz|zst|zip))?$|input_example"
)


def is_log_or_table(path: PurePath) -> bool:
    """Whether a path is that of a tool's log, or has the extension of a table, an image or a recording."""
    return bool(_LOG_PATH.search(path.as_posix()) or _DATA_FORMAT.search(path.name.lower()))


def is_named_as_log(path: PurePath) -> bool:
    """Whether a path is that of a tool's log, or of a text such as history.json."""
    return bool(_LOG_PATH.search(path.as_posix()) or _LOG_NAME.search(path.name.lower()))
