"""Reads the trainings, descriptions and certificates that earlier releases stored, and gives today's values."""
