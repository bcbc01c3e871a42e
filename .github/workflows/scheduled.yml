# The tests that .ci/run leaves out, except those that need a cluster, and the generated cases with a new seed.
name: Scheduled
on:
  schedule:
    - cron: "17 2 * * 1"
  workflow_dispatch:
permissions:
  contents: read
env:
  STRICT_SKIPS: "1"
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        make:
          - test test-slow
          - test-exhaustive TESTS=tests/translation/test_models.py
          - test-exhaustive TESTS=tests/translation/test_real_models.py
          - test-exhaustive TESTS="tests/translation -k 'not test_models.py and not test_real_models.py'"
          - test-exhaustive TESTS=tests/e2e/test_uploads.py
          - test-exhaustive TESTS="--deselect tests/translation --deselect tests/e2e/test_uploads.py"
          - test-qbft
          - test-contracts test-witness test-inboxes
          - test-keycloak test-podman
          - test-images TESTS="-k 'torch or tensorflow'"
          - test-images TESTS="-k 'not torch and not tensorflow'"
          - test-arm64
          - test-windows
          - test-simulation
          - test-guarantees
          - test-faults
          - test-tables
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0  # tests/releases runs earlier releases
      - uses: ./.github/actions/runner
      - if: contains(matrix.make, 'test-podman')
        run: sudo apt-get update && sudo apt-get install -y busybox-static
      - if: contains(matrix.make, 'test-arm64')
        run: sudo apt-get update && sudo apt-get install -y qemu-user-static mmdebstrap debian-archive-keyring
      - if: contains(matrix.make, 'test-windows')
        run: sudo apt-get update && sudo apt-get install -y --no-install-recommends wine wine64 binutils
      - name: Draw a seed
        run: |
          seed=$(shuf -i 1-1000000000 -n 1)
          echo "TEST_SEED=$seed" | tee -a "$GITHUB_ENV" "$GITHUB_STEP_SUMMARY"
      - run: make --keep-going ${{ matrix.make }}
