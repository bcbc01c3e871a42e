# A tag vX.Y.Z runs CI, then publishes the wheel, and the images of the functions and of all job environments.
#
# Settings of the repository: a trusted publisher on the package index for this workflow; the variable IMAGE_REGISTRY (host and
# path for images, such as registry.example.org/polyshare); the secrets IMAGE_REGISTRY_USER and IMAGE_REGISTRY_TOKEN.
name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/ci.yml
  wheel:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: release
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version: "3.11"
      - run: make setup
      - name: The tag is the version
        run: test "$GITHUB_REF_NAME" = "v$(.venv/bin/python -c 'from importlib.metadata import version; print(version("polyshare"))')"
      - run: .venv/bin/uv build --wheel --no-build-isolation --python .venv/bin/python
      - run: .venv/bin/uv publish --trusted-publishing always
  images:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    environment: release
    env:
      REGISTRY: ${{ vars.IMAGE_REGISTRY }}
      UV_NO_CACHE: "1"  # a runner has 14 GB of disk: build.sh removes each image after its push, and nothing else may stay
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version: "3.11"
      - run: make setup
      - name: Log in
        env:
          USER_NAME: ${{ secrets.IMAGE_REGISTRY_USER }}
          TOKEN: ${{ secrets.IMAGE_REGISTRY_TOKEN }}
        run: podman login --username "$USER_NAME" --password-stdin "${REGISTRY%%/*}" <<< "$TOKEN"
      - name: Functions
        run: |
          for image in functions page ledger serve; do
            infra/images/build.sh "$image" "$REGISTRY/$image:${GITHUB_REF_NAME#v}"
          done
      - name: Job environments
        run: |
          for name in $(.venv/bin/python -c 'from polyshare.sandbox.definitions import names; print(*names())'); do
            infra/images/build.sh "uv:$name" "$REGISTRY/env-"
          done
