# For x86-64 and arm64. `make` installs everything else.
ARG DEBIAN=docker.io/library/debian:12-slim
FROM ${DEBIAN}

RUN apt-get update \
 && apt-get install -y --no-install-recommends bubblewrap ca-certificates git make openssh-client procps python3 \
 && rm -rf /var/lib/apt/lists/*

# A new volume gets the mode of its folder here. The user's id may change to that of the host's user,
# and the mounted checkout may appear to belong to root.
RUN useradd --create-home --shell /bin/bash dev \
 && install -d -m 777 /workspace/.venv /workspace/.make /workspace/node_modules \
 && git config --system safe.directory /workspace

# uv can't link files from its cache into another volume.
ENV LANG=C.UTF-8 UV_LINK_MODE=copy
USER dev
