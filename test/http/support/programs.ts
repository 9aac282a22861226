// The paths of the programs that `node deploy/setup.mjs http` unpacks.

import { existsSync } from "node:fs";
import { HAPROXY_VARIABLE } from "../../../deploy/config-file.ts";
import { HOST_ARCHITECTURE } from "../../../proto/base/host-architecture.ts";
import { cachePath } from "../../support/setup-cache.ts";

export const BUNDLED_HAPROXY: string = `haproxy-${HOST_ARCHITECTURE}/haproxy`;

/** The HAProxy under test. The daemons of a lab inherit the variable, so they run the same one. */
export function haproxyPath(): string {
  return process.env[HAPROXY_VARIABLE] ?? hostHaproxyPath();
}

/** The HAProxy of the host's Debian release, which is 2.6 on Debian 12. */
export function hostHaproxyPath(): string {
  return unpacked("haproxy/haproxy", "run");
}

/** HAProxy 3.0, as the packages bundle it. */
export function bundledHaproxyPath(): string {
  return unpacked(BUNDLED_HAPROXY, "http");
}

/** Debian 12's pebble, which lacks ARI. `npm run test:all` has it too. */
export function pebblePath(): string {
  return unpacked("pebble/usr/bin/pebble", "http");
}

/** Debian 13's pebble. */
export function pebbleWithAriPath(): string {
  return unpacked("pebble-ari/usr/bin/pebble", "http");
}

export function caddyPath(): string {
  return unpacked("caddy/usr/bin/caddy", "bench");
}

function unpacked(name: string, profile: "run" | "http" | "bench"): string {
  const path = cachePath(name);
  if (!existsSync(path)) throw new Error(`${path} is missing; run "node deploy/setup.mjs ${profile}"`);
  return path;
}
