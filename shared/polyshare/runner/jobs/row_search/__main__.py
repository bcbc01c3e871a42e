"""The child process that searches a model's files for values of its training rows, and prints the findings.

Its command is `python -m polyshare.runner.jobs.row_search MODEL CHANNELS METRICS`, and its standard input has the
training's `parameters` and the tables of its `source`, as JSON. It limits its own CPU time and memory. A *suspect* is a
group of values in the model that may come from rows.
"""

from __future__ import annotations

import json
import resource
import sys
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

from polyshare.core.domain.row_values import Reveal, RowValueFinding, as_field, in_files
from polyshare.runner.jobs.row_search.data import Data
from polyshare.runner.jobs.row_search.suspects import SuspectValues, ValueOrigin, suspects_in, suspects_in_metrics
from polyshare.runner.jobs.row_search.tables import TableHead, tables_in
from polyshare.toolkit.model_files import content

_LIMITS = {resource.RLIMIT_CPU: 120, resource.RLIMIT_DATA: 1024**3, resource.RLIMIT_CORE: 0}
_TABLE = "a table"
_UNCOMPARED = "values that polyshare could not compare with all the data"


def search(
    model: Path, channels: Path, metrics: Path | None, parameters: Mapping[str, str], source: Mapping[Path, str]
) -> list[RowValueFinding]:
    data = Data(channels, parameters)
    files = {file: file.relative_to(model).as_posix() for file in sorted(model.rglob("*")) if content.is_file(file)}
    suspects, tables = _candidates(files, parameters.get("charset"))
    source_suspects, source_tables = _candidates_in_source(source, data, parameters.get("charset"))
    suspects += source_suspects
    tables += source_tables
    if metrics:
        suspects += [("the names of its metrics", suspect) for suspect in suspects_in_metrics(metrics)]
    values = {value for _, suspect in suspects for value in suspect.values}
    needed = {value for _, suspect in suspects if suspect.origin is not ValueOrigin.UNKNOWN for value in suspect.values}
    data.count(values.union(*(table.values for _, table in tables)), needed)

    with_rows = dict.fromkeys(path for path, table in tables if table.has_rows(data))
    paths: dict[tuple[Reveal, str], dict[str, None]] = defaultdict(dict)
    paths[Reveal.ROWS, _TABLE] = with_rows.copy()
    for path, suspect in suspects:
        if path not in with_rows and _reveals(suspect, data):
            paths[_kind(suspect, data), _text(suspect, data)][path] = None
    findings = [finding for (kind, text), own in sorted(paths.items()) for finding in in_files(kind, text, list(own))]
    copies = [files[file] for file in data.copies_among(files) if files[file] not in with_rows]
    return findings + in_files(Reveal.ROWS, "the copy of an input's file", copies)


def _candidates(
    files: Mapping[Path, str], charset: str | None
) -> tuple[list[tuple[str, SuspectValues]], list[tuple[str, TableHead]]]:
    """The suspects and the tables of the model's files, each with the path of its file."""
    suspects, tables = [], []
    for file, path in files.items():
        suspects += [(path, suspect) for suspect in suspects_in(file, path)]
        for found in tables_in(file, path, charset):
            if isinstance(found, TableHead):
                tables.append((path, found))
                suspects += [(path, suspect) for suspect in found.suspects()]
            else:
                suspects.append((path, found))
    return suspects, tables


def _candidates_in_source(
    source: Mapping[Path, str], data: Data, charset: str | None
) -> tuple[list[tuple[str, SuspectValues]], list[tuple[str, TableHead]]]:
    """As `_candidates`, for the source's tables. The registry finds the exact copies of an input's files.

    The source precedes the training, so a table's length alone is no sign of predictions for the data's rows.
    """
    copies = set(data.copies_among(source)) if source else set()
    files = {file: f"the source's {path}" for file, path in source.items() if file not in copies}
    suspects, tables = _candidates(files, charset)
    return suspects, [(path, replace(table, named_as_table=False)) for path, table in tables]


def _reveals(suspect: SuspectValues, data: Data) -> bool:
    match suspect.origin:
        case ValueOrigin.CERTAIN:
            return True
        case ValueOrigin.EXTREMES:  # the data lack them if an earlier step has changed the column
            return not data.are_common(suspect.values)
        case ValueOrigin.LEARNT:
            return data.has_rare(suspect.values) if data.is_complete else not data.are_common(suspect.values)
        case ValueOrigin.UNKNOWN:
            return data.may_have_given(suspect.values)


def _kind(suspect: SuspectValues, data: Data) -> Reveal:
    """Returns what a suspect reveals. A few numbers, such as one for each column, are usually the data's extremes."""
    is_short = suspect.origin is ValueOrigin.UNKNOWN and len(suspect.values) <= data.width
    are_numbers = all(isinstance(value, float) for value in suspect.values)
    return Reveal.EXTREMES if suspect.kind is Reveal.ROWS and is_short and are_numbers else suspect.kind


def _text(suspect: SuspectValues, data: Data) -> str:
    is_unproven = suspect.origin is ValueOrigin.UNKNOWN and not data.has_given(suspect.values)
    return _UNCOMPARED if is_unproven else suspect.text


class _WithoutPandas:
    """An import hook that hides pandas. Arrow would import it, which takes longer than a whole search."""

    def find_spec(self, name: str, *_: object) -> None:
        if name == "pandas":
            raise ModuleNotFoundError(name)


if __name__ == "__main__":
    for limited, limit in _LIMITS.items():
        hard = resource.getrlimit(limited)[1]
        resource.setrlimit(limited, (limit if hard == resource.RLIM_INFINITY else min(limit, hard), hard))
    sys.meta_path.insert(0, _WithoutPandas())
    model, channels, metrics = sys.argv[1:]
    stated = json.load(sys.stdin)
    source = {Path(file): path for path, file in stated["source"].items()}
    findings = search(Path(model), Path(channels), Path(metrics) if metrics else None, stated["parameters"], source)
    sys.stdout.buffer.write(as_field(findings).encode(errors="replace"))
