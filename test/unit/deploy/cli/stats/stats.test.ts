// Tests `service stats`, `node stats` and `top` from the CLI through a manager to the nodes' recorders and Redis.

import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { type TestContext, test } from "node:test";
import { type RangeFlags, rangeOf } from "../../../../../deploy/client/queries/stats-range.ts";
import type { TaskStreams } from "../../../../../manager/mechanisms/calls/query-nodes.ts";
import { RedisReadLimiter, redisMinutes } from "../../../../../manager/features/stats/redis.ts";
import { stats } from "../../../../../manager/features/stats/stats.ts";
import { defined } from "../../../../../proto/base/assert.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { StatsMessage, Usage } from "../../../../../proto/gen/figures.ts";
import { NodeStatus, NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { minuteSeries } from "../../../../../proto/model/monitoring/redis-stats.ts";
import { MINUTE_MS, averageBySteps } from "../../../../../proto/model/monitoring/stats.ts";
import { addCluster, addNode, memoryStore } from "../../../../support/manager/cluster-state.ts";
import { spinUntil } from "../../../../support/time/spin-until.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { MeasuredNode, START_MS } from "../../../../support/agent/measured-node.ts";
import { MemorySink } from "../../../../support/agent/memory-sink.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { type CommandOutcome, runCommand } from "../../../../support/cli/run-command.ts";

/**
 * Ten minutes of stats for a removed service. "down" and "gone" ran for the first five. "up" ran throughout but lost
 * the first three.
 */
async function tenMinutes(
  t: TestContext,
): Promise<{ archive: MemorySink; run: (line: string) => Promise<CommandOutcome> }> {
  const [clock, archive] = [new ManualClock(START_MS), new MemorySink()];
  const store = memoryStore(clock);
  await addCluster(store);
  await addNode(store, "up");
  await addNode(store, "down", { status: NodeStatus.create({ state: NodeStatus_State.DOWN }) });
  const up = new MeasuredNode(t, { id: "up", clock, redis: archive });
  const others = ["down", "gone"].map((id) => new MeasuredNode(t, { id, clock, redis: archive }));
  await clock.advance(5 * MINUTE_MS);
  for (const node of others) node.stop();
  await clock.advance(5 * MINUTE_MS);
  up.written.splice(0, 3);
  const streams: TaskStreams = {
    connect: (_target, { open }, signal) => {
      assert.ok(open.kind?.$case === "figures");
      return up.stats.serve(open.kind.value, signal);
    },
  };
  const run = (line: string): Promise<CommandOutcome> =>
    runCommand([...line.split(" "), "--format", "{{.Name}} {{.Tasks}} {{.CPUPerc}}"], {
      now: clock.now(),
      control: { stats: (request) => stats({ store, clock, redis: archive, streams }, request, LOCAL) },
    });
  return { archive, run };
}

function reachOf({ err }: CommandOutcome): number {
  return Date.parse(/available from (.*)\.$/m.exec(err)?.[1] ?? "");
}

test("Redis covers down or removed nodes and older times, and no minute counts twice", async (t) => {
  const { archive, run } = await tenMinutes(t);
  const ran = await run("service stats web --since 10m --step 2m");
  assert.equal(ran.out, [3, 3, 2, 1, 1].map((tasks) => `web ${tasks} ${tasks}00.00%\n`).join(""));
  assert.match(ran.err, /node host-down is down: its stats are read from Redis/);
  assert.equal(reachOf(ran), START_MS);
  assert.equal(
    (await run("node stats host-gone host-up --since 1h --step 1h")).out,
    "host-gone 1 25.00%\nhost-up 1 25.00%\n",
  );
  archive.lost(minuteSeries("gone"), { records: 2, sinceMs: START_MS, untilMs: START_MS });
  assert.match(
    (await run("node stats --at 10m")).err,
    /up to 2 minutes of stats from node host-gone never reached Redis/,
  );
});

test("long steps use the hourly means from Redis, and minutes for the rest", async (t) => {
  const [clock, archive] = [new ManualClock(START_MS + 30 * MINUTE_MS), new MemorySink()];
  const node = new MeasuredNode(t, { id: "n1", clock, redis: archive });
  await clock.advance(160 * MINUTE_MS);
  node.stop();
  const read = async (flags: RangeFlags): Promise<unknown> => {
    const wanted = { range: defined(rangeOf(flags, clock.now()), "a range"), withServices: true, services: ["web"] };
    const records = (): ReturnType<typeof redisMinutes> =>
      redisMinutes(archive, { nodeId: "n1", wanted }, LOCAL.signal);
    const steps = await Array.fromAsync(averageBySteps(records(), wanted));
    return [
      (await Array.fromAsync(records())).length,
      ...steps.map(({ count, services }) => `${count} ${services[0]?.cpus}`),
    ];
  };
  assert.deepEqual(await read({ since: "3h", step: "2h" }), [30 + 2 + 10, "90 1", "70 1"]);
  assert.deepEqual(await read({ since: "3h", until: "11m", step: "2h" }), [30 + 1 + 59, "90 1", "59 1"]);
  assert.deepEqual(await read({ since: "3h", step: "90m" }), [160, "70 1", "90 1"]);
});

test("if Redis fails during a query, it is not retried for every node", async () => {
  const turns = new RedisReadLimiter();
  let reads = 0;
  const read = (): Promise<never> => Promise.reject(new SwarmError("Unavailable", `read ${++reads}`));
  await Promise.all(Array.from({ length: 100 }, () => assert.rejects(turns.run(read, LOCAL.signal))));
  assert.equal(reads, 3);
});

test("without Redis the nodes answer, and gaps are reported", async (t) => {
  const { archive, run } = await tenMinutes(t);
  archive.isAway = true;
  const ran = await run("service stats --at 6m");
  assert.deepEqual([ran.out, reachOf(ran)], ["web 1 100.00%\n", START_MS + 3 * MINUTE_MS]);
  assert.match(
    ran.err,
    /host-down is down: its stats are missing\n.*stored only in Redis are missing: Redis does not answer\n/,
  );
});

test("rejects an unanswerable query with the reason", async (t) => {
  const { run } = await tenMinutes(t);
  for (const [line, reason] of Object.entries({
    "node stats --at 2h": /No stats were recorded for that time. Stats are available from/,
    "node stats --at 2099-01-01": /is in the future/,
    "node stats --at 1m --since 2m": /cannot be combined/,
    "node stats --until 1m": /need --since/,
    "node stats --since 2m --until 5m": /must be after/,
    "node stats --since 1h --step 90s": /whole minutes/,
    "node stats --since 7d --step 1m": /more than 1500 steps/,
    "node stats nosuch --at 1m": /nosuch not found/,
    "service stats nosuch --at 1m": /no such service/,
    "service stats web nosuch --at 1m": /no such service.*: nosuch$/m,
  })) {
    const { code, err } = await run(line);
    assert.match(err, reason);
    assert.equal(code, 1, line);
  }
});

test("top fits its terminal, sorts by keys and quits on q, and prints everything once to a pipe", async () => {
  const services = Array.from({ length: 30 }, (_, n) => Usage.create({ name: `s${n}`, cpus: n, memoryBytes: 30 - n }));
  const figures = [{ atMs: 0, count: 1, node: Usage.create(), services, tasks: [] }];
  const control = {
    async *stats(): AsyncGenerator<StatsMessage> {
      yield await Promise.resolve({ ...StatsMessage.create({ nodeId: "n1", nodeName: "n1" }), figures });
    },
  };
  const stdout = Object.assign(new PassThrough(), { isTTY: true, columns: 40, rows: 10 });
  const stdin = Object.assign(new PassThrough(), { isTTY: true });
  let screen = "";
  stdout.on("data", (data: Buffer) => (screen = data.toString()));
  const running = runCommand(["top"], { control, stdout, stdin });
  await spinUntil(() => screen !== "");
  const byCpu = screen;
  stdin.write("m");
  await spinUntil(() => screen !== byCpu);
  const byMemory = screen;
  stdin.write("q");
  assert.equal((await running).code, 0);
  assert.match(byCpu, /^(.*\n){6}SERVICE +TASKS +CPU %\ns29 .*\ns28 .*\n\(28 more\)$/);
  assert.match(byMemory, /\ns0 .*\ns1 /);
  assert.match((await runCommand(["top", "--sort", "memory"], { control })).out, /BLOCK I\/O per s\ns0 (.*\n){30}$/);
});
