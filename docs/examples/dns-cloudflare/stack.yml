# yaml-language-server: $schema=../../reference/x-tsswarm.schema.json
# A DNS job for zones at Cloudflare. See ../README.md.
services:
  update:
    image: node:26-alpine
    init: true
    entrypoint: [node, /update.mjs]
    configs: [{ source: script, target: /update.mjs }]
    secrets: [cloudflare_token]
    deploy:
      mode: replicated-job
      # It runs only when the cluster needs a record.
      replicas: 0

configs:
  script:
    file: ./update.mjs

secrets:
  cloudflare_token:
    external: true
