"""Reads what earlier releases stored, and converts it to today's values.

Other modules call these functions when a stored value lacks a field. So they need not know any release."""
