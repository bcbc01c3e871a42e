"""Passes the raw cells of a registered table to the original (native) model, which parses them as its user would.

If both models got only the values that polyshare parsed, the comparison couldn't show what that parsing loses.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.parquet

from polyshare.toolkit.data.cells import numbers
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.table import Table, texts

# Keys beside the arrays of a batch, as in translators/common/harness.py. CELLS has the raw cells. MISREAD has, for each
# row, the first column that the native run parsed differently.
CELLS, MISREAD = ".cells", ".misread"


@dataclass(frozen=True)
class FileRows:
    """The first registered table. `columns` names the table's column for each value of the model's inputs."""

    source: Source
    table: Table
    columns: list[str]

    def cells(self, rows: np.ndarray) -> np.ndarray:
        """The bytes of an Arrow stream with these rows. If the file has only texts, its metadata has `decimal`."""
        stored = self._parquet_columns()
        columns = [stored[name] if name in stored else self._texts(name) for name in self.columns]
        table = pa.table(columns, names=[str(at) for at in range(len(columns))]).take(rows)
        if self.table.empty_texts is None:
            table = table.replace_schema_metadata({"decimal": numbers.decimal_mark(self.table) or "."})
        sink = pa.BufferOutputStream()
        with pa.ipc.new_stream(sink, table.schema) as stream:
            stream.write_table(table)
        return np.frombuffer(sink.getvalue(), np.uint8)

    def _parquet_columns(self) -> dict[str, Any]:
        """The columns with their own types, if the file is Parquet."""
        if self.source.suffix != ".parquet":
            return {}
        file = pyarrow.parquet.ParquetFile(pa.BufferReader(pa.py_buffer(self.source.read())))
        stored = set(file.schema_arrow.names)
        names = [name for name in dict.fromkeys(self.columns) if name in stored]
        if not names:
            return {}
        batch = next(file.iter_batches(len(self.table), columns=names))
        return {name: batch[name] for name in names}

    def _texts(self, name: str) -> Any:
        cells = texts(self.table.columns[name])
        if self.table.empty_texts is None:
            return cells
        is_null = (cells.to_numpy() == "") & ~self.table.has_empty_text(name)
        return pa.array(cells.to_numpy(), pa.string(), mask=is_null)
