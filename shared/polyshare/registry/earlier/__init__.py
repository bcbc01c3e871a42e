"""Reads what earlier releases stored in the journal and the catalogue, and converts it to today's values.

The database's own migrations are in `catalogue/migrations`. The conversion of a whole registry of format 1 is in
`format_1`, and the use cases that list or complete what earlier releases left are in `operations/earlier`.
"""
