"""Lists or completes what earlier releases left in a registry, for `check`, `doctor` and `sweep`.

Single stored values are converted in `registry/earlier`, which all use cases can import.
"""
