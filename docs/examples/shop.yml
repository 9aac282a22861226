# The example from docs/guide/stacks.md. Every service uses the demo image; the "database" is a password-protected web server.

x-app: &app
  image: tsswarm/demo:${RELEASE:-1}
  init: true
  secrets: [db_password]

services:
  db:
    image: tsswarm/demo:1
    init: true
    command:
      - sh
      - -c
      - |
        echo "/:shop:$$(cat /run/secrets/db_password)" > /tmp/users
        echo "3 orders" > /data/orders
        exec busybox httpd -f -p 5432 -h /data -c /tmp/users
    secrets: [db_password]
    volumes: [data:/data]
    healthcheck:
      test: netstat -ltn | grep -q 5432
      interval: 1s
      start_period: 1m
      start_interval: 1s
    deploy:
      placement:
        constraints: [node.hostname == m1]

  migrate:
    <<: *app
    x-pre-deploy: true
    command: sh -c 'wget -qO- "http://shop:$$(cat /run/secrets/db_password)@db:5432/${TABLE:-orders}"'
    depends_on:
      db: { condition: service_healthy }

  cache:
    image: tsswarm/demo:1

  worker:
    <<: *app
    command: sh -c 'while sleep 5; do wget -qO- "http://shop:$$(cat /run/secrets/db_password)@db:5432/orders"; done'
    depends_on: [db]

  web:
    <<: *app
    ports: ["8080:80"]
    depends_on: [db, cache]
    deploy:
      replicas: 2
      update_config: { order: start-first }

secrets:
  db_password:
    file: ./db_password.txt

volumes:
  data:
