"""Repeats the choices that the trainings of earlier releases made among a dataset's files."""
