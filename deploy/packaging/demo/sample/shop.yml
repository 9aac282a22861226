# A sample application for the dashboard's demo. Every service runs the demo image.

x-service: &service
  image: tsswarm/demo:1
  init: true

services:
  web:
    <<: *service
    ports: ["8080:80"]
    networks: [front]
    healthcheck: { test: "wget -qO- http://localhost/health", interval: 15s, start_period: 30s, start_interval: 1s }
    deploy:
      replicas: 6
      update_config: { order: start-first, delay: 3s }
      resources: { limits: { memory: 64M } }

  api:
    <<: *service
    networks: [front, back]
    environment: { LOG_LEVEL: info, DATABASE_HOST: db }
    secrets: [db_password]
    deploy: { replicas: 4 }

  worker:
    <<: *service
    networks: [back]
    command:
      - sh
      - -c
      - |
        while sleep 2; do
          order=$$((RANDOM % 9000 + 1000))
          if wget -qO /dev/null "http://api/bytes?n=$$((order * 100))"; then echo "processed order $$order"
          else echo "failed to process order $$order" >&2; fi
        done
    deploy: { replicas: 3 }

  db:
    <<: *service
    networks: [back]
    secrets: [db_password]
    volumes: [data:/data]

networks:
  front:
  back:

secrets:
  db_password:
    file: ./db_password.txt

volumes:
  data:
