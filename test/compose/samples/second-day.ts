// The project that generated sequences work on. Each bind's target is its source below ROOT, so that one shell command
// makes the same change in the project's directory and in a container.

import type { Files } from "../support/files.ts";

export const ROOT = "/project";
export const SITE = "site";
export const SETTINGS = "site/conf";
export const DATABASE = "site/data/db";
export const WRITABLE_FILE = "app.ini";
/** A bind comes before the one that holds it. */
export const BINDS: readonly string[] = [SETTINGS, DATABASE, SITE, WRITABLE_FILE];

/** The binds of each service. */
export const SERVICES = {
  app: [SITE, SETTINGS, WRITABLE_FILE],
  worker: [SITE],
  db: [DATABASE],
} as const;
export type Service = keyof typeof SERVICES;

function service(name: Service, source: object, ...volumes: readonly string[]): object {
  const binds = SERVICES[name].map((path) => `./${path}:${ROOT}/${path}${path === SETTINGS ? ":ro" : ""}`);
  const deploy = { placement: { constraints: ["node.role==worker"] }, update_config: { monitor: "100ms" } };
  return { ...source, stop_grace_period: "0s", deploy, volumes: [...binds, ...volumes] };
}

/** No service writes to /modules, which has files of the image. */
const services = {
  app: service("app", { build: "image" }, "store:/store", "/modules", "/cache"),
  worker: service("worker", { image: "tsswarm/demo:1" }, "store:/store"),
  db: service("db", { image: "tsswarm/demo:1" }),
};

/** The script with which `app` writes to the named volume and to an anonymous one. */
export function volumeWrites(text: string): string {
  return `echo ${text} >>/store/log; echo ${text} >>/cache/log`;
}

export function image(release: number): Files {
  return { "image/Dockerfile": "FROM tsswarm/demo:1\nCOPY release /modules/\n", "image/release": `${release}\n` };
}

export const FILES: Files = {
  "compose.yaml": JSON.stringify({ services, volumes: { store: {} } }),
  ...image(0),
  [WRITABLE_FILE]: "size=1\n",
  "site/index": "home\n",
  "site/start": { text: "run\n", mode: 0o755 },
  "site/latest": { link: "index" },
  "site/theme/style": "plain\n",
  "site/theme/parts/header": "title\n",
  "site/uploads/": {},
  "site/conf/main": "port=80\n",
  "site/conf/key": { text: "private\n", mode: 0o600 },
  "site/data/db/rows": "first\n",
  "site/data/db/log/1": "created\n",
};

/**
 * Under `up`, an anonymous volume follows the image and keeps what tasks wrote, also after `down`. Compose does the
 * first with --renew-anon-volumes, and the second for a named volume.
 */
export const COMPOSE_OVERRIDE: Files = {
  "compose.override.yaml": JSON.stringify({ services: { app: { volumes: ["cache:/cache"] } }, volumes: { cache: {} } }),
};
