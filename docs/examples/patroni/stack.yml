# yaml-language-server: $schema=../../reference/x-tsswarm.schema.json
# PostgreSQL on three nodes, with synchronous replication and automatic promotion by Patroni. See ../README.md.
services:
  etcd:
    build: &build
      context: .
      args: [DEBIAN_IMAGE]
    command: [etcd]
    user: etcd
    restart: always
    hostname: etcd-{{.Task.Slot}}
    environment:
      ETCD_NAME: etcd-{{.Task.Slot}}
      ETCD_DATA_DIR: /var/lib/etcd
      ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
      ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd-{{.Task.Slot}}:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd-{{.Task.Slot}}:2379
      ETCD_INITIAL_CLUSTER: etcd-1=http://etcd-1:2380,etcd-2=http://etcd-2:2380,etcd-3=http://etcd-3:2380
      # Without this, Patroni's updates eventually fill etcd's quota.
      ETCD_AUTO_COMPACTION_RETENTION: 1h
    volumes: [etcd:/var/lib/etcd]
    healthcheck:
      test: [CMD, curl, -fsS, "http://127.0.0.1:2379/health"]
      start_period: 2m
      start_interval: 1s
    deploy: &one-per-node
      replicas: 3
      placement:
        max_replicas_per_node: 1

  postgres:
    build: *build
    command: [patroni, /patroni.yml]
    user: postgres
    restart: always
    hostname: postgres-{{.Task.Slot}}
    environment:
      PATRONI_NAME: postgres-{{.Task.Slot}}
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: postgres-{{.Task.Slot}}:5432
      PATRONI_RESTAPI_CONNECT_ADDRESS: postgres-{{.Task.Slot}}:8008
      PATRONICTL_CONFIG_FILE: /patroni.yml
    configs: [patroni.yml, init.sql, health.sh]
    volumes: [postgres:/var/lib/postgresql]
    shm_size: 256m
    depends_on: [etcd]
    healthcheck:
      test: [CMD, sh, /health.sh]
      # A new member copies the entire database in this time.
      start_period: 6h
      start_interval: 2s
    stop_grace_period: 2m
    deploy: *one-per-node
    x-tsswarm:
      secret_env:
        PATRONI_SUPERUSER_PASSWORD: pg_superuser_password
        PATRONI_REPLICATION_PASSWORD: pg_replication_password
        APP_PASSWORD: pg_app_password

  primary:
    build: *build
    command: [haproxy, -f, /haproxy.cfg]
    user: haproxy
    restart: always
    init: true
    configs: [haproxy.cfg]
    networks: [default, clients]
    depends_on: [postgres]
    deploy: *one-per-node

networks:
  # The APIs of etcd and Patroni have no authentication, so keep applications off this network.
  default:
  clients:
    attachable: true

configs:
  patroni.yml: { file: ./patroni.yml }
  init.sql: { file: ./init.sql }
  health.sh: { file: ./health.sh }
  haproxy.cfg: { file: ./haproxy.cfg }

secrets:
  pg_superuser_password: { external: true }
  pg_replication_password: { external: true }
  pg_app_password: { external: true }

volumes:
  etcd:
    name: "{{.Service.Name}}-{{.Task.Slot}}"
  postgres:
    name: "{{.Service.Name}}-{{.Task.Slot}}"
