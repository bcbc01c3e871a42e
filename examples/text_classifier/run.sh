#!/bin/sh
# Fine-tunes a model of the Hugging Face Hub to sort support messages, and verifies its ONNX file.
set -eu
here=$(dirname "$0")

polyshare model import hf://sentence-transformers/all-MiniLM-L6-v2 --name minilm
polyshare dataset add "$here/messages.csv" --name messages
polyshare model add --dataset local/messages --input base=local/minilm --image uv:torch \
    --source "$here/code" --param epochs=6 --name sorter --follow

onnx=$(polyshare translate local/sorter --wait --json | python3 -c 'import json, sys; print(json.load(sys.stdin)["id"])')
polyshare fetch "$onnx" -o sorter
polyshare verify sorter
polyshare lineage "$onnx"
polyshare show local/minilm    # origin_commit is the Hub's commit
polyshare run local/sorter --input "$here/messages.csv"
