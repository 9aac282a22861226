// Projects that mount local files, directories and volumes.

import { IMAGE, type Sample, on } from "./sample.ts";

const readOnly: Sample = {
  title: "read-only files reach every node, with their modes, owners and links",
  name: "settings",
  ignore: "missing_binds",
  grants: [],
  files: {
    "compose.yaml": `
services:
  web:
    ${IMAGE}
    ${on("w1")}
    entrypoint: /start
    volumes: ["./conf:/conf:ro", "./conf/bin/start:/start:ro", "./empty:/empty:ro", "./missing:/missing:ro,z"]
  worker:
    ${IMAGE}
    ${on("w2")}
    volumes:
      - { type: bind, source: ./conf/, target: /conf, read_only: true }
      - ./worker.ini:/conf/main.ini:ro
      - ./current:/etc/sites:ro`,
    "conf/main.ini": "\uFEFF[main]\r\nport=80\r\n",
    "conf/.key": { text: "private", mode: 0o600, owner: 999 },
    "conf/.dockerignore": "*",
    "conf/bin/start": { text: "#!/bin/sh\nexec /httpd\n", mode: 0o755 },
    "conf/sites/": { mode: 0o750 },
    "conf/sites/café menu.conf": "menu",
    "conf/default.ini": { link: "main.ini" },
    "conf/groups": { link: "/etc/group" },
    "conf/dangling": { link: "../nowhere" },
    current: { link: "conf/sites" },
    "empty/": {},
    "worker.ini": "[worker]",
  },
  checks: { web: "holds /conf/.key private", worker: "holds /conf/default.ini [worker]" },
};

const writable: Sample = {
  title: "writable directories and files start with the local content, and hide the image's",
  name: "writable",
  grants: [],
  files: {
    "docker-compose.yml": `
version: "3.8"
services:
  db:
    ${IMAGE}
    ${on("w1")}
    user: "999:999"
    volumes: ["./db:/var/db", "./db.conf:/etc/db.conf"]
  web:
    ${IMAGE}
    ${on("w2")}
    restart: unless-stopped
    volumes: ["./not/yet:/uploads", "./docs:/usr/share/doc"]`,
    "db/": { mode: 0o700, owner: 999 },
    "db/rows": { text: "first\n", mode: 0o640, owner: 999 },
    "db/latest": { link: "rows" },
    "db.conf": { text: "size=1\n", mode: 0o660, owner: 999 },
  },
  checks: {
    db: "echo second >>/var/db/latest; mkdir /var/db/log; echo tuned=1 >>/etc/db.conf",
    web: "echo photo >/uploads/photo; test ! -e /usr/share/doc/copyright",
  },
};

const shared: Sample = {
  title: "nested and shared directories stay shared, also with readers",
  name: "media",
  files: {
    "compose.yml": `
services:
  fetch: { ${IMAGE}, volumes: ["./data/incoming:/incoming", "./logs:/logs"] }
  sort: { ${IMAGE}, volumes: ["./data:/data", "./rules:/data/rules:ro"] }
  play: { ${IMAGE}, volumes: ["./data/films:/films:ro", "./data/index:/index:ro"] }
  audit: { ${IMAGE}, volumes: ["./logs:/logs:ro"] }`,
    "data/films/old": "old film",
    "data/index": "old",
    rules: "by title",
  },
  checks: {
    fetch: "echo film >/incoming/new; echo fetched >/logs/fetch",
    sort: "mv /data/incoming/new /data/films/; echo both >/data/index",
    play: "holds /films/new film; holds /index both",
    audit: "holds /logs/fetch fetched",
  },
};

const jobs: Sample = {
  title: "jobs write to the volumes that the services use",
  name: "jobs",
  grants: [],
  files: {
    "compose.yml": `
services:
  configure:
    ${IMAGE}
    command: sh /setup.sh
    volumes: ["site:/site", "./assets:/assets", "./setup.sh:/setup.sh:ro"]
  worker: { ${IMAGE}, volumes: ["site:/site", "manuals:/usr/share/doc", "./setup.sh:/site/setup.sh:ro"] }
  web:
    ${IMAGE}
    volumes: ["./assets:/assets:ro"]
    depends_on: { configure: { condition: service_completed_successfully } }
volumes: { site: , manuals: }`,
    "setup.sh": "echo configured >>/site/settings; echo compiled >>/assets/app.css",
  },
  checks: { worker: "holds /site/settings configured", web: "holds /assets/app.css compiled" },
};

/** Compose 5.5 ignores the `:ro` of `volumes_from`, which `up` honors, so it cannot be compared. */
const inherited: Sample = {
  title: "volumes_from shares every kind of mount",
  name: "inherit",
  files: {
    "compose.yml": `
services:
  app:
    ${IMAGE}
    ${on("w2")}
    volumes: ["named:/named", /anonymous, "./data:/data", "./conf:/conf:ro", "/etc/shells:/shells:ro"]
  cron: { ${IMAGE}, volumes_from: [app] }
  backup: { ${IMAGE}, volumes_from: [cron] }
volumes: { named: }`,
    "conf/app.ini": "setting",
  },
  checks: {
    app: "echo app | tee /named/a /anonymous/a /data/a",
    cron: "echo cron | tee /named/b /anonymous/b /data/b",
    backup: "holds /anonymous/a app; holds /data/b cron",
  },
};

export const MOUNT_SAMPLES: readonly Sample[] = [readOnly, writable, shared, jobs, inherited];
