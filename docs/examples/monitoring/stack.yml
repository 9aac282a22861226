# yaml-language-server: $schema=../../reference/x-tsswarm.schema.json
# Prometheus, which discovers and scrapes every node. See ../README.md.
services:
  prometheus:
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v2.53.0}
    # Discovery uses the Docker API of a manager. Only root can open its socket, and it gives full control of the cluster.
    user: root
    volumes:
      - /var/run/docker.sock:/var/run/docker.sock
      - data:/prometheus
    configs:
      - source: prometheus
        target: /etc/prometheus/prometheus.yml
    networks: [monitoring]
    # Prometheus has no authentication, and this port is open on every node.
    ports: ["9090:9090"]
    healthcheck:
      test: [CMD, wget, -qO, /dev/null, "http://127.0.0.1:9090/-/ready"]
      interval: 10s
      start_period: 2m
      start_interval: 1s
    deploy:
      placement:
        constraints: [node.role == manager]
      update_config:
        # Prometheus locks its data directory.
        order: stop-first
        failure_action: rollback

configs:
  prometheus:
    file: ./prometheus.yml

networks:
  # Attach your own services to this network to have their tasks scraped.
  monitoring:
    name: monitoring

volumes:
  data:
