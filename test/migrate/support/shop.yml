# A stack with replicas, data and a job. It avoids virtual IPs and the routing mesh, for which Docker needs IPVS.
version: "3.9"
services:
  web:
    image: shop/web:1
    configs: [{ source: site, target: /site }]
    ports: [{ published: 8080, target: 80, mode: host }]
    networks: [default, proxy]
    healthcheck: { test: [CMD, wget, -qO-, "http://127.0.0.1/"], interval: 1s, start_period: 2m }
    deploy:
      replicas: 3
      endpoint_mode: dnsrr
      placement: { max_replicas_per_node: 1 }
      restart_policy: { delay: 1s }
  db:
    image: shop/postgres:15
    environment: { POSTGRES_PASSWORD_FILE: /run/secrets/db_password }
    stop_signal: SIGINT
    secrets: [db_password]
    volumes: ["data:/var/lib/postgresql/data"]
    ports: [{ published: 5432, target: 5432, mode: host }]
    healthcheck: { test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres], interval: 1s, start_period: 2m }
    deploy:
      endpoint_mode: dnsrr
      restart_policy: { delay: 1s }
  seed:
    image: shop/web:1
    command: [sh, -c, "hostname >> /seed/runs"]
    volumes: ["${FILES}/seed:/seed"]
    deploy:
      mode: replicated-job
      endpoint_mode: dnsrr
      restart_policy: { condition: on-failure, delay: 1s }
networks:
  proxy: { external: true }
secrets:
  db_password: { file: "${FILES}/db_password" }
configs:
  site: { file: "${FILES}/site" }
volumes:
  data: {}
