"""A time with a zone is an instant: the model gets the local time of its training, or the call says why not."""

import datetime
import io
import os
import random
import subprocess
import sys
import zoneinfo
from importlib import resources

import numpy as np
import pandas as pd
import pyarrow as pa
import pytest

from harness.samples.parcels import read, write
from polyshare.toolkit.data import encoding
from polyshare.toolkit.data.cells import moments, zones
from polyshare.toolkit.data.files import records, timestamps
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.data.training import keys

VIENNA, FIXED, SEASONS = {"zone": "Europe/Vienna"}, {"offsets": ["+01:00"]}, {"offsets": ["+01:00", "+02:00"]}
YEAR = pd.date_range("2024-01-01", periods=200, freq="41h", tz="Europe/Vienna")


def days(cells, recorded):
    """The days since 1970 that a model gets for texts or for a table, and the notices."""
    table = cells
    if not isinstance(cells, Table):
        table = Table("a.csv", {"at": pa.chunked_array([cells])}, np.arange(len(cells)) + 2, ",")
    report = ReadingReport()
    found = moments.times_of(table, "at", [{"column": "at", "time": "days", **recorded}], Options(), report)
    return found.tolist(), report.text()


def saved(at, kind="parquet"):
    frame = pd.DataFrame({"at": at, "y": np.arange(len(at)) % 2})
    if kind == "csv":
        return frame.to_csv(index=False)
    file = io.BytesIO()
    frame.to_parquet(file)
    return file.getvalue()


def recorded_by(trained):
    return {key: value for key, value in trained.rules["encoding"][0].items() if key in ("zone", "offsets")}


SPELLINGS = [
    "2024-01-31T23:30:00Z", "2024-01-31t23:30z", "2024-01-31 23:30:00.000 UTC", "2024-02-01T00:30:00+01:00",
    "2024-02-01 00:30:00+0100", "2024-02-01 00:30+01", "2024-02-01 05:00:00,000+05:30", "2024-01-31T18:30-05:00",
    "2024-02-01 00:30 CET", "2024-02-01 00:30 (CET)", "01.02.2024 00:30 MEZ", "2024-01-31 6:30 pm EST",
    "2024-02-01 00:30:00 +0100 CET", "2024-02-01 02:30:00 +0300 +03", "2024-02-01 00:30 GMT+1",
    "2024-02-01T00:30+01:00[Europe/Vienna]", "2024-02-01T08:30[Asia/Tokyo]", "2024-01-31T23:30Z[Asia/Tokyo]",
    "2024-01-31T23:30Z[UTC]", "2024-01-31T23:30[UTC]", "2024-01-31 18:30 America/New_York", "2024-01-31 23:30 Etc/UTC",
    "2024-01-31 6:30 PM America/New_York", "Thu Feb 01 2024 00:30:00 GMT+0100 (Central European Standard Time)",
    "Wed, 31 Jan 2024 23:30:00 GMT", "Wed Jan 31 15:30:00 PST 2024", "Wed Jan 31 23:30:00 +0000 2024",
    "31/Jan/2024:16:30:00 -0700", "20240131T233000Z", "20240131T1830-0500", "2024-02-01T05+05:30",
]  # fmt: skip


@pytest.mark.parametrize("recorded", [VIENNA, FIXED])
def test_every_spelling_of_an_instant_is_its_local_time(recorded):
    (wanted,), _ = days(["2024-02-01 00:30"], {})
    for cell in SPELLINGS:
        assert days([cell], recorded) == ([wanted], []), cell
    found, (notice,) = days(["2024-02-01 00:30", "01.02.2024 00:30 Uhr"], recorded)
    assert found == [wanted] * 2
    assert "2 times without a zone, counted as the local time of the training" in notice
    assert days(SPELLINGS, recorded) == ([wanted] * len(SPELLINGS), [])


@pytest.mark.parametrize("cell", SPELLINGS)
def test_model_without_a_zone_says_that_it_ignores_one(cell):
    _, (notice,) = days([cell], {})
    assert "1 time with the zone " in notice


def test_model_without_a_zone_counts_the_clock_as_written():
    found, notices = days(["2024-01-31T23:30Z", "2024-01-31 23:30 CET", "2024-01-31 23:30", "2024-01-31 23:30 CET"], {})
    assert len(set(found)) == 1
    assert notices[1] == (
        "notice: 2 times with the zone CET, counted as written, because the model records no zone; "
        "first in a.csv, line 3, column 'at'"
    )


