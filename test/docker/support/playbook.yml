# Manages a swarm and one object of each kind with the community.docker collection.
- hosts: localhost
  gather_facts: false
  tasks:
    - name: swarm
      community.docker.docker_swarm:
        advertise_addr: "{{ address }}"
        task_history_retention_limit: 3
    - name: network
      community.docker.docker_network:
        name: front
        driver: overlay
        attachable: true
        labels: { tier: web }
        ipam_config: [{ subnet: 10.99.0.0/24 }]
        ipam_driver_options: { pool: front }
    - name: volume
      community.docker.docker_volume:
        name: data
        labels: { tier: web }
    - name: secret
      community.docker.docker_secret:
        name: key
        data: opensesame
    - name: config
      community.docker.docker_config:
        name: settings
        data: color=blue
    - name: plain service
      community.docker.docker_swarm_service:
        name: plain
        image: tsswarm/demo:1
    - name: service with settings
      community.docker.docker_swarm_service:
        name: web
        image: tsswarm/demo:1
        replicas: 1
        env: { PORT: "80", COLOR: blue }
        labels: { tier: web }
        init: false
        cap_add: [NET_ADMIN]
        dns_search: [example.test]
        hosts: { db: 10.0.0.1 }
        stop_grace_period: 10s
        networks: [{ name: front, aliases: [www] }]
        publish: [{ published_port: 8080, target_port: 80 }]
        mounts:
          - { type: volume, source: data, target: /data }
          - { type: tmpfs, target: /cache, tmpfs_size: 1M }
          - { type: bind, source: /tmp, target: /host, readonly: true, propagation: rprivate }
        secrets: [{ secret_name: key }]
        configs: [{ config_name: settings, filename: /etc/settings, mode: 0400 }]
        healthcheck: { test: "true", interval: 1s, retries: 3 }
        limits: { cpus: 0.5, memory: 64M }
        placement: { constraints: [node.role == manager] }
        restart_config: { condition: any, delay: 5s, max_attempts: 0, window: 0s }
        update_config: { parallelism: 1, monitor: 5s, order: stop-first }
        rollback_config: { parallelism: 2 }
        logging: { driver: json-file, options: { max-size: 1m, tag: web } }
    - name: stack
      community.docker.docker_stack:
        name: shop
        compose:
          - version: "3.8"
            services:
              app:
                image: tsswarm/demo:1
                ports: ["8081:80"]
                deploy: { update_config: { delay: 1s } }
    - name: container
      community.docker.docker_container:
        name: tool
        image: tsswarm/demo:1
        env: { COLOR: blue }
        labels: { tier: tool }
        restart_policy: unless-stopped
        memory: 64M
        published_ports: ["8082:80"]
        volumes: ["data:/data:ro"]
        networks: [{ name: front, aliases: [helper] }]
