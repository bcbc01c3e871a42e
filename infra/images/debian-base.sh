#!/usr/bin/env bash
# debian-base.sh [NAME] — as `build.sh base NAME`, but without pulling an image: this machine, which must run Debian 12,
# downloads the packages. Run apt-get update first. Prints a value for BASE. With docker, NAME is required.
#
#   export BASE=$(debian-base.sh registry.example.org/polyshare/base:1)
set -euo pipefail
name=${1:-} scripts=$(dirname "$0")
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
"$scripts/debian-root.sh" "$folder/base"
# The folder replaces the Containerfile's stage `unpacked`.
reference=$(BUILD_ARGS="${BUILD_ARGS:-} --build-context unpacked=$folder" "$scripts/build.sh" base "$name")
[ -n "$name" ] || reference=localhost/polyshare-base:built
echo "$reference"
