#!/usr/bin/env bash
# debian-base.sh [--jobs] [NAME] — as `build.sh base NAME`, or with --jobs as `build.sh job-base NAME`, but without pulling an
# image: this machine, which must run Debian 12, downloads the packages. Run apt-get update first. With docker, NAME is required.
#
#   export BASE=$(debian-base.sh registry.example.org/polyshare/base:1)
#   export JOB_BASE=$(debian-base.sh --jobs registry.example.org/polyshare/job-base:1)
set -euo pipefail
kind=base
if [ "${1:-}" = --jobs ]; then
  kind=job-base
  shift
fi
name=${1:-} scripts=$(dirname "$0")
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
"$scripts/debian-root.sh" "$folder/base" $kind
# The folder replaces the Containerfile's stage `unpacked`.
reference=$(BUILD_ARGS="${BUILD_ARGS:-} --build-context unpacked=$folder" "$scripts/build.sh" $kind "$name")
[ -n "$name" ] || reference=localhost/polyshare-$kind:built
echo "$reference"