def test_model_of_format_2_names_the_zone_too():
    report = ReadingReport()
    table = records.of_frame("a", pd.DataFrame({"at": YEAR[:1]}), report)
    assert encoding.apply([{"column": "at", "part": "days"}], table, Options(), report).tolist() == [[19723]]
    assert "with the zone +01:00" in report.text()[0]


@pytest.mark.parametrize(
    ("recorded", "cell", "message"),
    [
        (SEASONS, "2024-01-31T23:30Z", r"zone UTC, .* had \+01:00, \+02:00, .* '2024-01-31 17:30 \+01:00'"),
        (VIENNA, "2024-01-31 23:30 IST", "zone IST, which is unknown or ambiguous"),
        (FIXED, "2024-01-31 23:30 CET-1", "zone CET-1, which is unknown or ambiguous"),
        (FIXED, "2024-01-31 23:30 Mars/Olympus", "zone Mars/Olympus, which is unknown"),
        (FIXED, "2024-01-31 23:30[localtime]", "zone localtime, which is unknown"),
        (FIXED, "2024-01-31 17:30-18:30", "zone -18:30, which is unknown"),
        (FIXED, "2024-10-27T02:30[Europe/Vienna]", "ambiguous at that time"),
        (VIENNA, "0001-01-01T00:00+05:00", "unknown or ambiguous at that time"),
        ({"zone": "Europe/Atlantis"}, "2024-01-31T23:30Z", "doesn't know the training's zone .* tzdata"),
    ],
)
def test_time_that_cannot_be_converted_is_refused(recorded, cell, message):
    with pytest.raises(Unreadable, match=f"a.csv, line 3, column 'at' has the .*{message}"):
        days(["2024-01-31 12:00", cell], recorded)


@pytest.mark.parametrize(
    ("recorded", "zone"),
    [
        (SEASONS, "+02:00"),
        (SEASONS, " CET"),
        (SEASONS, " Europe/Paris"),
        (VIENNA, "[Europe/Vienna]"),
        ({"zone": "Asia/Kolkata"}, " IST"),
        ({"offsets": ["IST"]}, " IST"),
    ],
)
def test_zone_of_the_training_counts_as_written(recorded, zone):
    assert days([f"2024-10-26 02:30{zone}"], recorded) == days(["2024-10-26 02:30"], {})


@pytest.mark.parametrize("name", ["Europe/Vienna", "America/St_Johns", "Australia/Lord_Howe", "Asia/Kathmandu"])
def test_columns_and_single_moments_are_converted_as_python_does(name):
    chance, zone = random.Random(name), zoneinfo.ZoneInfo(name)
    hours = pd.date_range("2024-01-01", "2025-01-01", freq="h", tz="UTC").to_pydatetime()
    offsets = [datetime.timezone(datetime.timedelta(minutes=15 * step)) for step in range(-48, 57)]
    sent = [
        (hour + datetime.timedelta(seconds=chance.randrange(3600))).astimezone(chance.choice(offsets)) for hour in hours
    ]
    local = [moment.astimezone(zone).replace(tzinfo=None) for moment in sent]
    assert [zones.local_time(moment, {"zone": name}) for moment in sent] == local
    assert days([moment.isoformat() for moment in sent], {"zone": name}) == days(list(map(str, local)), {})


@pytest.mark.parametrize(
    ("zone", "recorded"),
    [("Europe/Lisbon", {"zone": "Europe/London"}), ("Africa/Casablanca", {"offsets": ["+00:00", "+01:00"]})],
)
def test_offsets_of_western_europe_let_utc_be_converted_in_summer(zone, recorded):
    cells = [moment.isoformat() for moment in YEAR.tz_convert(zone)]
    table = Table("a.csv", {"at": pa.chunked_array([[*cells, ""]])}, np.arange(len(cells) + 1), ",")
    assert moments.local_time_of([table], "at", None, Options()) == recorded


def test_single_moment_that_needs_a_notice_or_a_refusal_has_no_local_time():
    moment = datetime.datetime.fromisoformat("2024-07-01T12:00+02:00")
    assert zones.local_time(moment, SEASONS) == datetime.datetime(2024, 7, 1, 12)
    assert zones.local_time(moment, FIXED) == datetime.datetime(2024, 7, 1, 11)
    for recorded in ({}, {"offsets": ["-05:00", "-04:00"]}, {"offsets": ["IST"]}, {"zone": "Europe/Atlantis"}):
        assert zones.local_time(moment, recorded) is None


