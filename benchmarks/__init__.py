"""Measures polyshare against its peers."""

import os

os.environ["MLFLOW_DISABLE_TELEMETRY"] = "true"  # its client and its servers otherwise report usage to their makers
