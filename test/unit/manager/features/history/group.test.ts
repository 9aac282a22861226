// Tests the history of complete managers that join, fall behind, crash and continue alone.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { Manager } from "../../../../../manager/index.ts";
import { HistorySegmentsService } from "../../../../../proto/gen/history-segments.ts";
import { NodeSpec_Availability, ServiceSpec } from "../../../../../proto/gen/specs.ts";
import { newKeyAndRequest } from "../../../../../agent/identity/csr.ts";
import { webSpec } from "../../../../support/manager/cluster-state.ts";
import { LOCAL, ManagerGroup, never } from "../../../../support/manager/manager-group.ts";
import { RecordedStore, indexesIn } from "../../../../support/manager/recorded-store.ts";

async function createServices(group: ManagerGroup, count: number): Promise<void> {
  const create = (_: unknown, number: number): Promise<unknown> => {
    const mode = { $case: "replicated", value: { replicas: 0 } } as const;
    const spec = ServiceSpec.create({ task: webSpec().task, name: `s${group.clock.now()}-${number}`, mode });
    return group.leader().control.createService({ spec }, LOCAL);
  };
  await group.settle(Promise.all(Array.from({ length: count }, create)));
}

test("a new manager fetches earlier history once another serves it, and keeps it when it continues alone", async () => {
  const group = await ManagerGroup.of(1, { seed: 1 });
  await createServices(group, 3);
  const first = group.machine("m1");
  const { history } = group.leader();
  // Behave like a release without history.
  const served = new Map(first.served);
  first.served.delete(HistorySegmentsService);
  const second = await group.addManager();
  const isEqual = (): boolean => second.manager?.history.reach().fromMs === history.reach().fromMs;
  assert.ok(!isEqual());
  first.served = served;
  await group.until("the history is fetched", isEqual);
  const all = await indexesIn(history);
  for (const role of ["worker", "manager"] as const) {
    const stranger = group.asNode({ nodeId: "demoted", addr: "" }, role);
    const fetch = async (): Promise<unknown> =>
      await Array.fromAsync(group.handlers(first, HistorySegmentsService).fetch({ after: 0, upTo: 9 }, stranger));
    await assert.rejects(fetch, { code: "PermissionDenied" });
  }
  await group.close();
  const alone = await group.settle(Manager.forceNewCluster(group.options(second), never));
  // Forcing a new cluster adds an entry for each node, which drops its recorded keys.
  assert.deepEqual((await indexesIn(alone.history)).slice(0, -2), all);
  await alone.close();
});

test("entries missing from the files after a crash are recovered from the log, even from before its snapshot", async () => {
  const group = await ManagerGroup.of(1, { seed: 2 });
  const machine = group.machine("m1");
  await group.clock.advance(2_000);
  const files = machine.disk.paths
    .filter((path) => path.includes("/history/"))
    .map((path) => ({ path, bytes: machine.disk.peek(path) }));
  for (const count of [70, 70, 70, 5]) await createServices(group, count);
  const all = await indexesIn(group.leader().history);
  group.kill(machine);
  for (const { bytes, path } of files) machine.disk.poke(path, bytes);
  const { history } = await group.restart(machine);
  await group.until("it leads", () => group.leading !== undefined);
  assert.deepEqual((await indexesIn(history)).slice(0, all.length), all);
  await group.close();
});

test("a reader on a manager that is sent a snapshot gets the entries in between, and nothing beyond the log is kept", async () => {
  const log = new RecordedStore();
  const other = await log.open({ store: log.store });
  const own = await log.open();
  const stop = new AbortController();
  const running = own.historyStore.run(() => [(range) => other.historyStore.serve(range)], stop.signal);
  await log.change(2);
  log.replay(own);
  const reading = indexesIn(own.history, { from: "now", until: log.clock.now() + 125 * 60_000 });
  await log.change(6);
  log.snapshot(own);
  await log.change(1, { minutes: 0 });
  await log.clock.advance(1);
  assert.equal((await own.history.stateAt(Infinity, never)).version, 8);
  log.replay(own);
  await log.clock.advance(5 * 60_000);
  assert.deepEqual(await reading, [3, 4, 5, 6, 7, 8, 9]);
  stop.abort();
  await running;
});

test("entries without changes before a snapshot leave no gap", async () => {
  const log = new RecordedStore();
  const other = await log.open({ store: log.store });
  await log.change(2);
  log.store.reached(3);
  const own = await log.open();
  own.store.restore(Buffer.concat([...log.store.save()]), 3);
  const stop = new AbortController();
  const running = own.historyStore.run(() => [(range) => other.historyStore.serve(range)], stop.signal);
  await log.clock.advance(1);
  stop.abort();
  await running;
  await log.assertWhole(own);
});

test("history begins at a restore, even if files of the previous cluster remain", async () => {
  const group = await ManagerGroup.of(1, { seed: 3 });
  const machine = group.machine("m1");
  await createServices(group, 1);
  const backup = Readable.from(await Array.fromAsync(group.leader().backup(never, "sesame")));
  await group.close();
  for (const path of machine.disk.paths) if (!path.includes("/history/")) await machine.disk.remove(path);
  await group.clock.advance(60_000);
  const restoredMs = group.clock.now();
  const { csrPem } = await newKeyAndRequest();
  const request = {
    backup,
    passphrase: "sesame",
    csrPem,
    nodeId: "fresh".padEnd(25, "0"),
    availability: NodeSpec_Availability.ACTIVE,
  };
  const { manager } = await Manager.restore(group.options(machine), request, never);
  assert.equal(manager.history.reach().fromMs, restoredMs);
  assert.equal((await manager.history.stateAt(restoredMs, never)).services.count(), 1);
  await manager.close();
});
