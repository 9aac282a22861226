# Three RabbitMQ nodes that find each other by host name. Create their shared secret first:
#   openssl rand -hex 32 | tsswarm secret create erlang-cookie -
services:
  rabbitmq:
    image: ${RABBITMQ_IMAGE:-rabbitmq:3.10-management}
    hostname: rabbit-{{.Task.Slot}}
    environment:
      RABBITMQ_DEFAULT_USER: admin
      RABBITMQ_DEFAULT_PASS: ${RABBITMQ_PASSWORD:?set the password of the user admin}
    ports:
      - 5672:5672
      - 15672:15672
    configs:
      - source: cluster
        target: /etc/rabbitmq/conf.d/20-cluster.conf
    secrets:
      - source: erlang-cookie
        target: /var/lib/rabbitmq/.erlang.cookie
        uid: "999"
        gid: "999"
        mode: 0o400
    volumes:
      - data:/var/lib/rabbitmq
    healthcheck:
      test: [CMD, rabbitmq-diagnostics, --quiet, check_running]
      interval: 1m
      start_period: 5m
      start_interval: 10s
    stop_grace_period: 1m
    deploy:
      replicas: 3
      placement:
        max_replicas_per_node: 1

configs:
  cluster:
    file: ./cluster.conf

secrets:
  erlang-cookie:
    external: true

volumes:
  data:
    name: rabbitmq-{{.Task.Slot}}
