// The workers' write-only Redis user, with the guide's ACL on a real server.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { type TestContext, test } from "node:test";
import { RedisSink } from "../../agent/index.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { silentLogger } from "../../proto/base/log.ts";
import { systemRandom } from "../../proto/base/random.ts";
import { RedisSetting } from "../../proto/gen/redis.ts";
import { DAY_MS, type Series } from "../../proto/model/redis/sink.ts";
import { workerSetting } from "../../proto/model/redis/worker-url.ts";
import { bound, eventually } from "../cluster/support/timeouts.ts";
import { startRedisServer } from "./support/redis-server.ts";

const free = createServer().listen(0, "127.0.0.1");
await once(free, "listening");
const { port } = free.address() as AddressInfo;
await once(free.close(), "close");
const { cli, managerUrl, workerUrl } = await startRedisServer({ host: "127.0.0.1", port });
const SETTING = RedisSetting.create({ clusterId: "c1", url: managerUrl, workerUrl, retentionMs: DAY_MS });
const ALWAYS = { sinceMs: 0, untilMs: Infinity };
const NOW_MS = Date.now();
const DAY = new Date(NOW_MS).toISOString().slice(0, 10);

function open(t: TestContext, setting: RedisSetting | undefined): RedisSink {
  const dir = mkdtempSync(`${tmpdir()}/sink-`);
  const options = { clock: systemClock, random: systemRandom, logger: silentLogger };
  const sink = RedisSink.open({ ...options, path: `${dir}/redis.json` });
  sink.use(setting);
  t.after(() => {
    sink.use(undefined);
    rmSync(dir, { recursive: true });
  });
  return sink;
}

function write(sink: RedisSink, series: Series, text: string): Promise<void> {
  return sink.write(series, [{ atMs: NOW_MS, fields: { text } }], bound());
}

async function texts(sink: RedisSink, series: Series): Promise<string> {
  const pages = await Array.fromAsync(sink.read(series, ALWAYS, bound()));
  return pages.flatMap((page) => page.map(({ fields }) => String(fields["text"]))).join("");
}

test("a worker writes every series and its losses, between a manager's writes, and is denied nothing", async (t) => {
  const [manager, worker] = [open(t, SETTING), open(t, workerSetting(SETTING))];
  const names = ["events:containers", "figures:n1", "figures:hours:n1", "logs:task:t1", "capsules", "capsules:task:t1"];
  for (const name of names) {
    const [topic, ...part] = name.split(":");
    const series = { topic, part: part.join(":") } as Series;
    for (const text of "abCde") await write(text === "C" ? manager : worker, series, text);
    assert.equal(await texts(manager, series), "abCde", name);
    assert.equal(await cli("default", "zcard", `tsswarm:v1:c1:${name}:${DAY}:index`), "2", "runs are merged");
    worker.lost(series, { records: 3, sinceMs: NOW_MS, untilMs: NOW_MS });
    await eventually(async () => (await manager.lostIn(series, ALWAYS, bound())) === 3 || undefined);
  }
  assert.equal(worker.status()?.state, "ready");
  assert.equal(await cli("default", "acl", "log"), "");
  assert.match(await cli("default", "info", "keyspace"), /keys=(\d+),expires=\1,/);
});

test("a worker cannot read or run delete commands, and cannot touch the cluster's events", async (t) => {
  const [manager, worker] = [open(t, SETTING), open(t, workerSetting(SETTING))];
  const [logs, events] = [
    { topic: "logs", part: "task:t2" },
    { topic: "events", part: "cluster" },
  ] as const;
  for (const series of [logs, events]) await write(manager, series, "kept");
  await assert.rejects(texts(worker, logs), /lacks the required ACL/);
  const key = `tsswarm:v1:c1:logs:task:t2:${DAY}`;
  const denied = [
    ...[`xrange ${key} - +`, `xread streams ${key} 0`, `dump ${key}`, "keys *", "scan 0", "monitor"],
    ...[`del ${key}`, `unlink ${key}`, `xtrim ${key} maxlen 0`, `xdel ${key} 1-1`, "flushall"],
    `pexpireat tsswarm:v1:c1:events:cluster:${DAY} 1`,
  ];
  for (const line of denied) assert.match(await cli("tsswarm-worker", ...line.split(" ")), /^NOPERM/, line);
  const script = "return redis.call('XRANGE', KEYS[1], '-', '+')";
  assert.match(await cli("tsswarm-worker", "eval", script, "1", key), /can't run this command/);
  await assert.rejects(write(worker, events, "forged"), /lacks the required ACL/);
  for (const series of [logs, events]) assert.equal(await texts(manager, series), "kept");
});

test("the check rejects a workers' user that can read or cannot write", async (t) => {
  const check = (url: string): Promise<void> => open(t, undefined).check({ ...SETTING, workerUrl: url }, bound());
  await check(workerUrl);
  await assert.rejects(check(`redis://:default-secret@127.0.0.1:${port}`), /workers cannot use .* may run XRANGE/);
  await assert.rejects(check(workerUrl.replace("-secret", "")), /workers cannot use .* check the user and password/);
});
