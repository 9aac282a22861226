# A proxy on every labeled node, which reaches the stack in shop.yml over a shared network.
version: "3.9"
services:
  proxy:
    image: edge/proxy:1
    secrets: [edge_key]
    ports: [{ published: 8081, target: 80, mode: host }]
    networks: [proxy]
    deploy:
      mode: global
      endpoint_mode: dnsrr
      placement: { constraints: [node.labels.edge==true] }
      restart_policy: { delay: 1s }
networks:
  proxy: { external: true }
secrets:
  edge_key: { external: true }
