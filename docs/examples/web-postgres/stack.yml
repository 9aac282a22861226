# yaml-language-server: $schema=../../reference/x-tsswarm.schema.json
# A web application that counts its visits in PostgreSQL. See ../README.md.
services:
  web:
    # The sample application needs only Perl and psql, which this image has. Replace it with your own.
    image: ${POSTGRES_IMAGE:-postgres:15}
    entrypoint: [perl, /app/server.pl]
    user: postgres
    init: true
    # The image declares a VOLUME here, which the application does not use.
    tmpfs: [/var/lib/postgresql/data]
    configs:
      - source: server
        target: /app/server.pl
    secrets: [db_password]
    environment:
      PGHOST: db
      PGUSER: postgres
    ports: ["8080:8080"]
    depends_on: [db]
    healthcheck:
      test: [CMD, perl, -MIO::Socket::INET, -e, "IO::Socket::INET->new('127.0.0.1:8080') or exit 1"]
      interval: 10s
      start_period: 30s
      start_interval: 1s
    deploy:
      replicas: 2
      update_config:
        # Each old task keeps serving until its replacement is healthy.
        order: start-first
        failure_action: rollback

  db:
    image: ${POSTGRES_IMAGE:-postgres:15}
    restart: always
    secrets: [db_password]
    environment:
      POSTGRES_PASSWORD_FILE: /run/secrets/db_password
    # The volume is local to one node, so later tasks are placed on that node.
    volumes: [data:/var/lib/postgresql/data]
    healthcheck:
      # Uses TCP, because the temporary server that initializes the database answers on the Unix socket.
      # The image sets the password only in an empty volume, so each task's first check sets it too.
      test: |
        pg_isready -h 127.0.0.1 -U postgres || exit 1
        test -e /tmp/password-set || psql -U postgres -v ON_ERROR_STOP=1 <<'SQL' && touch /tmp/password-set
          \set password `cat /run/secrets/db_password`
          ALTER ROLE postgres PASSWORD :'password';
        SQL
      interval: 10s
      start_period: 2m
      start_interval: 1s
    stop_grace_period: 1m
    deploy:
      update_config:
        # Two servers must never use the same data directory.
        order: stop-first
        failure_action: rollback

configs:
  server:
    file: ./server.pl

secrets:
  db_password:
    external: true

volumes:
  data:
