# Three etcd members that find each other by host name. Clients on the stack's network use http://etcd:2379.
# The cluster has no authentication, so no port is published.
services:
  etcd:
    image: ${ETCD_IMAGE:-quay.io/coreos/etcd:v3.4.23}
    command: etcd
    hostname: etcd-{{.Task.Slot}}
    environment:
      ETCD_NAME: etcd-{{.Task.Slot}}
      ETCD_DATA_DIR: /var/lib/etcd
      ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
      ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd-{{.Task.Slot}}:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd-{{.Task.Slot}}:2379
      ETCD_INITIAL_CLUSTER: etcd-1=http://etcd-1:2380,etcd-2=http://etcd-2:2380,etcd-3=http://etcd-3:2380
    volumes:
      - data:/var/lib/etcd
    healthcheck:
      test: [CMD, etcdctl, endpoint, health]
      start_period: 2m
      start_interval: 1s
    deploy:
      replicas: 3
      placement:
        max_replicas_per_node: 1

volumes:
  data:
    name: etcd-{{.Task.Slot}}
