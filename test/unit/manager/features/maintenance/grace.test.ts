// A new leader waits for the daemon of the restarting node, but not for other nodes, a dead host or a reboot.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { BatchWriter } from "../../../../../manager/mechanisms/dispatcher/batch-writer.ts";
import { NodeLiveness } from "../../../../../manager/mechanisms/dispatcher/liveness/node-liveness.ts";
import { setMaintenance, setState } from "../../../../../manager/features/maintenance/run.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { Maintenance, MaintenanceStep_State as Step, Maintenance_State } from "../../../../../proto/gen/maintenance.ts";
import { NodeStatus, NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { addCluster, addNode, memoryStore } from "../../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

for (const end of ["its host dies", "the upgrade stops", "a reboot takes over"])
  test(`only the restarting node may miss heartbeats, until ${end}`, async () => {
    const clock = new ManualClock();
    const store = memoryStore(clock);
    await addCluster(store);
    for (const id of ["w1", "w2"])
      await addNode(store, id, { status: NodeStatus.create({ state: NodeStatus_State.READY, addr: id }) });
    const steps = [
      { nodeId: "w1", state: Step.RESTARTING },
      { nodeId: "w2", state: Step.PREPARED },
    ];
    await store.update((tx) => setMaintenance(tx, Maintenance.create({ steps, upgrade: {} })));
    const down: string[] = [];
    let isDead = false;
    const stop = new AbortController();
    const running = new NodeLiveness({
      store,
      clock,
      random: seededRandom(1),
      logger: silentLogger,
      writer: { write: () => Promise.resolve() } as unknown as BatchWriter,
      isHere: () => false,
      onUnresponsive: (id) => down.push(id),
      onVerdict: () => undefined,
      hosts: { ownNodeId: "m1", probe: () => Promise.resolve(isDead ? "silent" : "answered") },
    }).run(stop.signal);
    await clock.advance(60_000);
    assert.deepEqual(down, ["w2"]);
    if (end === "its host dies") isDead = true;
    else if (end === "a reboot takes over")
      await store.update((tx) => setMaintenance(tx, Maintenance.create({ steps, reboot: {} })));
    else await store.update((tx) => setState(tx, Maintenance_State.STOPPED));
    await clock.advance(7_000);
    assert.deepEqual(down, ["w2", "w1"]);
    stop.abort();
    await running;
  });
