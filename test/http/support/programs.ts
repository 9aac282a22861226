// The paths of the programs that `node deploy/setup.mjs http` unpacks.

import { existsSync } from "node:fs";
import { HAPROXY_VARIABLE } from "../../../deploy/config-file.ts";
import { HOST_ARCHITECTURE } from "../../../proto/base/host-architecture.ts";
import { cachePath } from "../../support/setup-cache.ts";

/** Version 3.2. */
export const NEWEST_HAPROXY: string = `haproxy-forky-${HOST_ARCHITECTURE}/haproxy`;

/** The HAProxy under test. The daemons of a lab inherit the variable, so they run the same one. */
export function haproxyPath(): string {
  return process.env[HAPROXY_VARIABLE] ?? bundledHaproxyPath();
}

export function newestHaproxyPath(): string {
  return unpacked(NEWEST_HAPROXY, "http");
}

/** HAProxy 2.6, which only earlier releases accept. */
export function outdatedHaproxyPath(): string {
  return unpacked(`haproxy-bookworm-${HOST_ARCHITECTURE}/haproxy`, "http");
}

/** HAProxy 3.0, as the packages bundle it. */
export function bundledHaproxyPath(): string {
  return unpacked(`haproxy-${HOST_ARCHITECTURE}/haproxy`, "run");
}

/** Debian 12's pebble, which lacks ARI. `npm run test:all` has it too. */
export function pebblePath(): string {
  return unpacked("pebble/usr/bin/pebble", "http");
}

/** Debian 13's pebble. */
export function pebbleWithAriPath(): string {
  return unpacked("pebble-ari/usr/bin/pebble", "http");
}

export function bindDirectory(): string {
  return unpacked("bind", "http");
}

export function keepalivedDirectory(): string {
  return unpacked("keepalived", "http");
}

export function caddyPath(): string {
  return unpacked("caddy/usr/bin/caddy", "bench");
}

function unpacked(name: string, profile: "run" | "http" | "bench"): string {
  const path = cachePath(name);
  if (!existsSync(path)) throw new Error(`${path} is missing; run "node deploy/setup.mjs ${profile}"`);
  return path;
}
