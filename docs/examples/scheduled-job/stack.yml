# yaml-language-server: $schema=../../reference/x-tsswarm.schema.json
# A nightly dump of the database in ../web-postgres, deployed as the stack "app". See ../README.md.
services:
  dump:
    image: ${POSTGRES_IMAGE:-postgres:15}
    init: true
    entrypoint:
      - sh
      - -ec
      # There is one file per weekday. The rename keeps a failed dump from replacing a good one.
      - |
        export PGPASSWORD="$$(cat /run/secrets/db_password)"
        file=/dumps/$$(date +%a).sql
        pg_dump --host db --username postgres --file /dumps/partial
        mv /dumps/partial "$$file"
        echo "wrote $$file"
    secrets: [db_password]
    networks: [app]
    volumes: [dumps:/dumps]
    deploy:
      mode: replicated-job
      placement:
        # Chooses the node that keeps the dumps.
        constraints: [node.labels.backup == true]
      restart_policy:
        condition: on-failure
        delay: 5s
        max_attempts: 5
    x-tsswarm:
      schedule: "${SCHEDULE:-0 3 * * *}"
      schedule_time_zone: Europe/Berlin
      # Skips a run while the previous one is still active.
      concurrency_policy: forbid

networks:
  app:
    name: app_default
    external: true

secrets:
  db_password:
    external: true

volumes:
  dumps:
