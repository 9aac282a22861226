name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      # This Node only runs npm and the set-up script, which installs the pinned one.
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      # The set-up script uses it to install the S3 server of the recovery test.
      - uses: mamba-org/setup-micromamba@v2
      # The tests create containers and network namespaces, so they need root.
      - run: sudo env "PATH=$PATH" .ci/run
