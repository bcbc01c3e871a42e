#!/usr/bin/env bash
# build.sh IMAGE [NAME] — builds an image, pushes it if NAME is given, and prints its reference by digest (without NAME, the
# digest alone).
#
#   build.sh functions registry.example.org/polyshare/functions:1
#   build.sh page registry.example.org/polyshare/page:1
#   build.sh ledger registry.example.org/polyshare/ledger:1
#   build.sh serve registry.example.org/polyshare/serve:1
#   build.sh uv:sklearn registry.example.org/polyshare/env-    # a prefix: the name and the environment's digest follow
#   build.sh base registry.example.org/polyshare/base:1        # prints a value for BASE
#   build.sh job-base registry.example.org/polyshare/job-base:1    # prints a value for JOB_BASE
#
# The Containerfile describes the images. Those of the functions run as user 65532, support a read-only root, and need a
# writable /tmp. They have no shell or pip: to run another program, pass its module, as in `polyshare.catalogue upgrade`.
# The environments' images have a base of their own, with a shell and its usual commands.
# Both bases lack Python's modules tkinter, dbm.gnu, nis, lib2to3 and ensurepip. Their file /packages lists Debian's packages.
#
# Needs podman 4.3, buildah 1.28, or docker with buildx, and builds for this machine's processor. To pull no image at all,
# see debian-base.sh. UV_NO_CACHE=1 saves 5 GB of disk for uv:torch.
#
# The same sources and the same base give the same digest. Variables:
#   BASE        the base image, by digest (the Containerfile says what it must have) [a new one, from Debian's newest packages]
#   JOB_BASE    the same for the environments' images; shell programs need a shell in it [BASE, or else a new one]
#   DEBIAN      the image of Debian 12 that downloads those packages [docker.io/library/debian:12-slim]
#   ENGINE      podman, buildah or docker [the first one installed]; may include global options
#   BUILD_ARGS  further options for the engine's build, PUSH_ARGS for its push
set -euo pipefail
image=${1:?which image: functions, page, ledger, serve, base, job-base or an environment such as uv:sklearn} name=${2:-}
cd "$(dirname "$0")/../.."
export SOURCE_DATE_EPOCH=0 PATH=$PWD/.venv/bin:$PATH
[[ $image =~ ^(functions|page|ledger|serve|base|job-base|uv:.+)$ ]] || { echo "the images are functions, page, ledger, serve, base, job-base and uv:<name>" >&2; exit 64; }
[ -x .venv/bin/uv ] || { echo "run make setup first" >&2; exit 1; }
engine=${ENGINE:-$(basename "$(command -v podman || command -v buildah || command -v docker)")}
[ -n "$engine" ] || { echo "install podman, buildah or docker" >&2; exit 1; }

base_kind=base
[[ $image != uv:* && $image != job-base ]] || base_kind=job-base
if [[ $image == uv:* ]]; then
  [[ -z ${BASE:-} || -n ${JOB_BASE:-} ]] || echo "JOB_BASE is not set, so shell programs run only if BASE has a shell" >&2
  BASE=${JOB_BASE:-${BASE:-}}
fi

context=.make/images/${image/:/-} lock=requirements/$image.txt target=functions
rm -rf "$context" && mkdir -p "$context"
cp infra/images/debian-root.sh "$context"

