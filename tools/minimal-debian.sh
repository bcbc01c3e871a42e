#!/usr/bin/env bash
# minimal-debian.sh root|user TARGET… — runs make on a fresh clone of HEAD, in podman with its default security options.
# The image is a Debian with only python3, git, make and certificates. Needs podman and mmdebstrap.
# PODMAN_OPTIONS adds options of `podman run`.
set -euo pipefail
case ${1:-} in
  root) user=0:0 ;;
  user) user=1000:1000 ;;
  *) echo "usage: $0 root|user TARGET…" >&2; exit 2 ;;
esac
shift
image=localhost/polyshare-minimal-debian
certificates=/etc/ssl/certs/ca-certificates.crt  # this machine's, for its proxy or mirror
read -ra options <<<"${PODMAN_OPTIONS:-}"
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT

if ! podman image exists $image; then
  mmdebstrap --variant=apt --include=python3,git,make,ca-certificates bookworm >"$folder/debian.tar"
  podman import --quiet "$folder/debian.tar" $image
fi
git -C "$(dirname "$0")" bundle create --quiet "$folder/bundle" HEAD
chmod a+r "$folder/bundle"
podman run --rm --user $user --env HOME=/var/tmp/home "${options[@]}" \
  --volume $certificates:$certificates:ro --volume "$folder/bundle:/mnt/bundle:ro" $image \
  sh -ec 'git -c advice.detachedHead=false clone --quiet /mnt/bundle ~/polyshare; cd ~/polyshare; make "$@"' sh "$@"
