"""Reads saved estimators without running them. Translators have a copy, so it imports only the standard library."""
