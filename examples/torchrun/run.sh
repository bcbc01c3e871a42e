#!/bin/bash
# Starts one process of train.py for each GPU, or two on the CPU. With exec, torchrun receives the signal to stop.
set -euo pipefail
processes=$((SM_NUM_GPUS > 0 ? SM_NUM_GPUS : 2))
echo "training on $(find "$SM_CHANNEL_TRAIN" -name '*.csv' | wc -l) file(s), in $processes processes"
exec torchrun --standalone --nproc-per-node "$processes" train.py "$@"
