# Deploys a preview of each pull request, and removes it on close. Save it in .github/workflows; docs/guide/ci.md lists
# the settings that it needs.
name: Preview

on:
  # Never use pull_request_target here: it has access to secrets, also for forks.
  pull_request:
    types: [opened, reopened, synchronize, closed]

permissions:
  contents: read

# The removal waits for a running deploy, which could otherwise recreate the preview.
concurrency:
  group: preview-${{ github.event.number }}
  cancel-in-progress: false

jobs:
  preview:
    # Forks and Dependabot get no secrets.
    if: github.event.pull_request.head.repo.full_name == github.repository && github.actor != 'dependabot[bot]'
    runs-on: ubuntu-latest
    timeout-minutes: 45
    env:
      # Use the number, because a branch's name can contain shell syntax.
      STACK: pr-${{ github.event.number }}
    steps:
      - if: github.event.action != 'closed'
        uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          package-manager-cache: false
      - run: npm install --global "${TSSWARM_CLIENT_URL:?}"
        env:
          TSSWARM_CLIENT_URL: ${{ vars.TSSWARM_CLIENT_URL }}
      - if: github.event.action != 'closed'
        run: TSSWARM_CONTEXT_DATA="${PREVIEW_CONTEXT:?}" tsswarm up -p "$STACK" --expires 3d --remove-orphans
        env:
          PREVIEW_CONTEXT: ${{ secrets.PREVIEW_CONTEXT }}
      - if: github.event.action == 'closed'
        run: TSSWARM_CONTEXT_DATA="${PREVIEW_CONTEXT:?}" tsswarm stack expire "$STACK"
        env:
          PREVIEW_CONTEXT: ${{ secrets.PREVIEW_CONTEXT }}
