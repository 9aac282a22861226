// Builds a Redis image without a registry. Debian's redis-tools ships the full server as redis-check-rdb, and that
// binary acts as the server when it is invoked as redis-server.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { writeTar } from "../../../deploy/packaging/demo-image/tar-writer.ts";
import type { ApiClient } from "./api-client.ts";

export const REDIS_IMAGE = "tsswarm/redis:test";
export const REDIS_PORT = 6379;

const PROGRAMS = { "/bin/redis-server": "/usr/bin/redis-check-rdb", "/bin/redis-cli": "/usr/bin/redis-cli" };
/** The commands that testcontainers runs in a container to check whether it is listening. */
const APPLETS = ["sh", "cat", "awk", "grep", "nc"];
const CHANGES = ['CMD ["redis-server", "--protected-mode", "no"]', `EXPOSE ${REDIS_PORT}`, "WORKDIR /data"];

export async function importRedis(api: ApiClient): Promise<void> {
  const libraries = execFileSync("ldd", Object.values(PROGRAMS), { encoding: "utf8" }).match(/\/\S+(?= \(0x)/g) ?? [];
  const files = { ...PROGRAMS, ...Object.fromEntries([...libraries, "/bin/busybox"].map((path) => [path, path])) };
  const tar = writeTar([
    { path: "data", type: "5" },
    ...Object.entries(files).map(([path, from]) => ({ path: path.slice(1), data: readFileSync(from), mode: 0o755 })),
    ...APPLETS.map((name) => ({ path: `bin/${name}`, type: "2", linkPath: "busybox" })),
  ]);
  const query = new URLSearchParams({ fromSrc: "-", repo: REDIS_IMAGE });
  for (const change of CHANGES) query.append("changes", change);
  const { text } = await api.call(`POST /images/create?${query.toString()}`, tar);
  assert.match(text, /"status":"sha256:/);
}
