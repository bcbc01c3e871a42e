"""The checks of a verification. `asset` runs them in their order."""
