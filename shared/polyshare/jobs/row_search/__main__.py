"""`python -m polyshare.jobs.row_search MODEL CHANNELS METRICS CHARSET` prints the findings. It limits its resources."""

from __future__ import annotations

import resource
import sys
from collections import defaultdict
from pathlib import Path

from polyshare.domain.row_values import Finding, Reveal, as_field, in_files
from polyshare.jobs.row_search.data import Data
from polyshare.jobs.row_search.suspects import Origin, Suspect, suspects_in, suspects_in_metrics
from polyshare.toolkit.model_files import content

_LIMITS = {resource.RLIMIT_CPU: 120, resource.RLIMIT_DATA: 1024**3, resource.RLIMIT_CORE: 0}
_COMMON_ROWS = 10  # a value that so many rows share identifies nobody
_LEAST_FOUND = 0.9  # the share of a collection's values that the data must have, if its origin is unknown


def search(model: Path, channels: Path, metrics: Path, charset: str | None = None) -> list[Finding]:
    data = Data(channels, charset)
    files = {file: file.relative_to(model).as_posix() for file in sorted(model.rglob("*")) if content.is_file(file)}
    suspects = [(path, suspect) for file, path in files.items() for suspect in suspects_in(file, path)]
    suspects += [("the names of its metrics", suspect) for suspect in suspects_in_metrics(metrics)]
    values = {value for _, suspect in suspects for value in suspect.values}
    needed = {value for _, suspect in suspects if suspect.origin is not Origin.UNKNOWN for value in suspect.values}
    data.count(values, needed, _COMMON_ROWS)
    paths: dict[tuple[Reveal, str], dict[str, None]] = defaultdict(dict)
    for path, suspect in suspects:
        if _reveals(suspect, data):
            paths[_kind(suspect, data), suspect.text][path] = None
    findings = [finding for (kind, text), own in sorted(paths.items()) for finding in in_files(kind, text, list(own))]
    copies = [files[file] for file in data.copies_among(files)]
    return findings + in_files(Reveal.ROWS, "the copy of an input's file", copies)


def _reveals(suspect: Suspect, data: Data) -> bool:
    values = suspect.values - data.names if suspect.origin is Origin.UNKNOWN else suspect.values
    counts = [data.rows[value] for value in values]
    are_common = all(count >= _COMMON_ROWS for count in counts)
    has_rare = any(0 < count < _COMMON_ROWS for count in counts)
    match suspect.origin:
        case Origin.CERTAIN:
            return True
        case Origin.EXTREMES:  # the data lack them if an earlier step has changed the column
            return not are_common
        case Origin.LEARNT:
            return has_rare if data.is_complete else not are_common
        case Origin.UNKNOWN:
            return has_rare and sum(map(bool, counts)) >= _LEAST_FOUND * len(counts)


def _kind(suspect: Suspect, data: Data) -> Reveal:
    """A few numbers of the data, such as one for each column, are usually its extremes."""
    is_short = suspect.origin is Origin.UNKNOWN and len(suspect.values) <= data.width
    are_numbers = all(isinstance(value, float) for value in suspect.values)
    return Reveal.EXTREMES if suspect.kind is Reveal.ROWS and is_short and are_numbers else suspect.kind


if __name__ == "__main__":
    for limited, limit in _LIMITS.items():
        hard = resource.getrlimit(limited)[1]
        resource.setrlimit(limited, (limit if hard == resource.RLIM_INFINITY else min(limit, hard), hard))
    model, channels, metrics = map(Path, sys.argv[1:4])
    findings = search(model, channels, metrics, charset=sys.argv[4])
    sys.stdout.buffer.write(as_field(findings).encode(errors="replace"))
