name: CI
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        make: # together, all that .ci/run runs without arguments
          - lint docs test test-contracts-quick
          - test-terraform test-demo test-windows-quick
          - test-slow TESTS=tests/translation
          - test-slow TESTS=tests/releases
          - test-slow TESTS=tests/e2e
          - test-slow TESTS="--deselect tests/translation --deselect tests/releases --deselect tests/e2e"
    steps:
      - uses: actions/checkout@v7
        with:
          # The slow tests run earlier releases. All others must pass in a shallow clone.
          fetch-depth: ${{ contains(matrix.make, 'test-slow') && '0' || '1' }}
      - uses: ./.github/actions/runner
      - run: .ci/run ${{ matrix.make }}
  client:
    runs-on: ${{ matrix.system }}
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        system: [windows-latest, macos-latest]
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: "3.13"
      - run: python -m pip install --require-hashes -r requirements/portable.txt
      - run: python -m pip install --no-deps --no-build-isolation --editable .
      - run: python -m pytest @tests/systems/portable/tests.txt
