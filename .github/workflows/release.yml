# A tag vX.Y.Z runs CI, then publishes the images, then the wheel, and then a GitHub release with the images' digests.
#
# Settings of the repository: a trusted publisher on the package index for this workflow; the variable IMAGE_REGISTRY (host and
# path for images, such as registry.example.org/polyshare); the secrets IMAGE_REGISTRY_USER and IMAGE_REGISTRY_TOKEN.
name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
defaults:
  run:
    shell: bash  # with pipefail
jobs:
  test:
    uses: ./.github/workflows/ci.yml
  images:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    environment: release
    env:
      REGISTRY: ${{ vars.IMAGE_REGISTRY }}
      UV_NO_CACHE: "1"  # a runner's disk is small: build.sh removes each image after its push, and nothing else may stay
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/runner
      - run: make setup
      - name: The tag is the version
        run: test "$GITHUB_REF_NAME" = "v$(.venv/bin/python -c 'from importlib.metadata import version; print(version("polyshare"))')"
      - name: List the job environments
        run: |
          environments=$(.venv/bin/python -c 'from polyshare.runner.sandbox.definitions import environment_names; print(*(f"uv:{name}" for name in environment_names()))')
          echo "ENVIRONMENTS=$environments" >> "$GITHUB_ENV"
      - name: Log in
        env:
          USER_NAME: ${{ secrets.IMAGE_REGISTRY_USER }}
          TOKEN: ${{ secrets.IMAGE_REGISTRY_TOKEN }}
        run: podman login --username "$USER_NAME" --password-stdin "${REGISTRY%%/*}" <<< "$TOKEN"
      - name: The base of all images
        run: |
          base=$(infra/images/build.sh base "$REGISTRY/base:${GITHUB_REF_NAME#v}")
          job_base=$(infra/images/build.sh job-base "$REGISTRY/job-base:${GITHUB_REF_NAME#v}")
          printf '%s\n' "BASE=$base" "JOB_BASE=$job_base" >> "$GITHUB_ENV"
      - name: Job environments  # publish.sh would leave an unchanged environment on the base of an earlier release
        run: |
          for environment in $ENVIRONMENTS; do
            infra/images/build.sh "$environment" "$REGISTRY/env-"
          done
      - name: Functions and servers
        run: |
          read -ra environments <<< "$ENVIRONMENTS"
          infra/images/publish.sh "$REGISTRY" "${environments[@]}" > images.tfvars.json
          for image in functions page ledger; do
            reference=$(jq -er ".images.$image" images.tfvars.json)
            skopeo copy --preserve-digests "docker://$reference" "docker://$REGISTRY/$image:${GITHUB_REF_NAME#v}"
          done
      - name: The server of one model
        run: |
          serve=$(infra/images/build.sh serve "$REGISTRY/serve:${GITHUB_REF_NAME#v}")
          echo "SERVE=$serve" >> "$GITHUB_ENV"
      - name: List the images
        run: |
          tee -a "$GITHUB_STEP_SUMMARY" > images.md <<NOTES
          ## Images

          The file \`images.tfvars.json\` has the variables for Terraform:

          \`\`\`json
          $(cat images.tfvars.json)
          \`\`\`

          - The server of one model: \`$SERVE\`
          - The base of the functions' images: \`$BASE\`
          - The base of the environments' images: \`$JOB_BASE\`
          NOTES
      - uses: actions/upload-artifact@v7
        with:
          name: images
          path: |
            images.tfvars.json
            images.md
          if-no-files-found: error
  wheel:
    needs: images  # a version on the package index can't be replaced
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: release
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: "3.11"
      - run: make setup
      - run: .venv/bin/uv build --wheel --no-build-isolation --python .venv/bin/python
      - run: .venv/bin/uv publish --trusted-publishing always
  announce:
    needs: wheel
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    permissions:
      contents: write
    env:
      GH_REPO: ${{ github.repository }}
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: images
      - name: Attach the variables for Terraform to the release
        run: |
          if gh release view "$GITHUB_REF_NAME" > /dev/null; then  # a maintainer made the tag by writing its release
            gh release upload "$GITHUB_REF_NAME" images.tfvars.json --clobber
          else
            gh release create "$GITHUB_REF_NAME" images.tfvars.json --verify-tag --notes-file images.md
          fi
