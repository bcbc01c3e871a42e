from __future__ import annotations

import os
import threading
from pathlib import Path

from polyshare.runner.sandbox.supervision.log import JobLog


def write_log(path: Path, data: bytes, limit: int) -> tuple[bytes, str]:
    reading, writing = os.pipe()

    def write() -> None:
        with os.fdopen(writing, "wb") as file:
            file.write(data)

    thread = threading.Thread(target=write)
    with JobLog(path, limit) as log:
        thread.start()
        while thread.is_alive():
            log.read(reading, 0.05)
        log.drain(reading)
        tail = log.tail()
    os.close(reading)
    return path.read_bytes(), tail


def test_short_log_is_kept_whole(tmp_path: Path) -> None:
    assert write_log(tmp_path / "log", b"one\ntwo\n", 1000) == (b"one\ntwo\n", "one\ntwo\n")


def test_long_log_keeps_head_and_tail_and_marks_the_gap(tmp_path: Path) -> None:
    data = b"".join(b"line %d\n" % i for i in range(100_000))
    kept, tail = write_log(tmp_path / "log", data, 200_000)
    assert kept.startswith(data[:100_000])
    assert kept.endswith(data[-100_000:])
    assert "bytes omitted" in kept.decode()
    assert len(kept) < 200_000 + 64 * 1024 + 100
    assert tail.endswith("line 99999\n")
    assert len(tail) <= 16 * 1024


def test_progress_bar_does_not_displace_other_lines(tmp_path: Path) -> None:
    bar = b"".join(b"\r%d of 999" % i for i in range(1000))
    kept, tail = write_log(tmp_path / "log", bar + b"\nhalf\n" + bar, 1000)
    assert kept.decode() == tail == "999 of 999\nhalf\n999 of 999"


def test_tail_of_a_short_log_is_available(tmp_path: Path) -> None:
    _, tail = write_log(tmp_path / "log", b"x" * 100 + b"\nlast", 100_000)
    assert tail.endswith("\nlast")
