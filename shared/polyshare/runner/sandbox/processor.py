"""The features of this machine's CPU."""

import platform
from pathlib import Path


def cpu_level() -> str:
    """The psABI level on x86-64 (x86-64-v1 … v4), else the architecture: numeric libraries choose their code by it."""
    try:
        text = Path("/proc/cpuinfo").read_text()
    except OSError:
        return platform.machine()
    flags = set(next((line.partition(":")[2].split() for line in text.splitlines() if line.startswith("flags")), ()))
    if platform.machine() != "x86_64":
        return platform.machine()
    required = [
        {"cx16", "lahf_lm", "popcnt", "pni", "sse4_1", "sse4_2", "ssse3"},
        {"avx", "avx2", "bmi1", "bmi2", "f16c", "fma", "abm", "movbe", "xsave"},
        {"avx512f", "avx512bw", "avx512cd", "avx512dq", "avx512vl"},
    ]
    level = 1
    for features in required:
        if not features <= flags:
            break
        level += 1
    return f"x86-64-v{level}"
