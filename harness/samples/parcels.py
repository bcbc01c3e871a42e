"""An invented table of parcels, in which the weight alone decides `late`; ways to save it; and invented photos."""

import csv
import datetime
import io
import random
import zipfile

import numpy as np
import openpyxl
import pyarrow as pa
import pyarrow.parquet
from PIL import Image, ImageDraw

from polyshare.core.domain.channels import channel_files
from polyshare.toolkit.data.training.dataset import Dataset

HEADER = ["town", "shipped", "weight", "price", "late"]
TOWNS = ("Ashby", "Brook End", "Köln")


def parcels(count=150, seed=0, *, whole_year=True):
    chance = random.Random(seed)
    rows = []
    for _ in range(count):
        late = chance.random() < 0.5
        day = datetime.date(2024, 1, 1) + datetime.timedelta(chance.randrange(360))
        weight = round(chance.uniform(1, 17) + 22 * late, 2)
        rows.append([chance.choice(TOWNS), day, weight, chance.randrange(500, 4000), "yes" if late else "no"])
    if whole_year and count > 2:  # so that the month is a feature
        rows[1][1], rows[2][1] = datetime.date(2024, 1, 1), datetime.date(2024, 12, 25)
    return rows


def waves(day):
    turns = [cycles * day.weekday() / 7 for cycles in (1, 2, 3)] + [cycles * (day.month - 1) / 12 for cycles in (1, 2)]
    return [float(np.round(wave(2 * np.pi * turn), 9)) for turn in turns for wave in (np.sin, np.cos)]


def features(rows):
    """X as it should be, computed without the reader."""
    epoch = datetime.date(1970, 1, 1)
    return [
        [*(float(town == one) for one in TOWNS), (day - epoch).days, *waves(day), weight, price]
        for town, day, weight, price, *_ in rows
    ]


def changed(rows, column, change, only=None):
    """The rows with another cell in a column, in all rows or `only` at some positions."""
    at = HEADER.index(column)
    new = change if callable(change) else lambda _: change
    return [
        [*row[:at], new(row[at]), *row[at + 1 :]] if only is None or n in only else row for n, row in enumerate(rows)
    ]


def text(rows, header=HEADER, **dialect):
    file = io.StringIO()
    csv.writer(file, **{"lineterminator": "\n", **dialect}).writerows([header, *rows] if header else rows)
    return file.getvalue()


def from_german_excel(rows, header=HEADER, charset="utf-8-sig"):
    rows = changed(rows, "shipped", lambda day: f"{day:%d.%m.%Y}")
    rows = changed(rows, "weight", lambda weight: str(weight).replace(".", ","))
    rows = changed(rows, "price", lambda price: f"{price:,}".replace(",", "."))
    return text(rows, header, delimiter=";", lineterminator="\r\n").encode(charset)


def parquet(rows, header=HEADER):
    file = io.BytesIO()
    pyarrow.parquet.write_table(pa.table(dict(zip(header, zip(*rows, strict=True), strict=True))), file)
    return file.getvalue()


def xlsx(**sheets):
    book, file = openpyxl.Workbook(write_only=True), io.BytesIO()
    for name, rows in sheets.items():
        sheet = book.create_sheet(name)
        for row in rows:
            sheet.append(row)
    book.save(file)
    return file.getvalue()


def filtered(rows, hidden):
    """A workbook of these rows below HEADER. The rows at the positions `hidden` are hidden, as a filter leaves them."""
    book, file = openpyxl.Workbook(), io.BytesIO()
    for row in [HEADER, *rows]:
        book.active.append(row)
    for at in hidden:
        book.active.row_dimensions[at + 2].hidden = True
    book.save(file)
    return file.getvalue()


def zipped(files):
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, data in files.items():
            archive.writestr(name, data)
    return file.getvalue()


def saved(image, kind="JPEG", **options):
    file = io.BytesIO()
    image.save(file, kind, **options)
    return file.getvalue()


def photos(count, seed=0):
    """JPEG files of different sizes, with stripes `across` or `down` on noise."""
    chance, files = np.random.default_rng(seed), {}
    for number in range(count):
        image = Image.fromarray(chance.integers(0, 120, (*chance.integers(60, 100, 2), 3), np.uint8))
        for at in range(chance.integers(16), 100, 16):
            ImageDraw.Draw(image).line((at, 0, at, 100) if number % 2 else (0, at, 100, at), "white", 5)
        files[f"{'down' if number % 2 else 'across'}/IMG_{number:03}.JPG"] = saved(image)
    return files


def write(folder, files):
    for name, data in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(data.encode() if isinstance(data, str) else data)
    return folder


def read(folder, files, /, **parameters):
    """A dataset with these files, or with one a.csv, as a trainer gets it; and the report."""
    files = files if isinstance(files, dict) else {"a.csv": files}
    channels = folder / str(len(list(folder.iterdir())))
    write(channels, {f"{channel}/{path}": files[name] for channel, path, name in channel_files("dataset", files, str)})
    dataset = Dataset(channels, parameters, images=True)
    return dataset.encode(classifies=dataset.has_classes, fill=True), "\n".join(dataset.report.text())
