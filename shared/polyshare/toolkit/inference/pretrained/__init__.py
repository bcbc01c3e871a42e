"""Texts, images and sounds for models that have a preprocessor (docs/pretrained.md)."""
