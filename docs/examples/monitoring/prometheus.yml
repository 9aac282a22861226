# For a Prometheus that runs as a service on a manager, on the network "monitoring".
global:
  scrape_interval: 10s

scrape_configs:
  # Every node's daemon (--metrics-addr 0.0.0.0).
  - job_name: nodes
    dockerswarm_sd_configs:
      - host: unix:///var/run/docker.sock
        role: nodes
        port: 9323
    relabel_configs:
      - source_labels: [__meta_dockerswarm_node_hostname]
        target_label: instance

  # Tasks on "monitoring" whose service has a label such as prometheus.port=8080.
  - job_name: tasks
    dockerswarm_sd_configs:
      - host: unix:///var/run/docker.sock
        role: tasks
        refresh_interval: 15s
        filters:
          - name: desired-state
            values: [running]
    relabel_configs:
      - source_labels: [__meta_dockerswarm_network_name, __meta_dockerswarm_service_label_prometheus_port]
        regex: monitoring;\d+
        action: keep
      - source_labels: [__address__, __meta_dockerswarm_service_label_prometheus_port]
        regex: (.+):\d+;(\d+)
        replacement: $1:$2
        target_label: __address__
      - source_labels: [__meta_dockerswarm_service_name]
        target_label: service
      - source_labels: [__meta_dockerswarm_node_hostname]
        target_label: node
