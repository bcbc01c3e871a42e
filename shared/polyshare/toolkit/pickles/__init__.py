"""Reads saved estimators without running them. Translators have a copy, so it needs no other packages."""
