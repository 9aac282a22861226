// Tests against a real Redis. The setting is tested through the CLI and daemons. An in-process sink is then tested
// while Redis is killed, restarted, full, slow, behind TLS and failed over by Sentinel.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { type TestContext, describe, test } from "node:test";
import { RedisSink } from "../../agent/index.ts";
import { labDir } from "../../deploy/lab/lab.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { silentLogger } from "../../proto/base/log.ts";
import { seededRandom, systemRandom } from "../../proto/base/random.ts";
import { RedisSetting } from "../../proto/gen/redis.ts";
import { type RedisRange, type RedisRecord, DAY_MS, type Series } from "../../proto/model/redis/sink.ts";
import { makeCertificates } from "../support/registry/certificates.ts";
import { folderOf } from "../unit/deploy/daemon/http/served.ts";
import { bound, eventually } from "./support/timeouts.ts";
import type { Ran } from "./support/program.ts";
import { REDIS_PASSWORD, type TestRedis, bothUrls, startRedis } from "./support/redis.ts";
import { openTestcontainers } from "./support/testcontainers.ts";

const machine = await openTestcontainers("redis", { workers: 1, metrics: true });
const { lab } = machine;
const HOST = lab.address("m1");
const { caPem, server } = await makeCertificates({ names: [HOST] });

const NOW_MS = Date.now();
const ALWAYS = { sinceMs: 0, untilMs: Infinity };
const LOGS: Series = { topic: "logs", part: "web" };
const EVENTS: Series = { topic: "events", part: "" };

const record = (text: string, atMs = NOW_MS): RedisRecord => ({ atMs, fields: { text } });
const settingOf = (url: string): RedisSetting =>
  RedisSetting.create({ clusterId: "c1", url, caPem, retentionMs: 3 * DAY_MS });

function open(t: TestContext, url: string, path = `${folderOf(t)}/redis.json`): RedisSink & { warnings: string[] } {
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (message: string) => void warnings.push(message) };
  const redis = RedisSink.open({ path, clock: systemClock, random: systemRandom, logger });
  redis.use(settingOf(url));
  t.after(() => redis.use(undefined));
  return Object.assign(redis, { warnings });
}

async function texts(redis: RedisSink, series: Series, range: RedisRange = ALWAYS): Promise<string[]> {
  const pages = await Array.fromAsync(redis.read(series, range, bound()));
  return pages.flat().map(({ fields }) => String(fields["text"]));
}

function drained(redis: RedisSink): Promise<true> {
  const isEmpty = (): boolean => redis.status()?.topics.every(({ waiting }) => waiting === 0) === true;
  return eventually(
    () => (redis.status()?.state === "ready" && isEmpty()) || undefined,
    () => JSON.stringify(redis.status()),
  );
}

function failing(redis: RedisSink): Promise<string> {
  return eventually(() => (redis.status()?.state === "failing" ? redis.status()?.error : undefined));
}

function startTlsRedis(more: readonly string[] = [], isSentinel = false): Promise<TestRedis> {
  const files = { "/ca": caPem, "/cert": server.certPem, "/key": server.keyPem };
  const tls = ["tls-ca-cert-file /ca", "tls-cert-file /cert", "tls-key-file /key", "tls-auth-clients no"];
  const config = (port: number): string[] => ["port 0", `tls-port ${port}`, "tls-replication yes", ...tls, ...more];
  return startRedis(machine, { files, config, isSentinel });
}

