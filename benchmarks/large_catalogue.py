"""Makes a catalogue large, with copies of the rows that it has."""

import sqlalchemy as sa

from polyshare.registry.catalogue import tables
from polyshare.registry.catalogue.engine import make_engine

_TWELVE_DIGITS = 10**11


def grow(database, copy, *arguments):
    """Call `copy(connection, *arguments)` in a transaction without a time limit."""
    engine = make_engine(database, pool=1, statement_seconds=0)
    with engine.begin() as connection:
        copy(connection, *arguments)
    if engine.dialect.name == "postgresql":  # or else it does so during the measurement
        with engine.execution_options(isolation_level="AUTOCOMMIT").connect() as connection:
            connection.execute(sa.text("VACUUM ANALYZE"))
            connection.execute(sa.text("CHECKPOINT"))
    engine.dispose()


def copy_rows(connection, table, numbers, changed, condition):
    """Insert a copy of the rows that meet a condition for each of the `numbers`.

    `changed(number)` gives the expressions of the columns that differ; None leaves a column out.
    """
    series = sa.select(sa.cast(numbers.start, sa.BigInteger).label("number")).cte(recursive=True, nesting=True)
    series = series.union_all(sa.select(series.c.number + 1).where(series.c.number + 1 < numbers.stop))
    columns = {column.name: column for column in table.c} | changed(series.c.number)
    columns = {name: value for name, value in columns.items() if value is not None and name in table.c}
    copies = sa.select(*columns.values()).select_from(table.join(series, sa.true())).where(condition)
    connection.execute(table.insert().from_select(list(columns), copies))


def numbered(text, number, kept):
    """An SQL expression: the first characters of a text, followed by a number of twelve digits."""
    return sa.func.substr(text, 1, kept, type_=sa.Text) + sa.cast(number + _TWELVE_DIGITS, sa.Text)


def copy_assets(connection, ids, numbers):
    """Add older copies of these assets, with their links, files, fields, jobs and stages, under other names."""

    def new_id(column, number):
        return numbered(column, number, kept=24)

    assets = tables.assets.c

    def of_asset(number):
        name = assets.name + "-" + sa.cast(number, sa.Text)
        address = numbered(assets.address, number, kept=30)
        return {"id": new_id(assets.id, number), "name": name, "address": address, "created": assets.created - number}

    copy_rows(connection, tables.assets, numbers, of_asset, assets.id.in_(ids))
    for table in (tables.parents, tables.files, tables.field_values, tables.jobs, tables.stages, tables.writes):

        def of_detail(number, columns=table.c):
            return {"row": None} | {
                name: new_id(columns[name], number) for name in ("id", "asset", "parent") if name in columns
            }

        copy_rows(connection, table, numbers, of_detail, table.c.asset.in_(ids))
