#!/usr/bin/env bash
# build.sh — installs and builds the test cluster's programs, unless they are there. It needs go.
# KNATIVE_OPERATOR names a checkout of knative/operator, which has Knative's YAML files.
# Each Go module is checked against the hash below, and its own go.sum locks its dependencies.
set -euo pipefail
. "$(dirname "$0")/env.sh"
[[ ${KNATIVE_OPERATOR:-} = /* && -d $KNATIVE_OPERATOR/cmd/operator/kodata ]] ||
  { echo "set KNATIVE_OPERATOR to the absolute path of a checkout of github.com/knative/operator, at v0.50.1" >&2; exit 1; }
cd "$CLUSTER_SCRIPTS/../.."
export CGO_ENABLED=0

download() {  # download MODULE@VERSION HASH: prints the module's folder
  local found
  found=$(go mod download -json "$1")
  [ "$(jq -r .Sum <<<"$found")" = "$2" ] || { echo "$1 does not have the hash $2: $found" >&2; exit 1; }
  jq -r .Dir <<<"$found"
}

build() {  # build MODULE@VERSION HASH COMMAND…: each command goes to $CLUSTER/programs/MODULE/cmd/COMMAND
  local module=${1%@*} version=${1#*@} folder command
  local source=$CLUSTER/source programs=$CLUSTER/programs/$module
  [ ! -e "$programs/$version" ] || return 0
  echo "building $1" >&2
  folder=$(download "$1" "$2")
  rm -rf "$source"
  cp -r --no-preserve=mode "$folder" "$source"
  restore_links "$source"
  for command in "${@:3}"; do
    go -C "$source" build -mod=readonly -trimpath -gcflags=all=-dwarf=false -ldflags="-s -w -X $module.version=$version" \
      -o "$programs/cmd/$command" "./cmd/$command"
  done
  rm -rf "$source"
  touch "$programs/$version"
}

restore_links() {  # A module's archive leaves out symbolic links. Argo's executor needs one.
  local folder=$1/workflow/executor/osspecific
  [ ! -d "$folder" ] || ln -s signal_darwin.go "$folder/signal_linux.go"
}

mirror() {  # mirror PATTERN FOLDER: FOLDER has the files of each repository and commit in releases.json that matches
  local commit
  for commit in $(grep -oE "$1/[0-9a-f]{40}" infra/terraform/modules/controllers/releases.json); do
    mkdir -p "$CLUSTER/manifests/${commit%/*}"
    ln -sfn "$2" "$CLUSTER/manifests/$commit"
  done
}

packages=(buildah catatonit conntrack containerd containernetworking-plugins docker-registry ethtool gettext-base iproute2
  ipset iptables jq mmdebstrap nftables runc)
if ! dpkg --status "${packages[@]}" &>/dev/null; then
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends "${packages[@]}"
fi
make setup-dev .make/terraform/ready .make/geth-quorum
LOCK_NAME=cluster .venv/bin/python requirements/programs.py "$CLUSTER/conda" kubernetes coredns etcd traefik

argo=(github.com/argoproj/argo-workflows/v4@v4.1.2 h1:57Mb6ZkLWPKwjeyLCQZMfV2HwiW0qntiKg+r3WICoL0=)
build knative.dev/serving@v0.50.0 h1:9XUQq2yqUPN1YZUuGH6nF8IMvuumNvGXzCrSTYu44bA= activator autoscaler controller queue webhook
build knative.dev/eventing@v0.50.0 h1:4GSn7yyMLgpGUqU0vZjcyFKK0vSi3TtZXPVzb7HW7Ds= \
  broker/filter broker/ingress controller in_memory/channel_controller in_memory/channel_dispatcher mtchannel_broker mtping webhook
build github.com/cloudnativelabs/kube-router/v2@v2.10.0 h1:If41Vyh/+JrRy0fkwUAIAvHEq1CQiVUnH+rBOTrqO3Y= kube-router
build github.com/caddyserver/caddy/v2@v2.11.9 h1:bhZtcRKQOq0fuLvEgCdPYvUxXyGn9kzjG4lh2332DTE= caddy  # conda-forge has an older one
build "${argo[@]}" argoexec workflow-controller

# Terraform checks the files' hashes, so it installs from here what it would install from GitHub.
mirror argoproj/argo-workflows "$(download "${argo[@]}")"
mirror knative/operator "$KNATIVE_OPERATOR"
