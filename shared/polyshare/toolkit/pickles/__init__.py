"""Reads saved models, mostly without running them. Translators have a copy, so it needs no other part."""
