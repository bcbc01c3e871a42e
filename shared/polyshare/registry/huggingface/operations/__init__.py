"""The work of the function hf: assets as repositories, versions as commits, and aliases as tags."""
