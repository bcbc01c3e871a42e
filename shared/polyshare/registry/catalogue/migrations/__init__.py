"""Changes of the schema between releases, which Alembic applies.

On a cluster, the previous functions serve until the new ones are ready. So add columns that are nullable or have a
constant default, build indexes concurrently, and drop no column that those functions use. An interrupted migration
can be repeated.

A migration imports nothing from polyshare, and never changes after its release. A release with migrations has a new
format (`stack.formats`), which names them: 0301, 0302, … for format 3. Format 1 used 0001 to 0007 for other tables.
"""
