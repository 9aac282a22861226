// Tests how `tsswarm system shutdown`, as the shutdown unit runs it, reaches the daemon.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { setTimeout } from "node:timers/promises";
import { type TestContext, after, test } from "node:test";
import { Command } from "commander";
import { openClient } from "../../../../deploy/client/open.ts";
import { addShutdown } from "../../../../deploy/cli/system/shutdown.ts";
import { isStillRunning, readDaemonArguments, saveDaemonArguments } from "../../../../proto/base/daemon-arguments.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { LocalService, VersionResponse } from "../../../../proto/gen/local.ts";
import { VERSION } from "../../../../proto/model/levels.ts";
import { RpcServer, localCaller } from "../../../../proto/rpc/server.ts";
import { ROOT } from "../../../support/source-tree.ts";

const dir = mkdtempSync(join(tmpdir(), "tsswarm-shutdown-"));
after(() => rmSync(dir, { recursive: true }));

/** The unit's variables, with /run moved to the test's directory. */
function environmentOf(unit: string): Record<string, string> {
  const settings = readFileSync(join(ROOT, "deploy", unit), "utf8").matchAll(/^Environment=(\w+)=\/run(\S+)$/gm);
  return Object.fromEntries([...settings].map(([, name, path]) => [name, `${dir}${path}`] as [string, string]));
}

/** Returns the list that records each shutdown request. */
async function listen(t: TestContext, socket: string) {
  const requests: unknown[] = [];
  const server = new RpcServer({ logger: silentLogger, callerOf: localCaller });
  const shutdown = (request) => Promise.resolve(requests.push(request) && {});
  const version = () => Promise.resolve(VersionResponse.create({ version: VERSION }));
  const service = { shutdown: LocalService.shutdown, version: LocalService.version };
  server.add(service, { shutdown, version }, { shutdown: ["local"], version: ["local"] });
  await server.listenUnix(socket);
  t.after(() => server.close(0));
  return requests;
}

async function shutDown(t: TestContext, host: string) {
  const { client, close } = openClient({ host, env: {} }, t.signal);
  const command = new Command();
  addShutdown(command, { ...client, signal: t.signal, env: {}, stdout: new PassThrough(), stderr: new PassThrough() });
  await command.parseAsync([], { from: "user" }).finally(close);
}

test("the shutdown unit finds a daemon whose socket was moved, and its arguments", async (t) => {
  const host = environmentOf("tsswarm-shutdown.service").TSSWARM_HOST ?? assert.fail("the unit names no daemon");
  for (const name of ["before.sock", "moved.sock"]) {
    const env = environmentOf("tsswarmd.service");
    saveDaemonArguments(
      join(dir, name),
      { env, argv: ["node", "main", name], cwd: () => "/", pid: process.pid },
      { labels: [name] },
    );
  }
  const requests = await listen(t, join(dir, "moved.sock"));
  await shutDown(t, host);
  assert.equal(requests.length, 1);
  const copy = join(dir, "moved.sock.json");
  const saved = await openClient({ host, env: {} }, t.signal).client.daemonArguments();
  assert.deepEqual(saved?.args, ["moved.sock", "--config-file", copy]);
  assert.deepEqual(JSON.parse(readFileSync(copy, "utf8")), { labels: ["moved.sock"] });
});

test("a daemon that is still starting is awaited, because a second one could not lock the state", async (t) => {
  const socket = join(dir, "starting.sock");
  // If the command ran a daemon with these arguments, it would fail.
  saveDaemonArguments(
    socket,
    { env: {}, argv: ["node", "main", "--no-such-flag"], cwd: () => "/", pid: process.pid },
    {},
  );
  const [requests] = await Promise.all([setTimeout(500).then(() => listen(t, socket)), shutDown(t, socket)]);
  assert.equal(requests.length, 1);
});

test("a daemon that has exited is not awaited, even if another process has its PID", async () => {
  const socket = join(dir, "exited.sock");
  const child = spawn("cat");
  // `spawn` can return before the kernel has set the child's command line.
  child.stdin.write("started");
  await once(child.stdout, "data");
  saveDaemonArguments(socket, { env: {}, argv: [], cwd: () => "/", pid: child.pid }, {});
  const saved = readDaemonArguments(socket);
  const before = isStillRunning(saved);
  child.kill();
  await once(child, "exit");
  assert.deepEqual(
    [before, isStillRunning(saved), isStillRunning({ ...saved, pid: process.pid })],
    [true, false, false],
  );
});
