// Tests log searches from the client's query, through the leader, to real log files.

import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { serveLogSearch } from "../../../../agent/task/log-search.ts";
import { serveLogs } from "../../../../agent/task/logs.ts";
import { type LogQuery, searchLogs } from "../../../../deploy/client/queries/log-search.ts";
import type { TaskStreams } from "../../../../manager/mechanisms/calls/query-nodes.ts";
import { logs } from "../../../../manager/features/streams/logs.ts";
import type { LogsRequest } from "../../../../proto/gen/control.ts";
import { NodeStatus, NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { addNode, addService, addTask, memoryStore, webSpec } from "../../../support/manager/cluster-state.ts";
import { ManualClock, settled } from "../../../support/time/manual-clock.ts";

const at = (second: number, text: string, kind = "o F"): string => `${second * 1e6} ${kind} ${text}\n`;
const times = <T>(length: number, each: (n: number) => T): T[] => Array.from({ length }, (_, index) => each(index + 1));
const targetsOf = (...names: string[]) => names.map((serviceRef) => ({ serviceRef, taskRefs: [] }));
const openFiles = (): number => readdirSync("/proc/self/fd").length;

async function setUp(t: TestContext) {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-search-"));
  t.after(() => rmSync(dir, { recursive: true }));
  const clock = new ManualClock();
  const store = memoryStore(clock);
  for (const id of ["n1", "old", "silent"]) await addNode(store, id);
  await addNode(store, "down", { status: NodeStatus.create({ state: NodeStatus_State.DOWN }) });
  await addService(store, "s1");
  await addService(store, "s2", { spec: { ...webSpec(), name: "db" } });
  const cluster = { scans: 0, stop: new AbortController() };
  const connect: TaskStreams["connect"] = async function* ({ nodeId }, { open: { kind, taskId } }, signal) {
    assert.equal(kind?.$case, "logs");
    if (nodeId === "silent") await clock.sleep(1e9, signal);
    const logPath = () => {
      cluster.scans += 1;
      return join(dir, taskId);
    };
    const source = { clock, logPath, attributes: () => Promise.resolve(undefined), ended: () => true };
    yield* (nodeId === "old" || kind.value.search === undefined ? serveLogs : serveLogSearch)(
      kind.value,
      source,
      signal,
    );
  };
  const control = {
    logs: (request: LogsRequest, { signal }: { signal: AbortSignal }) =>
      logs({ store, clock, streams: { connect } }, request, {
        caller: { kind: "local" },
        signal,
      }),
  };
  let slot = 0;
  /** `files` are ordered oldest first. */
  const add = async (files: readonly (readonly string[])[], change: Parameters<typeof addTask>[2] = {}) => {
    const id = `t${++slot}`;
    await addTask(store, id, { slot, ...change });
    for (const [age, lines] of files.toReversed().entries())
      writeFileSync(join(dir, age === 0 ? id : `${id}.${age}`), `# ${(files.length - age) * 1e6}\n${lines.join("")}`);
  };
  const search = async (query: Partial<LogQuery> = {}) => {
    const client = { clock, signal: cluster.stop.signal, control: () => Promise.resolve(control as never) };
    const found = await searchLogs(client, { targets: targetsOf("web"), text: "", sinceMs: 0, untilMs: 0, ...query });
    return { ...found, lines: found.lines.map(({ line }) => String(line?.data)) };
  };
  return { add, clock, cluster, search };
}

test("finds literal text in rotated files, in any case and across colors, merged by time", async (t) => {
  const { add, search } = await setUp(t);
  const colored = "\u001b[31mÉCHEC\u001b[0m (.*";
  await add([
    [at(1, "échec (.* 1"), at(2, "échec (x")],
    times(9_000, (n) => at(n + 2, `noise ${n}`)),
    [at(9_999, colored, "e F")],
  ]);
  await add([[at(5, "Échec (.* 5")]], { serviceId: "s2" });
  const { lines, warnings } = await search({ text: "échec (.*", targets: targetsOf("web", "gone", "db") });
  assert.deepEqual(lines, ["échec (.* 1", "Échec (.* 5", colored]);
  assert.match(warnings.join(), /^[^,]*gone[^,]*$/);
  assert.deepEqual(await search({ sinceMs: 4_002_000, untilMs: 4_003_000 }), {
    lines: ["noise 4000", "noise 4001"],
    moreUntilMs: undefined,
    warnings: [],
  });
});

test("finds text that spans two pieces of a long line, once", async (t) => {
  const { add, search } = await setUp(t);
  await add([[at(1, "a nee", "o P"), at(1, "other", "e F"), at(1, "dle b"), at(2, "nee"), at(2, "dle")]]);
  assert.deepEqual((await search({ text: "needle" })).lines, ["a needle b"]);
  assert.deepEqual((await search({ text: "dle b" })).lines, ["dle b"]);
});

for (const [limit, width, sizes] of [
  ["lines", 0, [1_000, 1_000, 400]],
  ["bytes", 1_000, [900, 900, 600]],
] as const)
  test(`results that are cut at the limit on ${limit} continue without a gap`, async (t) => {
    const { add, search } = await setUp(t);
    const all = times(2_400, (n) => at(n, `${n}`.padEnd(width)));
    await add([all.slice(1_200)], { serviceId: "s2" });
    for (let task = 0; task < 12; task += 1) await add([all.slice(0, 1_200).filter((_, n) => n % 12 === task)]);
    const pages: string[][] = [];
    for (let untilMs: number | undefined = 0; untilMs !== undefined && pages.length < 9;) {
      const found = await search({ untilMs, targets: targetsOf("web", "db") });
      pages.push(found.lines);
      untilMs = found.moreUntilMs;
    }
    assert.deepEqual(
      pages.map((page) => page.length),
      sizes,
    );
    assert.deepEqual(pages.reverse().flat().map(Number), times(2_400, Number));
  });

test("a burst within one millisecond keeps its order, and does not hide earlier lines", async (t) => {
  const { add, search } = await setUp(t);
  await add([[at(1, "before"), ...times(1_500, (n) => at(2, `${n}`))]]);
  const { lines, moreUntilMs = 0, warnings } = await search();
  assert.deepEqual(
    lines.map(Number),
    times(1_000, (n) => n + 500),
  );
  assert.match(warnings.join(), /same millisecond/);
  assert.deepEqual((await search({ untilMs: moreUntilMs })).lines, ["before"]);
});

test("a large log is searched up to the limit on bytes or time, and a cancelled search closes it", async (t) => {
  const { add, clock, cluster, search } = await setUp(t);
  await add([[at(1, "needle 1"), ...times(4_200, (n) => at(n + 1, "x".repeat(16_384))), at(5_000, "needle 2")]]);
  const { lines, warnings } = await search({ text: "needle" });
  assert.deepEqual(lines, ["needle 2"]);
  assert.match(warnings.join(), /^logs of task web.1 were searched only back to 1970-01-01T00:01:47Z/);
  assert.deepEqual((await search({ text: "needle", untilMs: 107_000 })).lines, ["needle 1"]);

  const before = openFiles();
  const slow = search({ text: "needle" });
  await settled();
  await clock.advance(8_000);
  assert.match((await slow).warnings.join(), /too busy|back to 1970-01-01T01/);

  cluster.scans = 0;
  const cancelled = times(5, () => assert.rejects(search({ text: "needle" }), /the page was closed/));
  while (openFiles() === before) await setImmediate();
  cluster.stop.abort(new Error("the page was closed"));
  await Promise.all(cancelled);
  assert.deepEqual([cluster.scans, openFiles()], [2, before]);
});

test("nodes without a result, nodes that are down and Redis are reported", async (t) => {
  const { add, search } = await setUp(t);
  for (const nodeId of ["n1", "old", "down"]) await add([[at(1, nodeId)]], { nodeId });
  await add([], { spec: webSpec({ logDriver: "redis" }).task });
  const { lines, warnings } = await search();
  assert.deepEqual(lines, ["n1"]);
  assert.deepEqual(warnings.toSorted(), [
    "lines that are only in Redis were not searched",
    "logs of task web.2 were not searched: node host-old sent no result",
    "logs of task web.3 were not searched: node host-down is down",
  ]);
  await assert.rejects(search({ text: "x".repeat(257) }), /the maximum is 256/);
  await assert.rejects(search({ sinceMs: 2, untilMs: 1 }), /must start before it ends/);
});

test("a node that does not respond is reported, and does not use up the time of the others", async (t) => {
  const { add, clock, search } = await setUp(t);
  for (let task = 0; task < 30; task += 1) await add([], { nodeId: "silent" });
  await add([[at(1, "found")]]);
  const searching = search();
  await settled();
  await clock.advance(10_000);
  const { lines, warnings } = await searching;
  assert.deepEqual(lines, ["found"]);
  assert.match(warnings.join(), /and 27 more were not searched on node host-silent: .* longer than 10 s$/);
});