@pytest.mark.parametrize("zone", ["UTC", "Etc/UTC", "+05:30", "America/Los_Angeles", "Europe/Vienna"])
def test_typed_columns_keep_their_instants(zone):
    wanted, _ = days(list(map(str, YEAR.tz_localize(None))), {})
    frame = pd.DataFrame({"at": YEAR.tz_convert(zone)})
    tables = [records.of_frame("a", frame.astype(kind), ReadingReport()) for kind in (frame["at"].dtype, object)]
    for unit in ("s", "ms", "us", "ns"):
        column = pa.array(frame["at"]).cast(pa.timestamp(unit, zone))
        for cells in (column, column.dictionary_encode()):
            tables.append(records.of_arrow("a", pa.table({"at": cells}), ReadingReport()))
    for table in tables:
        assert days(table, VIENNA) == (wanted, [])


def test_column_of_a_zone_that_this_machine_lacks_keeps_its_instants():
    column = pa.chunked_array([pa.array([3600, None], pa.timestamp("s", "Europe/Atlantis"))])
    assert timestamps.with_offsets(column).to_pylist() == ["1970-01-01 01:00:00Z", None]


def test_zone_that_only_python_knows_gives_local_times(tmp_path):
    write(tmp_path, {"Europe/Vindobona": (resources.files("tzdata.zoneinfo") / "Europe/Vienna").read_bytes()})
    column = pa.chunked_array([pa.array([3600, None], pa.timestamp("s", "Europe/Vindobona"))])
    zoneinfo.reset_tzpath([tmp_path])
    try:
        assert timestamps.with_offsets(column).to_pylist() == ["1970-01-01 02:00:00+01:00", ""]
    finally:
        zoneinfo.reset_tzpath()


@pytest.mark.parametrize(
    ("files", "recorded"),
    [
        ({"a.parquet": saved(YEAR)}, VIENNA),
        ({"a.csv": saved([f"{at.isoformat()}[Europe/Vienna]" for at in YEAR], "csv")}, VIENNA),
        ({"a.parquet": saved(YEAR[:100]), "b.parquet": saved(YEAR[100:].tz_convert("UTC"))}, VIENNA),
        ({"a.csv": saved(YEAR, "csv")}, SEASONS),
        ({"a.csv": saved(YEAR.strftime("%d.%m.%Y %H:%M %Z"), "csv")}, SEASONS),
        ({"a.csv": saved([*map(str, YEAR[:40]), *map(str, YEAR[40:].tz_localize(None))], "csv")}, FIXED),
        ({"a.parquet": saved(YEAR[:100]), "b.parquet": saved(YEAR[100:].tz_convert("Europe/Paris"))}, SEASONS),
        ({"a.parquet": saved(YEAR.tz_localize(None).tz_localize("UTC"))}, {"offsets": ["+00:00"]}),
        ({"a.csv": saved(YEAR.strftime("%Y-%m-%d %H:%M IST"), "csv")}, {"offsets": ["IST"]}),
        ({"a.parquet": saved(YEAR.tz_localize(None))}, {}),
    ],
)
def test_training_records_its_local_time(files, recorded, tmp_path):
    trained, _ = read(tmp_path, files)
    assert recorded_by(trained) == recorded
    assert trained.train.x[:, 0].tolist() == days(list(map(str, YEAR.tz_localize(None))), {})[0]


def test_test_rows_in_another_zone_are_converted(tmp_path):
    trained, _ = read(tmp_path, {"train.parquet": saved(YEAR), "test.csv": saved(YEAR.tz_convert("UTC"), "csv")})
    assert np.array_equal(trained.test.x, trained.train.x)


def test_test_rows_with_a_further_offset_are_scored_with_a_warning(tmp_path):
    files = {"train.csv": saved(YEAR, "csv"), "test.csv": saved(YEAR.tz_convert("Asia/Tokyo"), "csv")}
    trained, report = read(tmp_path, files)
    assert recorded_by(trained) == SEASONS
    assert "warning: column 'at' of test.csv has times with +09:00, which the model doesn't record" in report


def test_rows_are_ordered_by_their_instants():
    night = pd.date_range("2024-10-27", periods=30, freq="10min", tz="Europe/Vienna")
    cells = [str(at.tz_convert("UTC") if row % 7 == 3 else at) for row, at in enumerate(night)]
    table = records.of_arrow("a", pa.table({"at": cells}), ReadingReport())
    assert np.allclose(np.diff(keys.instants_of([table], "at", Options())) * zones.DAY, 10)


def test_zones_are_known_without_a_database_of_the_system():
    code = "from polyshare.toolkit.data.cells import zones; print(zones.named('Europe/Vienna'))"
    environ = {**os.environ, "PYTHONTZPATH": ""}
    assert subprocess.check_output([sys.executable, "-c", code], env=environ, text=True) == "Europe/Vienna\n"
