"""Trainings on the user's own machine: `job` runs one in the sandbox of jobs, for `trial` and for `reproduce`."""
