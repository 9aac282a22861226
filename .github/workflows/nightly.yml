name: Nightly
run-name: Nightly with seed ${{ inputs.seed || github.run_number }}

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
    inputs:
      seed:
        description: The seed of a run to repeat

permissions:
  contents: read

env:
  TSSWARM_TEST_SEED: ${{ inputs.seed || github.run_number }}

jobs:
  everything:
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    steps:
      - uses: actions/checkout@v4
        with:
          # Tests build earlier releases from their commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/debian
        with:
          run: npm run test:everything -- --without vm
