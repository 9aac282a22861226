// Tests node stats: rates from samples, a week of minutes in a real file, and the recorder under clock and disk faults.

import assert from "node:assert/strict";
import { mkdtemp, open, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { RETENTION_MS, MinuteFile } from "../../../../agent/stats/history/minute-file.ts";
import { statsBetween } from "../../../../agent/stats/history/rates.ts";
import { type Figures, Usage } from "../../../../proto/gen/figures.ts";
import { MINUTE_MS, OTHER_SERVICES, totalUsage } from "../../../../proto/model/monitoring/stats.ts";
import { MeasuredNode, START_MS, containerSample, nodeSample } from "../../../support/agent/measured-node.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { MemorySink } from "../../../support/agent/memory-sink.ts";

const { signal } = new AbortController();
const at = (minute: number): number => START_MS + minute * MINUTE_MS;

async function fileFor(t: TestContext): Promise<MinuteFile> {
  const dir = await mkdtemp(join(tmpdir(), "tsswarm-figures-"));
  t.after(() => rm(dir, { recursive: true }));
  return new MinuteFile(dir);
}

function minuteOf(minute: number, services: number): Figures {
  const usage = (name: string, n: number): Usage =>
    Usage.create({
      name,
      tasks: 1,
      cpus: n,
      memoryBytes: n + 1,
      memoryLimitBytes: n + 2,
      received: n,
      sent: n,
      read: n,
      written: n,
      connections: n,
    });
  const list = Array.from({ length: services }, (_, index) =>
    usage(String(index).padStart(20, "s"), minute + index + 1),
  );
  return { atMs: at(minute), count: 1, node: usage("", minute), services: list, tasks: [] };
}

function read(file: MinuteFile, [from, to]: readonly [number, number]): Promise<Figures[]> {
  return Array.fromAsync(file.read({ sinceMs: at(from), untilMs: at(to) }, signal));
}

test("more than a week of data stays within 80 MiB, and every minute of the last week is read back unchanged", async (t) => {
  const file = await fileFor(t);
  const [hours, week] = [180, 7 * 1_440];
  const made = Array.from({ length: hours * 60 }, (_, minute) => minuteOf(minute, minute % 97 === 0 ? 115 : 2));
  for (let from = 0; from < made.length; from += 60)
    await Promise.all(made.slice(from, from + 60).map((each) => file.write(each)));
  assert.ok((await stat(file.path)).size <= 80 * 1024 ** 2);
  assert.deepEqual(await read(file, [made.length - week, made.length]), made.slice(-week));
  assert.deepEqual(await read(file, [5_000, 5_001]), [made[5_000]]);
  assert.deepEqual(await read(file, [0, made.length - RETENTION_MS / MINUTE_MS]), []);
});

test("with too many services the busiest keep their names, and the total is correct", async (t) => {
  const file = await fileFor(t);
  const minute = minuteOf(0, 1_000);
  await file.write(minute);
  const services = (await read(file, [0, 1]))[0]?.services ?? [];
  assert.deepEqual([services[0], services.at(-1)?.name], [minute.services.at(-1), OTHER_SERVICES]);
  assert.deepEqual(totalUsage(services), totalUsage(minute.services));
});

test("a torn write loses only its own minute", async (t) => {
  const file = await fileFor(t);
  await file.write(minuteOf(0, 3));
  const raw = await open(file.path, "r+");
  t.after(() => raw.close());
  await raw.write("torn", (await raw.stat()).size - 4);
  for (const minute of [1, 2]) await file.write(minuteOf(minute, 3));
  await raw.truncate((await raw.stat()).size - 10);
  assert.deepEqual(await read(file, [0, 3]), [minuteOf(1, 3)]);
});

test("counter resets and containers seen late cause no spike, and exited containers count", () => {
  const port = { port: 80, protocol: "tcp", serviceId: "s", serviceName: "steady", receivedBytes: 0, sentBytes: 0 };
  const before = {
    ...nodeSample(at(0), [
      containerSample("steady", 100),
      containerSample("restarted", 6),
      containerSample("ended", 9),
    ]),
    ports: [{ ...port, connections: 1_000 }],
  };
  const ended = [containerSample("ended", 24), { ...containerSample("job", 30), startedAtMs: at(0.1) }];
  const restarted = { ...containerSample("restarted", 15), startedAtMs: at(0.5) };
  const after = {
    ...nodeSample(at(1), [containerSample("steady", 130), restarted, containerSample("adopted", 9_000)]),
    ports: [{ ...port, connections: 120 }],
  };
  assert.deepEqual(
    statsBetween({ before, after }, ended).services.map(
      ({ connections, cpus, name }) => `${name} ${cpus} ${connections}`,
    ),
    ["steady 0.5 2", "restarted 0.25 0", "adopted 0 0", "ended 0.25 0", "job 0.5 0"],
  );
});

test("a clock change shifts the minutes but changes no rate", async (t) => {
  const clock = new ManualClock(START_MS);
  const node = new MeasuredNode(t, { id: "n1", clock, redis: new MemorySink() });
  for (const aheadMs of [0, 10 * MINUTE_MS, -5 * MINUTE_MS]) {
    await clock.advance(MINUTE_MS / 2);
    clock.now = () => clock.monotonicMs() + aheadMs;
    await clock.advance(MINUTE_MS / 2);
  }
  assert.deepEqual(
    node.written.map(({ atMs, services }) => [atMs, services[0]?.cpus]),
    [0, 11, -3].map((minute) => [at(minute), 1]),
  );
});

test("minutes that do not fit on a full disk are served from memory and written later", async (t) => {
  const clock = new ManualClock(START_MS);
  const node = new MeasuredNode(t, { id: "n1", clock, redis: new MemorySink() });
  node.isDiskFull = true;
  await clock.advance(130 * MINUTE_MS);
  const range = { sinceMs: at(0), untilMs: at(130), stepMs: MINUTE_MS };
  const frames = await Array.fromAsync(node.stats.serve({ range, withServices: false, services: [] }, signal));
  assert.equal(frames.filter(({ frame }) => frame?.$case === "figures").length, 120);
  node.isDiskFull = false;
  await clock.advance(MINUTE_MS);
  assert.deepEqual([node.written.length, node.written[0]?.atMs, node.warnings.length], [120, at(11), 1]);
});

test("recent stats need no time to pass", async (t) => {
  const clock = new ManualClock(START_MS);
  const node = new MeasuredNode(t, { id: "n1", clock, redis: new MemorySink() });
  await clock.advance(10_000);
  const [first] = await Array.fromAsync(node.stats.serve({ recent: true, withServices: true, services: [] }, signal));
  assert.equal(first?.frame?.$case === "figures" && first.frame.value.services[0]?.cpus, 1);
});
