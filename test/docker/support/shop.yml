# The stack that test/docker/moving.test.ts moves. Docker's side avoids virtual IPs, which need IPVS in the kernel.
version: "3.9"
services:
  traefik:
    image: traefik:3
    command: [--providers.swarm, --providers.swarm.refreshSeconds=2, "--entrypoints.web.address=:80"]
    volumes: ["/var/run/docker.sock:/var/run/docker.sock:ro"]
    ports: [{ published: 8080, target: 80, mode: host }]
    networks: [proxy]
    deploy:
      endpoint_mode: dnsrr
      labels: { traefik.enable: "false" }
      placement: { constraints: [node.role==manager] }
  web:
    image: tsswarm/demo:1
    command: [busybox, httpd, -f, -h, /www]
    stop_signal: SIGKILL
    configs: [{ source: site, target: /www/index.html }]
    networks: [proxy]
    deploy:
      endpoint_mode: ${ENDPOINT_MODE:-vip}
      update_config: { order: start-first }
      labels:
        traefik.http.routers.web.rule: PathPrefix(`/`)
        traefik.http.services.web.loadbalancer.server.port: "80"
        traefik.swarm.lbswarm: ${LBSWARM:-true}
  db:
    image: postgres:15
    environment: { POSTGRES_PASSWORD_FILE: /run/secrets/db_password }
    secrets: [db_password]
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck: { test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres], interval: 1s, start_period: 2m }
    deploy:
      endpoint_mode: dnsrr
      labels: { traefik.enable: "false" }
networks:
  proxy: { external: true }
secrets:
  db_password: { external: true }
configs:
  site: { external: true }
volumes:
  data: {}
