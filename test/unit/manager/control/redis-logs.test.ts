// Tests merging logs that are partly on nodes and partly in Redis.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { TaskStreams } from "../../../../manager/mechanisms/calls/query-nodes.ts";
import { logs } from "../../../../manager/features/streams/logs.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { LogsRequest } from "../../../../proto/gen/control.ts";
import type { LogLine } from "../../../../proto/gen/streams.ts";
import { lineRecord, lineSeries, listingRecord, listingSeries } from "../../../../proto/model/redis/logs.ts";
import { addNode, addService, addTask, memoryStore, webSpec } from "../../../support/manager/cluster-state.ts";
import { fastClock as clock } from "../../../support/time/fast-clock.ts";
import { MemorySink } from "../../../support/agent/memory-sink.ts";

const spec = webSpec({ logDriver: "redis" });

/** Each line is its time in milliseconds. */
function linesAt(...times: readonly number[]): LogLine[] {
  return times.map((ms, index) => ({
    number: index + 1,
    atUs: ms * 1_000,
    data: Buffer.from(String(ms)),
    stderr: false,
    partial: false,
  }));
}

const LIVE = linesAt(10, 20, 30, 40, 50, 60, 70);

/**
 * For task "live", Redis has lines 1 to 4, some twice, and its node has 3 to 6 and later 7. Task "old" is no longer in
 * the store.
 */
class Bench {
  readonly archive = new MemorySink();
  breaks = false;
  /** If set, the task writes line 7 once the node has been queried. */
  isWriting = false;
  /** Called when the node has sent its last line. */
  onAnswered = (): void => undefined;

  constructor() {
    this.keep({ id: "live" }, [...LIVE.slice(0, 2), ...LIVE.slice(0, 4)]);
    this.keep({ id: "old" }, linesAt(15, 45));
  }

  keep(
    { id, serviceName = "web", slot = 1 }: { id: string; serviceName?: string; slot?: number },
    lines: readonly LogLine[],
  ): void {
    const task = { id, serviceName, slot, nodeId: "n9", nodeName: "w9" };
    this.archive.offer(listingSeries(serviceName), listingRecord(task, (lines[0]?.atUs ?? 0) / 1_000));
    for (const line of lines) this.archive.offer(lineSeries(id), lineRecord(line, line.atUs / 1_000));
  }

  async ask(change: Partial<LogsRequest> = {}): Promise<string> {
    const { archive, breaks, isWriting, onAnswered } = this;
    let calls = 0;
    const store = memoryStore(clock);
    await addNode(store, "n1");
    await addService(store, "s1", { spec });
    await addTask(store, "live", { spec: spec.task });
    const connect: TaskStreams["connect"] = async function* (_target, { open: { kind } }) {
      assert.equal(kind?.$case, "logs");
      const { follow, sinceMs, tail = Infinity } = kind.value;
      const held = LIVE.slice(2, follow || (isWriting && calls++ > 0) ? 7 : 6).filter(
        ({ atUs }) => atUs >= sinceMs * 1_000,
      );
      for (const line of held.slice(Math.max(0, held.length - tail))) {
        yield { frame: { $case: "logs", value: { lines: [line] } } };
        if (breaks) await Promise.reject(new SwarmError("Unavailable", "cut"));
      }
      onAnswered();
    };
    const request = LogsRequest.create({ serviceRef: "web", stdout: true, stderr: true, ...change });
    const context = { caller: { kind: "local" }, signal: new AbortController().signal } as const;
    const said: string[] = [];
    for await (const { lines, warning } of logs(
      { store, clock, redis: archive, streams: { connect } },
      request,
      context,
    )) {
      said.push(...(warning === "" ? lines.map(({ line }) => String(line?.data)) : [`(${warning})`]));
      if (request.follow && said.includes("70")) break;
    }
    return said.join(" ");
  }
}

test("merges lines from a node and Redis in time order without duplicates", async () => {
  for (const [request, lines] of [
    [{}, "10 15 20 30 40 45 50 60"],
    [{ sinceMs: 20 }, "20 30 40 45 50 60"],
    [{ tail: 0 }, ""],
    [{ tail: 2 }, "50 60"],
    [{ tail: 5 }, "20 30 40 50 60"],
    [{ tail: 1, sinceMs: 1 }, "45 60"],
    [{ follow: true }, "10 15 20 30 40 45 50 60 70"],
    [{ follow: true, tail: 1 }, "60 70"],
  ] as const)
    assert.equal(await new Bench().ask(request), lines, JSON.stringify(request));
});

test("continues from Redis when a node's stream breaks", async () => {
  const bench = new Bench();
  bench.breaks = true;
  assert.match(await bench.ask(), /^10 15 20 30 \(logs of task web.1 .*: cut\) 40 45 \(nodes that/);
});

test("omits lines that reach Redis during the call", async () => {
  for (const [request, lines] of [
    [{ tail: 2 }, "50 60"],
    [{}, "10 15 20 30 40 45 50 60"],
  ] as const) {
    const bench = new Bench();
    bench.onAnswered = () => bench.keep({ id: "live" }, LIVE.slice(4));
    assert.equal(await bench.ask(request), lines);
  }
});

test("a tail that the node has only part of has the right length while the task writes", async () => {
  const bench = new Bench();
  bench.isWriting = true;
  assert.equal(await bench.ask({ tail: 5 }), "20 30 40 50 60");
});

test("a line in Redis counts once, even if it is split, interleaved with the other stream or unterminated", async () => {
  const bench = new Bench();
  const changes = [{}, { partial: true }, { stderr: true }, {}, { stderr: true, partial: true }];
  const lines = linesAt(1, 2, 3, 4, 5).map((line, index) => ({ ...line, ...changes[index] }));
  bench.keep({ id: "parts", serviceName: "gone" }, lines);
  const tails = await Promise.all([1, 2, 3, 4].map((tail) => bench.ask({ serviceRef: "gone", tail, sinceMs: 1 })));
  assert.deepEqual(tails, ["5", "2 4 5", "2 3 4 5", "1 2 3 4 5"]);
});

test("reports lost lines and an unreachable Redis", async () => {
  const bench = new Bench();
  bench.archive.lost(listingSeries("web"), { records: 7, sinceMs: 1, untilMs: 2 });
  assert.match(await bench.ask(), /^\(7 lines of service web were dropped before they reached Redis\) 10 /);
  bench.archive.isAway = true;
  assert.equal(await bench.ask(), "(only the logs stored on nodes are shown: Redis does not answer) 30 40 50 60");
});

test("finds a removed service's logs by name, slot and task, in order for any number of tasks", async () => {
  const bench = new Bench();
  const times = Array.from({ length: 600 }, (_, slot) => [slot * 2, slot * 2 + 5]);
  for (const [slot, two] of times.entries()) bench.keep({ id: `t${slot}x`, serviceName: "a.b", slot }, linesAt(...two));
  assert.equal(
    await bench.ask({ serviceRef: "a.b" }),
    times
      .flat()
      .sort((a, b) => a - b)
      .join(" "),
  );
  assert.equal(await bench.ask({ serviceRef: "a.b.1" }), "2 7");
  assert.equal(await bench.ask({ serviceRef: "a.b.2.t2" }), "4 9");
  await assert.rejects(bench.ask({ serviceRef: "a" }), { code: "NotFound" });
});
