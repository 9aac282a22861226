# Deploys each push to main. Save it in .github/workflows; docs/guide/ci.md lists the settings that it needs.
name: Deploy

on:
  push:
    branches: [main]

permissions:
  contents: read

# Cancelling a job would not stop its deploy in the cluster, so the next one waits.
concurrency:
  group: production
  cancel-in-progress: false

jobs:
  deploy:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    # Restrict this environment to main, so that other branches cannot read its secret.
    environment: production
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          package-manager-cache: false
      - run: npm install --global "${TSSWARM_CLIENT_URL:?}"
        env:
          TSSWARM_CLIENT_URL: ${{ vars.TSSWARM_CLIENT_URL }}
      - run: TSSWARM_CONTEXT_DATA="${PRODUCTION_CONTEXT:?}" tsswarm up -p shop --remove-orphans
        env:
          PRODUCTION_CONTEXT: ${{ secrets.PRODUCTION_CONTEXT }}
