"""Recognises the files that a writer leaves beside its current data: unfinished ones, and those of a table with a log.

Only names count, so these rules also hold for the list of a registered dataset's files.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from polyshare.toolkit.data.report import Unreadable

# Of Hadoop's and Spark's committers, of Hive, and of `hdfs dfs -put`. Other tools use hidden names.
_UNFINISHED = re.compile(r"(^|/)(_temporary[^/]*|__magic[^/]*|_(task_)?tmp\.[^/]*)/|\._COPYING_$")
_LOGS = {  # a file that shows the format, below the table's folder
    "a Delta Lake table": r"_delta_log/.+",
    "an Apache Iceberg table": r"metadata/(v\d+|\d+-[^/]+?)(\.gz)?\.metadata\.json(\.gz)?",
    "an Apache Hudi table": r"\.hoodie/.+",
    "an Apache Paimon table": r"snapshot/snapshot-\d+",
    "a DuckLake table": r"ducklake-[0-9a-f-]{36}(-delete)?\.parquet",
    "the output of a Spark stream": r"_spark_metadata/.+",
}
_IN_LOG = {kind: re.compile(rf"(?:^|(?<=/)){pattern}$") for kind, pattern in _LOGS.items()}
_ANY_LOG = re.compile(rf"(?:^|/)(?:{'|'.join(_LOGS.values())})$")
_EXPORTS = {"a Delta Lake table": "deltalake.DeltaTable(FOLDER).to_pandas().to_parquet('rows.parquet')"}
_EXPORT = "table.write.parquet(NEW_FOLDER) in Spark, or COPY table TO 'rows.parquet' in DuckDB"
_DATABRICKS = "the output of several or of unfinished Databricks jobs"
_MARK_OF_JOB = re.compile(r"_(started|committed)_\d+")
_FILE_OF_JOB = re.compile(r"part-\d+-tid-(\d+)-")


def is_unfinished(name: str) -> bool:
    """Whether a job has not committed this file. Its rows can be incomplete, or repeat those of another attempt."""
    return _UNFINISHED.search(name) is not None


def check_no_log(used: Sequence[str], everything: Sequence[str]) -> None:
    """Raises Unreadable if one of the `used` files belongs to a table whose log decides which rows are current."""
    for folder, kind in dict(_tables_with_log(everything)).items():
        if any(name.startswith(folder) for name in used):
            place = f"the folder {folder.removesuffix('/')}" if folder else "the folder"
            raise Unreadable(
                f"{place} is {kind}. Its files can have removed or uncommitted rows, and only its transaction log "
                "shows the current ones. Read the table with its own library, export the rows, and use that export. "
                f"For example: {_EXPORTS.get(kind, _EXPORT)}"
            )


def _tables_with_log(names: Sequence[str]) -> Iterator[tuple[str, str]]:
    """The folder of each such table, with its slash, and its kind."""
    for name in filter(_ANY_LOG.search, names):
        for kind, pattern in _IN_LOG.items():
            if found := pattern.search(name):
                yield name[: found.start()], kind
    for folder in _folders_of_several_jobs(names):
        yield folder, _DATABRICKS


def _folders_of_several_jobs(names: Sequence[str]) -> Iterator[str]:
    """The folders to which several Databricks jobs, or an uncommitted one, have written.

    Databricks keeps the files of failed and of overwritten jobs. The files of a single committed job are all current.
    """
    marked = set()
    jobs: dict[str, set[str]] = {}
    for name in names:
        own = name.rpartition("/")[2]
        folder = name.removesuffix(own)
        if _MARK_OF_JOB.fullmatch(own):
            marked.add(folder)
        elif job := _FILE_OF_JOB.match(own):
            jobs.setdefault(folder, set()).add(job[1])
    present = set(names)
    for folder in sorted(marked & jobs.keys()):
        first, *others = jobs[folder]
        if others or f"{folder}_committed_{first}" not in present:
            yield folder
