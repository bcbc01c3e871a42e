"""Installs the environments that share large packages one after another, so that each reuses the others' files."""

from harness.translation.workshop import prepare

if __name__ == "__main__":
    for name in ("translator-sklearn", "translator-boosting", "translator-tensorflow", "translator-torch"):
        prepare(f"uv:{name}")
