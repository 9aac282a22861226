// A real Redis with the two users of the Redis guide. Debian's redis-tools ships the server as redis-check-rdb.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import { runProgram } from "../../cluster/support/program.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { ROOT } from "../../support/source-tree.ts";

export interface RedisServer {
  readonly managerUrl: string;
  readonly workerUrl: string;
  /** Runs redis-cli as "default", who may do everything, or as one of the guide's users. */
  readonly cli: (user: string, ...words: readonly string[]) => Promise<string>;
}

/** `prefix` is a command that enters a network namespace. */
export async function startRedisServer(
  { host, port }: { readonly host: string; readonly port: number },
  prefix: readonly string[] = [],
): Promise<RedisServer> {
  const dir = mkdtempSync(join(tmpdir(), "redis-"));
  const guide = readFileSync(join(ROOT, "docs/guide/redis.md"), "utf8");
  const users = [...guide.matchAll(/^ +(user (\S+) .*)/gm)].map(([, line = "", name = ""]) =>
    line.replace(/>\S+/, `>${name}-secret`),
  );
  assert.equal(users.length, 2);
  const config = [`bind ${host}`, `port ${port}`, `unixsocket ${dir}/socket`, 'save ""', "requirepass default-secret"];
  writeFileSync(join(dir, "redis.conf"), [...config, ...users].join("\n"));
  symlinkSync("/usr/bin/redis-check-rdb", join(dir, "redis-server"));
  const [program, ...args] = [...prefix, join(dir, "redis-server"), "redis.conf"];
  const server = spawn(program, args, { cwd: dir, stdio: "ignore" });
  const exited = once(server, "exit");
  after(async () => {
    server.kill("SIGKILL");
    await exited;
    rmSync(dir, { recursive: true });
  });
  const cli: RedisServer["cli"] = async (user, ...words) => {
    const login = ["--user", user, "--pass", `${user}-secret`];
    return (await runProgram(["redis-cli", "-s", `${dir}/socket`, ...login, ...words])).stdout.trim();
  };
  await eventually(async () => (await cli("default", "ping")) === "PONG" || undefined);
  const urlOf = (user: string): string => `redis://${user}:${user}-secret@${host}:${port}`;
  return { cli, managerUrl: urlOf("tsswarm"), workerUrl: urlOf("tsswarm-worker") };
}