describe("with a real Redis", { concurrency: true }, () => {
  test("the setting is verified, reaches the nodes, can be changed and removed live, and never exposes its password", async () => {
    const manual = readFileSync(new URL("../../docs/guide/redis.md", import.meta.url), "utf8");
    const user = /^ +(user tsswarm .*)/m.exec(manual)?.[1]?.replace("PASSWORD", "hush-hush") ?? "";
    const [plain, tls] = await Promise.all([startRedis(machine), startTlsRedis([user])]);
    const update = ["swarm", "update", "--redis-url-stdin"];
    const set = (url: string, ...flags: string[]): Promise<Ran> =>
      lab.tsswarm("m1", [...update, "--redis-worker-url-stdin", ...flags], { input: bothUrls(url) });
    const onWorker = (address?: string, state?: string): Promise<true> =>
      eventually(async () => {
        const { redis } = await lab.local("w1").info({}, { signal: bound() });
        return (redis?.address === address && redis?.state === state) || undefined;
      });

    const wrong = await set(`redis://:hush-hush@${plain.addr}`);
    assert.match(wrong.stderr, /cannot use Redis at redis:\/\/[\d.:]+ check the user and password/);
    assert.match((await set(`redis://${plain.addr}`)).stderr, /has no password/);
    assert.match(
      (await lab.tsswarm("m1", update, { input: plain.url })).stderr,
      /workers need a write-only Redis user/,
    );
    assert.match((await set(`${plain.url}/99`)).stderr, /DB index is out of range/);
    const input = `\uFEFF${bothUrls(plain.url).replace("\n", "\r\n")}\r\n`;
    const first = await lab.tsswarm("m1", [...update, "--redis-worker-url-stdin", "--redis-retention", "2d"], {
      input,
    });
    assert.deepEqual([first.code, first.stderr], [0, ""]);
    await onWorker(`redis://${plain.addr}`, "ready");
    const scrape = async (node: string): Promise<string> =>
      (await lab.http(node, "http://127.0.0.1:9323/metrics")) ?? "";
    const written = /^tsswarm_redis_up 1$.*^tsswarm_redis_written_records_total\{topic="events"\} [1-9]/ms;
    await eventually(async () => written.test(await scrape("m1")) || undefined);

    await plain.kill();
    await lab.stop("w1");
    await lab.start("w1");
    await onWorker(`redis://${plain.addr}`, "failing");
    assert.match(await scrape("w1"), /^tsswarm_redis_up 0$/m);

    const url = `rediss://tsswarm:hush-hush@${tls.addr}/2`;
    assert.match((await set(url)).stderr, /--redis-ca/);
    writeFileSync(`${lab.scratch}/ca.pem`, caPem);
    assert.equal((await set(url, "--redis-ca", `${lab.scratch}/ca.pem`)).stderr, "");
    // The leader has tried the commands that workers must not have.
    assert.doesNotMatch(await tls.cli("acl", "log"), /^tsswarm$/m);
    await tls.cli("acl", "log", "reset");
    await onWorker(`rediss://${tls.addr}/2`, "ready");
    assert.match((await lab.tsswarm("w1", ["info"])).stdout, /Retention:\s+48h0m0s\s+State:\s+ready/);
    assert.equal(await tls.cli("acl", "log"), "");

    const search = ["grep", "-rls", "--exclude-dir=engine", "hush-hush", labDir(lab.lab.name)];
    assert.equal((await lab.on("m1", search)).stdout, "");

    await lab.run("swarm", "update", "--redis-rm");
    await onWorker();
  });

  test("late records of writers with skewed clocks are found by their time, and little else is read", async (t) => {
    const redis = await startRedis(machine);
    const [one, other] = [open(t, redis.url), open(t, redis.url)];
    const random = seededRandom(19);
    const midnightMs = NOW_MS - (NOW_MS % DAY_MS);
    const all: RedisRecord[] = [];
    for (let step = 0; step < 600; step += 1) {
      const skewMs = [0, 0, -3_600_000, 90_000][random.int(0, 4)] ?? 0;
      const atMs = midnightMs + (step - 200) * 10_000 + skewMs;
      const records = [0, 1, 2].map((index) => record(`${step}.${index}`, atMs + index * 7_000));
      await (skewMs === 0 ? one : other).write(LOGS, records, bound());
      all.push(...records);
    }
    all.sort((a, b) => Math.floor(a.atMs / 60_000) - Math.floor(b.atMs / 60_000));
    const moment = (): number => all[random.int(0, all.length)]?.atMs ?? 0;
    for (const range of [ALWAYS, ...Array.from({ length: 20 }, () => ({ sinceMs: moment(), untilMs: moment() }))]) {
      const within = all.filter(({ atMs }) => atMs >= range.sinceMs && atMs <= range.untilMs);
      const wanted = within.map(({ fields }) => fields["text"]);
      assert.deepEqual(await texts(one, LOGS, range), wanted);
      assert.deepEqual(await texts(one, LOGS, { ...range, newestFirst: true }), wanted.reverse());
    }
    await redis.cli("config", "resetstat");
    await texts(one, LOGS, { sinceMs: midnightMs, untilMs: midnightMs + 1_000 });
    assert.ok(Number(/total_net_output_bytes:(\d+)/.exec(await redis.cli("info", "stats"))?.[1]) < 5_000);
    assert.match(await redis.cli("info", "keyspace"), /keys=(\d+),expires=\1,/);
    const today = `tsswarm:v1:c1:logs:web:${new Date(NOW_MS).toISOString().slice(0, 10)}`;
    assert.equal(await redis.cli("pexpiretime", today), String(midnightMs + 4 * DAY_MS));
  });

  test("killed and restarted: a flooded topic loses only its own records, and readers on other nodes are notified", async (t) => {
    const redis = await startRedis(machine);
    const archive = open(t, redis.url);
    await archive.write(EVENTS, [record("before")], bound());
    await redis.kill();
    await failing(archive);
    for (let line = 0; line < 100; line += 1) archive.offer(LOGS, record("x".repeat(100_000), NOW_MS + line));
    archive.offer(EVENTS, record("during"));
    await assert.rejects(texts(archive, EVENTS), { code: "Unavailable" });
    assert.partialDeepStrictEqual(archive.status()?.topics, [{ topic: "logs", waiting: 41, lost: 59 }]);
    await redis.start();
    await drained(archive);
    const reader = open(t, redis.url);
    assert.deepEqual(await texts(reader, EVENTS), ["before", "during"]);
    assert.equal((await texts(reader, LOGS)).length, 41);
    assert.equal(await reader.lostIn(LOGS, ALWAYS, bound()), 59);
    assert.equal(await reader.lostIn(LOGS, { sinceMs: 0, untilMs: NOW_MS + 40 }, bound()), 0);
    assert.equal(archive.warnings.length, 2, "one that Redis fails, one that records are lost");
  });

  test("full: reads still work, and the next daemon reports the records that were pending at shutdown", async (t) => {
    const redis = await startRedis(machine);
    const path = `${folderOf(t)}/redis.json`;
    const first = open(t, redis.url, path);
    await first.write(EVENTS, [record("before")], bound());
    await redis.cli("config", "set", "maxmemory", "1");
    first.offer(EVENTS, record("lost"));
    assert.match(await failing(first), /out of memory/);
    assert.deepEqual(await texts(first, EVENTS), ["before"]);
    await first.close();
    const next = open(t, redis.url, path);
    next.offer(EVENTS, record("waits"));
    await failing(next);
    await redis.cli("config", "set", "maxmemory", "0");
    await drained(next);
    assert.deepEqual(await texts(next, EVENTS), ["before", "waits"]);
    assert.equal(await open(t, redis.url).lostIn(EVENTS, ALWAYS, bound()), 1);
  });

  test("slow: a write that timed out but was stored is not duplicated", async (t) => {
    const redis = await startRedis(machine);
    const archive = open(t, redis.url);
    await drained(archive);
    await redis.signal("STOP");
    archive.offer(EVENTS, record("once"));
    await assert.rejects(archive.write(LOGS, [record("a")], bound()), { code: "Unavailable", message: /timed out/ });
    await redis.signal("CONT");
    await drained(archive);
    assert.deepEqual(await texts(archive, LOGS), ["a"]);
    await archive.write(LOGS, [record("a"), record("b")], bound());
    await archive.write(LOGS, [record("a")], bound());
    assert.deepEqual(await texts(archive, LOGS), ["a", "b", "a"]);
    assert.deepEqual(await texts(archive, EVENTS), ["once"]);
  });

  test("Sentinel, over TLS: records follow a failover", async (t) => {
    const master = await startTlsRedis(["repl-diskless-sync-delay 0"]);
    const follows = [`replicaof ${HOST} ${master.port}`, `masterauth ${REDIS_PASSWORD}`, `replica-announce-ip ${HOST}`];
    const replica = await startTlsRedis(follows);
    await eventually(async () => (await master.cli("info", "replication")).includes("state=online") || undefined);
    const watches = [`sentinel monitor main ${HOST} ${master.port} 1`, `sentinel auth-pass main ${REDIS_PASSWORD}`];
    const sentinel = await startTlsRedis(watches, true);
    const url = `rediss+sentinel://:${REDIS_PASSWORD}@${HOST}:1,${sentinel.addr}/main?sentinelPassword=${REDIS_PASSWORD}`;
    const redis = open(t, url);
    await assert.rejects(redis.check(settingOf(`${url}x`), bound()), /check sentinelPassword/);
    await assert.rejects(redis.check(settingOf(url.replace("main", "other")), bound()), /the master name/);
    await assert.rejects(
      redis.check(settingOf(replica.url.replace("redis", "rediss")), bound()),
      /is a read-only replica/,
    );
    redis.offer(EVENTS, record("before"));
    await eventually(async () => (await replica.cli("keys", "*events*")) !== "" || undefined);
    await master.kill();
    redis.offer(EVENTS, record("after"));
    await sentinel.cli("sentinel", "set", "main", "down-after-milliseconds", "2000", "failover-timeout", "5000");
    await drained(redis);
    assert.deepEqual(await texts(redis, EVENTS), ["before", "after"]);
  });
});
