// Projects that depend on how files are found, merged and interpolated, and on builds.

import { IMAGE, type Sample, on } from "./sample.ts";

const discovery: Sample = {
  title: "the file, its override and .env are found from a subdirectory, and the directory names the project",
  name: "myshop-20",
  directory: "My Shop-2.0",
  cwd: "store",
  env: { LEVEL: "shell", EMPTY: "shell" },
  files: {
    "compose.yaml": `
services:
  web:
    image: tsswarm/demo:\${TAG:-1}
    ${on("w1")}
    env_file: [.env, web.env]
    environment: { LEVEL: $LEVEL, MODE: base, EMPTY: "", PROJECT: $COMPOSE_PROJECT_NAME, PRICE: $$5, UNSET: }
    volumes: ["\${STORE:?}:/store", "./web.env:/mode:ro"]`,
    "compose.override.yaml": `
services:
  web: { environment: [MODE=override], working_dir: /store, volumes: ["./mode:/mode:ro"] }`,
    "docker-compose.yml": `services: { ignored: { ${IMAGE} } }`,
    ".env": "# Saved on Windows\r\nTAG=2\r\nLEVEL=file\r\nSTORE=./store\r\n",
    "web.env": `export QUOTED="a b" # comment\nLITERAL='$TAG'\nURL=http://db/\${TAG}\nLINES="one\\ntwo"\n`,
    "store/item": "item",
    mode: "override",
  },
  checks: { web: 'holds /mode override; test "$VERSION $LEVEL $QUOTED" = "2 shell a b"' },
};

const flags: Sample = {
  title: "-f, -p and --profile select files, the name and services, and included files keep their directory",
  name: "chosen",
  directory: "flags",
  flags: ["-f", "deploy/compose.yml", "-f", "prod.yml", "-p", "chosen", "--profile", "tools"],
  files: {
    "deploy/compose.yml": `
name: unused
include: [db/compose.yml]
services:
  admin: { extends: { file: base/common.yml, service: common }, ${on("w1")}, profiles: [tools] }
  debug: { ${IMAGE}, profiles: [debug] }`,
    "deploy/compose.override.yml": `services: { ignored: { ${IMAGE} } }`,
    "deploy/base/common.yml": `services: { common: { ${IMAGE}, volumes: ["./conf:/base:ro"] } }`,
    "deploy/db/compose.yml": `
services:
  db: { ${IMAGE}, ${on("w2")}, environment: [ROLE=$DB_ROLE], volumes: ["./conf:/conf:ro", "./data:/data"] }`,
    "prod.yml": 'services: { admin: { environment: [SITE=$SITE], volumes: ["./conf:/conf:ro"] } }',
    "deploy/.env": "SITE=production",
    "deploy/db/.env": "DB_ROLE=db",
    "deploy/conf": "project",
    "deploy/base/conf": "extended",
    "deploy/db/conf": "included",
    "deploy/db/data/rows": "rows",
  },
  checks: { admin: "holds /conf project; holds /base extended; reaches db db", db: "holds /conf included" },
};

const built: Sample = {
  title: "an image is built and runs on another node, with secrets and configs",
  name: "built",
  directory: "source",
  grants: [],
  files: {
    "compose.yml": `
name: built
services:
  app:
    build: { context: ./app, args: { RELEASE: $RELEASE } }
    ${on("w2")}
    secrets: [password, { source: password, target: again }]
    configs: [{ source: site, target: /etc/site.conf }, banner]
secrets: { password: { file: ./password.txt } }
configs: { site: { file: ./site.conf }, banner: { file: ./banner.sh } }`,
    ".env": "RELEASE=7",
    "app/Dockerfile": "FROM tsswarm/demo:1\nARG RELEASE\nENV RELEASE=$RELEASE\nCOPY page /page\nUSER nobody\n",
    "app/page": "hello",
    // Compose mounts these files with their own mode. A stack's secrets and configs default to these.
    "password.txt": { text: "correct horse\n", mode: 0o444 },
    "site.conf": { text: "listen 80\n", mode: 0o444 },
    "banner.sh": { text: "#!/bin/sh\necho welcome\n", mode: 0o555 },
  },
  checks: { app: "/banner; holds /page hello; holds /run/secrets/again 'correct horse'" },
};

const mounted: Sample = {
  title: "the project's own directory is mounted, with an anonymous volume that keeps the image's files",
  name: "dev",
  files: {
    "compose.yml": `services: { app: { build: ., ${on("w1")}, volumes: [".:/app", /app/modules] } }`,
    Dockerfile: "FROM tsswarm/demo:1\nCOPY library /app/modules/\nVOLUME /cache\n",
    library: "code",
  },
  checks: { app: "holds /app/modules/library code" },
};

export const LOADING_SAMPLES: readonly Sample[] = [discovery, flags, built, mounted];
