// Projects whose services find each other by name, address or port.

import { IMAGE, type Sample, on } from "./sample.ts";

const bridges: Sample = {
  title: "bridge networks connect their services and no others, at fixed addresses too",
  name: "bridges",
  files: {
    "compose.yml": `
services:
  proxy: { ${IMAGE}, ${on("m1")}, environment: [ROLE=proxy], networks: [front] }
  app: { ${IMAGE}, ${on("w1")}, environment: [ROLE=app], networks: [front, back] }
  db:
    ${IMAGE}
    ${on("w2")}
    environment: [ROLE=db]
    networks: { back: { ipv4_address: 10.213.8.250, aliases: [sql] } }
networks:
  front: { driver: bridge, driver_opts: { com.docker.network.bridge.name: br-front } }
  back: { driver: bridge, internal: true, ipam: { driver: default, config: [{ subnet: 10.213.8.0/24 }] } }`,
  },
  checks: {
    proxy: "reaches app app; unreachable db 10.213.8.250",
    app: "reaches proxy proxy; reaches db db sql 10.213.8.250",
    db: "reaches app app app.bridges_back; unreachable proxy",
  },
};

const names: Sample = {
  title: "container names, host names and links resolve, and a health check reaches its own service",
  name: "names",
  grants: [],
  files: {
    "compose.yml": `
services:
  db:
    ${IMAGE}
    ${on("w1")}
    environment: [ROLE=db]
    container_name: shop_postgres
    hostname: primary
    healthcheck: { test: "wget -qO- http://db/ http://shop_postgres/", interval: 1s, retries: 30 }
  cache: { ${IMAGE}, ${on("m1")}, environment: [ROLE=cache], container_name: realtime.shop-cache }
  app:
    ${IMAGE}
    ${on("w2")}
    environment: [ROLE=app]
    links: ["cache:redis"]
    extra_hosts: ["myself:127.0.0.1"]
    depends_on: { db: { condition: service_healthy } }`,
  },
  checks: {
    app: "reaches db db shop_postgres primary; reaches cache cache redis realtime.shop-cache; reaches app app myself",
    db: "hostname; reaches db primary; reaches app app",
    cache: "reaches app names-app-1",
  },
};

const ports: Sample = {
  title: "a port on one address is open only there",
  name: "ports",
  files: {
    "compose.yml": `
services:
  web:
    ${IMAGE}
    ${on("w1")}
    environment: [ROLE=web]
    ports: ["127.0.0.1:8001:80", "\${HOST_ADDRESS}:8002:80", "8003:80"]
  host: { ${IMAGE}, ${on("w1")}, network_mode: host, environment: [HOST_ADDRESS, PORT=8004] }`,
  },
  checks: {
    web: "reaches web web",
    host: `reaches web 127.0.0.1:8001 $HOST_ADDRESS:8002 127.0.0.1:8003 $HOST_ADDRESS:8003
      unreachable $HOST_ADDRESS:8001 127.0.0.1:8002`,
  },
};

const sidecar: Sample = {
  title: "a service shares the network of another",
  name: "tunnel",
  grants: [],
  files: {
    "compose.yml": `
services:
  vpn: { ${IMAGE}, ${on("w2")}, environment: [ROLE=vpn], hostname: gateway }
  client: { ${IMAGE}, network_mode: "service:vpn", environment: [ROLE=client, PORT=9091], volumes: ["./state:/state"] }
  web: { ${IMAGE}, ${on("w1")}, environment: [ROLE=web] }`,
  },
  checks: {
    vpn: "reaches client 127.0.0.1:9091",
    client: "hostname; reaches vpn localhost; reaches web web",
    web: "reaches client vpn:9091; unreachable client:9091",
  },
};

export const NETWORK_SAMPLES: readonly Sample[] = [bridges, names, ports, sidecar];