lay_out() {  # fills the context with the packages and programs of the image
  mkdir "$context/app" "$context/bin" "$context/programs" "$context/share"
  ln -s /usr/bin/python3 "$context/bin/python"
  if [[ $image == uv:* ]]; then
    target=environment lock=$context/programs/requirements.txt
    digest=$(python - "${image#uv:}" "$context/programs" <<'END'
import sys
from pathlib import Path
from polyshare.runner.sandbox.definitions import folder_digest
from polyshare.runner.sandbox.environment import copy_files

copy_files(sys.argv[1], Path(sys.argv[2]))
print(folder_digest(Path(sys.argv[2])).hex()[:32])
END
    )
    name=${name:+$name${image#uv:}:$digest}
  fi
  locks=(-r "$lock")
  [ "$image" != page ] || locks+=(-r requirements/functions.txt)  # the steps of jobs also need the client of Kubernetes
  architecture=$(uname -m | sed s/arm64/aarch64/)  # macOS has its own name
  # Install for the image's platform, not this machine's: only wheels, checked by hash.
  uv pip install -q --target "$context/app" --python-version 3.11 --python-platform "$architecture-manylinux_2_36" \
    --no-deps --only-binary :all: --require-hashes --no-compile --link-mode hardlink "${locks[@]}"
  if [ $target = functions ]; then
    uv build -q --wheel --no-build-isolation --python .venv/bin/python --out-dir "$context"
    python -m zipfile -e "$context"/polyshare-*.whl "$context/app"
    rm "$context"/polyshare-*.whl
    # Remove files that are not needed at run time.
    find "$context/app" -type d \( -name tests -o -name test -o -name SelfTest \) -prune -exec rm -rf {} +
    find "$context/app" \( -name '*.pyi' -o -name '*.c' -o -name '*.h' -o -name '*.pyx' -o -name '*.pxd' \) -delete
    rm -rf "$context/app/kubernetes/aio"  # the asynchronous client, as large as the one in use
    rm -rf "$context"/app/pyarrow/*flight*  # Arrow's network protocol
    # Remove botocore's data for unused AWS services, which saves 27 MB.
    [ "$image" = serve ] || find "$context/app/botocore/data" -mindepth 1 -maxdepth 1 -type d ! -name s3 ! -name sts ! -name kms -exec rm -rf {} +
  fi
  [[ $image != functions && $image != page ]] || python -m polyshare.page.runtime "$context" >/dev/null
  # Remove files that differ between machines. The packages' scripts name this checkout's Python, and RECORD has their hashes.
  rm -rf "$context/app/bin"
  sed -i '/^bin\//d' "$context"/app/*.dist-info/RECORD
  find "$context/app" \( -name direct_url.json -o -name uv_cache.json -o -name REQUESTED -o -name INSTALLER -o -name '.lock' \) -delete
  find "$context/app" -type d -name __pycache__ -prune -exec rm -rf {} +
  find "$context/app" "$context/share" -exec chmod u=rwX,go=rX {} +
}

recipe() {  # recipe TARGET
  arguments=(-f infra/images/Containerfile --target "$1" ${BASE:+--build-arg "BASE=$BASE"} ${DEBIAN:+--build-arg "DEBIAN=$DEBIAN"}
    --build-arg "BASE_KIND=$base_kind" ${BUILD_ARGS:-})
}

build() {  # build TARGET CONTEXT [OPTION…]: with podman or buildah; prints the image's ID
  local command=bud
  [[ $engine != *podman* ]] || command=build
  recipe "$1"
  # podman's cache of layers would keep Debian's old packages, and fill the disk.
  arguments+=(--layers=false)
  # Newer engines, such as podman 5.8, refuse --timestamp together with the variable. Older ones ignore the variable.
  env -u SOURCE_DATE_EPOCH $engine "$command" -q --timestamp "$SOURCE_DATE_EPOCH" "${arguments[@]}" "${@:3}" "$2" | tail -n 1
}

# An engine holds three copies of all that one build adds, which would be 15 GB for PyTorch. Images with the same
# versions also share these layers, so a node pulls them once.
add_layer() {  # add_layer PATTERN…: moves these paths from app/ into a new layer of BASE
  local pattern path
  for pattern in "$@"; do
    for path in $(cd "$context/app" && compgen -G "$pattern"); do
      (umask 022 && mkdir -p "$context/layer/$(dirname "$path")")
      mv "$context/app/$path" "$context/layer/$path"
    done
  done
  [ -d "$context/layer" ] || return 0
  BASE=$(build layer "$context/layer")
  layers="$BASE ${layers:-}"
  rm -rf "$context/layer"
}

add_layers() {  # makes BASE the image that the last build starts from
  if [ -z "${BASE:-}" ]; then
    build base "$context" -t polyshare-$base_kind:built >/dev/null
    BASE=localhost/polyshare-$base_kind:built  # an image records the name of its base, so the name affects the digest
  fi
  add_layer nvidia/cu13/lib/lib{cublas,cufft,curand,cusparse,nvJitLink,nvrtc}'*'
  add_layer nvidia/{cudnn,cusparselt,nccl,nvshmem}
  add_layer nvidia/{cublas,cufft,curand,cusolver,cusparse}  # TensorFlow's CUDA 12
  add_layer torch
  add_layer triton
}

# BuildKit can't rewrite the times of an image that it unpacks. With the containerd image store, Docker unpacks by default,
# and older versions even ignore unpack=false (moby/moby#51493).
always_unpacks() {
  local server
  server=$($engine info --format '{{.ServerVersion}} {{.DriverStatus}}')
  [[ $server == *io.containerd.snapshotter* && $server =~ ^(2[0-8]|29\.0)\. ]]
}

echo "building the image $image" >&2
if [[ $image == "$base_kind" ]]; then target=base; else lay_out; fi
if [[ $engine == *docker* ]]; then  # BuildKit pushes the image itself, or writes an archive
  output=type=oci,dest=$context/image.tar
  [ -z "$name" ] || output=type=image,name=$name,push=true,unpack=false
  if [ -n "$name" ] && always_unpacks; then
    echo "this Docker keeps the files' times, so each build has another digest: Docker 29.1 avoids that" >&2
  else
    output+=,rewrite-timestamp=true
  fi
  recipe "$target"
  $engine buildx build --no-cache --provenance=false "${arguments[@]}" --metadata-file "$context/metadata" -o "$output" "$context" >&2
  digest=$(python -c 'import json,sys; print(json.load(open(sys.argv[1]))["containerimage.digest"])' "$context/metadata")
else
  [ $target = base ] || add_layers
  tag=polyshare-${image/:/-}:built to=${name:+docker://$name}
  build "$target" "$context" -t "$tag" >/dev/null
  $engine push -q ${PUSH_ARGS:-} --digestfile "$context/digest" "$tag" "${to:-oci:$context/oci}"
  digest=$(cat "$context/digest")
  if [ -n "$name" ]; then  # free the disk; a layer stays if another image has it
    for built in "$tag" ${layers:-}; do $engine rmi "$built" &>/dev/null || true; done
  fi
fi
rm -rf "$context/app" "$context/oci"  # several GB each for PyTorch; the image has their files
echo "${name:+${name%:*}@}$digest"
