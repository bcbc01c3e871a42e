"""Running a registry. Here: the data folder, its format and secrets, and the supervision of processes."""
