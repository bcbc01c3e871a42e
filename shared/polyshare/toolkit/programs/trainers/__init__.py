"""The default trainers, one package for each framework."""
