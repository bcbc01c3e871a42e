#!/usr/bin/env bash
# The training contract of docs/reference/training-jobs.md, as a shell program meets it. Each check leaves its result in the model.
cd "$(dirname "$0")"
ARGUMENTS=$*

check() {  # check NAME SCRIPT
  local said
  if said=$(set -o pipefail; eval "$2" 2>&1); then said=ok; else said="failed: $said"; fi
  printf %s "$said" >"$SM_MODEL_DIR/$1"
}

rows=$SM_CHANNEL_TRAIN/rows.csv
check arguments '[ "$ARGUMENTS" = "--epochs 3" ] && [ "$SM_HP_EPOCHS" = 3 ]'
check shells '/bin/sh -c : && /bin/bash -c : && /usr/bin/env bash -c : && sh -c :'
check text '[ "$(cat "$rows" | grep -v a | sed s/,/+/ | sort | head -n 1 | awk "{print \$1}" | bc)" = 3 ]'
check files 'mkdir -p "$HOME/a/b" && cp "$rows" ~/a/b && find ~/a -type f | xargs diff "$rows"'
check archives 'for z in gzip bzip2 xz; do tar -c --$z -f ~/$z -C "$SM_CHANNEL_TRAIN" . && tar -tf ~/$z | grep rows.csv || exit; done'
check zip 'python -m zipfile -c ~/a.zip "$rows" && unzip -p ~/a.zip | cmp - "$rows"'
check machine 'date && hostname && which python && ps && free && [ "$(nproc)" = "$SM_NUM_CPUS" ]'
check broken-pipe 'set +o pipefail; while :; do echo y; done | head -n 1'
check own-script 'printf "#!/bin/sh\nexit 0\n" >own && chmod +x own && ./own && t=$(mktemp) && cp -p own "$t" && "$t"'
check commands 'python3 -c "import sklearn" && tqdm --version'
check writable 'touch "$POLYSHARE_CHECKPOINT_DIR/a" "$SM_OUTPUT_DATA_DIR/a"'
check read-only '! touch "$SM_CHANNEL_TRAIN/a"'
check system 'python checks.py system'
check libraries 'python checks.py libraries'
check workers 'python checks.py workers'
check time-zones 'python checks.py time-zones'
check user 'python checks.py user'
check no-network 'python checks.py no-network'
check loopback 'python checks.py loopback'
