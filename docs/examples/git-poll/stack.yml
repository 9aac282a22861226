# yaml-language-server: $schema=../../reference/x-tsswarm.schema.json
# Polls a Git branch, and deploys each new commit as a deployer. See ../README.md.
services:
  poll:
    build:
      context: .
      args: [NODE_IMAGE]
    init: true
    environment:
      BRANCH: ${BRANCH:-main}
      STACK: ${STACK:?set it to the name of the stack to deploy}
    volumes: [state:/state]
    deploy:
      mode: replicated-job
      restart_policy:
        condition: none
    x-tsswarm:
      schedule: "${SCHEDULE:-*/2 * * * *}"
      concurrency_policy: forbid
      secret_env:
        REPOSITORY: git_url
        TSSWARM_CONTEXT_DATA: git_context

secrets:
  git_url:
    external: true
  git_context:
    external: true

volumes:
  state:
