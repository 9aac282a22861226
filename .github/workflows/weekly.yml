name: Weekly

on:
  schedule:
    - cron: "43 2 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  vm:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v4
        with:
          # Tests build earlier releases from their commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/debian
        with:
          run: npm run test:vm

  vulnerabilities:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/debian
        with:
          run: |
            npm run package -- --format deb --out /tmp/packages
            dpkg-deb --extract /tmp/packages/tsswarm_*.deb /tmp/installed
            micromamba create -q -y -p /tmp/grype --override-channels -c conda-forge grype=0.110.0
            export PATH="$PWD/node_modules/.bin:/tmp/grype/bin:$PATH"
            node deploy/packaging/scan.ts /tmp/installed/usr/lib/tsswarm/sbom.cdx.json
