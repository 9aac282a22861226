// Tests when a node reports disk pressure, and how users see it.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { DiskPressure, stateDiskCheck } from "../../../../deploy/daemon/host/disk-pressure.ts";
import { ListNodesResponse } from "../../../../proto/gen/control.ts";
import { InfoResponse } from "../../../../proto/gen/local.ts";
import { Node } from "../../../../proto/gen/objects.ts";
import { addCluster, addNode, memoryStore } from "../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { runCommand } from "../../../support/cli/run-command.ts";

test("a disk is nearly full from 90 % on, until it is under 85 again", async () => {
  let usedPercent = 0;
  const fullness = new DiskPressure(() =>
    Promise.resolve({ blocks: 105, bfree: 105 - usedPercent, bavail: 100 - usedPercent, files: 0, ffree: 0 }),
  );
  const seen: boolean[] = [];
  for (usedPercent of [50, 89, 90, 86, 84, 89]) seen.push(await fullness.check());
  assert.deepEqual(seen, [false, false, true, true, false, false]);
});

test("a disk with free space and few free inodes is nearly full", async () => {
  const look = (ffree: number): Promise<boolean> =>
    new DiskPressure(() => Promise.resolve({ blocks: 100, bfree: 90, bavail: 90, files: 1_000, ffree })).check();
  assert.deepEqual([await look(101), await look(100)], [false, true]);
});

test("a separate disk for volumes counts too", async () => {
  const check = (full: string): Promise<boolean> =>
    stateDiskCheck("/state", (dir) =>
      Promise.resolve({ blocks: 100, bfree: 50, bavail: dir === full ? 0 : 50, files: 0, ffree: 0 }),
    )();
  assert.deepEqual(await Promise.all(["/state/images", "/state/volumes", "/"].map(check)), [true, true, false]);
});

test("managers store disk pressure in a cluster that uses no other feature of its level", async () => {
  const store = memoryStore(new ManualClock());
  await addCluster(store);
  await addNode(store, "n1");
  await store.update((tx) => {
    for (const node of tx.nodes.all())
      tx.nodes.update({ ...node, description: { ...node.description, diskNearlyFull: true } });
  });
  assert.equal(store.view().nodes.get("n1")?.description.diskNearlyFull, true);
});

test("node ls names the nodes with disk pressure", async () => {
  const nodes = ["a", "b", "c", "d", "e", "f", "g"].map((hostname) =>
    Node.create({ id: hostname, description: { hostname, diskNearlyFull: hostname !== "a" } }),
  );
  const list = (some: readonly Node[]): ReturnType<typeof runCommand> =>
    runCommand(["node", "ls"], {
      local: { info: () => Promise.resolve(InfoResponse.create()) },
      control: { listNodes: () => Readable.from([{ ...ListNodesResponse.create(), nodes: some }]) },
    });
  assert.equal((await list(nodes.slice(0, 1))).err, "");
  assert.match(
    (await list(nodes)).err,
    /^WARNING: disk nearly full on b, c, d, e, f and 1 more: run "tsswarm system df"/,
  );
});
