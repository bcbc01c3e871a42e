#!/usr/bin/env bash
# publish.sh PREFIX [ENVIRONMENT…] — builds and pushes all images that a cluster needs, and prints them as variables for
# Terraform. The environments are those of jobs: uv:sklearn and uv:torch, unless others are named. Their translators come
# along, and so does the translator of ONNX files, unless WITHOUT=uv:translator-onnx. An environment that the registry has
# already is left as it is.
#
#   publish.sh registry.example.org/polyshare uv:sklearn uv:boosting > images.tfvars.json
#
# The servers' images are copied from their makers, so that the cluster pulls from one registry. A variable names another
# source, or "" for none: POSTGRES, SEAWEEDFS, VALIDATOR, GATEWAY. The variables of build.sh apply too.
#
# To get Debian's newer security fixes, build again, without BASE and JOB_BASE or with new ones:
#   1. Run this script, and apply Terraform with the new digests.
#   2. Run `build.sh uv:NAME PREFIX/env-` for each published environment, including the translators and uv:gate, because
#      their tags don't depend on the base. The image registry must allow a tag to be replaced.
#   3. Remove the old images of the environments from the nodes (`crictl rmi`), or replace the nodes. A node doesn't pull
#      a tag that it already has.
#   4. If you use the image `serve`, which this script doesn't build, build it again, and put its digest into your Services.
set -euo pipefail
prefix=${1:?a prefix, such as registry.example.org/polyshare}
shift
cd "$(dirname "$0")"
export ENGINE=${ENGINE:-$(basename "$(command -v podman || command -v buildah || command -v docker)")}
python=../../.venv/bin/python

environments=$($python - "$prefix/env-" "$@" <<'END'
import sys
from polyshare.runner.jobs.argo.images import EnvironmentImage
from polyshare.runner.sandbox.definitions import translator_of
from polyshare.runner.sandbox.environment import resolve_environment
from polyshare.runner.translation.translators import GATE

wanted = sys.argv[2:] or ["uv:sklearn", "uv:torch"]
found = [translator_of(name.removeprefix("uv:")) for name in wanted]
translators = [f"uv:{name}" for name in found if name]
for name in dict.fromkeys([*wanted, *translators, "uv:translator-onnx", GATE]):
    print(f"{name}={EnvironmentImage.of(resolve_environment(name), sys.argv[1])}")
END
)

is_published() {  # is_published IMAGE: asks the registry, without a pull
  if [[ $ENGINE == *docker* ]]; then
    $ENGINE buildx imagetools inspect "$1"
    return
  fi
  local list=polyshare-list-$$ status=0
  $ENGINE manifest create "$list"
  $ENGINE manifest add ${PULL_ARGS:-} "$list" "docker://$1" || status=$?
  $ENGINE manifest rm "$list"
  return $status
} &>/dev/null

declare -A made
tag=$(date -u +%Y%m%d%H%M%S)  # a new one each time: some registries never change a tag
for image in functions page ledger; do made[$image]=$(./build.sh "$image" "$prefix/$image:$tag"); done
for environment in $environments; do  # its tag is the digest of its files, so an upgrade can have the same one
  [ "${environment%%=*}" != "${WITHOUT:-}" ] || continue
  is_published "${environment#*=}" || ./build.sh "${environment%%=*}" "$prefix/env-" >&2
done

copy() {  # copy NAME SOURCE
  [ -n "$2" ] || return 0
  if [[ $ENGINE == *docker* ]]; then
    $ENGINE buildx imagetools create -t "$prefix/$1:$tag" "$2" >&2
    # Without json, buildx before 0.33 ignores the template.
    digest=$($ENGINE buildx imagetools inspect --format '{{json .Manifest.Digest}}' "$prefix/$1:$tag" | tr -d '"')
  else
    file=$(mktemp)
    $ENGINE pull -q ${PULL_ARGS:-} "$2" >&2
    $ENGINE push -q ${PUSH_ARGS:-} --digestfile "$file" "$2" "docker://$prefix/$1:$tag" >&2
    digest=$(cat "$file")
    rm "$file"
  fi
  [[ $digest =~ ^sha256:[0-9a-f]{64}$ ]] || { echo "$ENGINE printed no digest for $prefix/$1:$tag: $digest" >&2; exit 1; }
  made[$1]=$prefix/$1@$digest
}

image_of() {  # image_of PART: its maker's image, in the version of this release
  $python -c 'import sys; from polyshare.stack.doctor.parts import read_parts; part = read_parts()[sys.argv[1]]; print(f"{part.image}:{part.installed}")' "$1"
}

copy postgres "${POSTGRES-$(image_of PostgreSQL)}"
copy seaweedfs "${SEAWEEDFS-$(image_of SeaweedFS)}"
copy validator "${VALIDATOR-$(image_of GoQuorum)}"
copy gateway "${GATEWAY-$(image_of Caddy)}"
made[environments]=$prefix/env-
for name in "${!made[@]}"; do printf '%s\n%s\n' "$name" "${made[$name]}"; done | $python -c '
import json, sys
lines = sys.stdin.read().split()
print(json.dumps({"images": dict(sorted(zip(lines[::2], lines[1::2])))}, indent=2))'
