#!/bin/sh
# Trains an outlier detector on the readings of a healthy pump, and scores it on readings with known faults.
set -eu
here=$(dirname "$0")

python3 "$here/make_data.py"
polyshare dataset add healthy.csv --name pump-healthy
polyshare dataset add inspected.csv --name pump-inspected
polyshare model add --dataset local/pump-healthy --image uv:sklearn --source "$here/code" --name pump-detector --follow

polyshare translate local/pump-detector --wait
polyshare run local/pump-detector --input inspected.csv --output flagged.csv  # the label -1 is an outlier, and 1 is normal
polyshare evaluate local/pump-detector --dataset local/pump-inspected --wait
