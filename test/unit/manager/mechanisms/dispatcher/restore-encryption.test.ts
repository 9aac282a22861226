// Tests that a node's report of encryption converts a restored direct network, however many tasks it has.

import assert from "node:assert/strict";
import { test } from "node:test";
import { keepEncryption } from "../../../../../manager/mechanisms/dispatcher/restore/encryption.ts";
import type { Write } from "../../../../../manager/mechanisms/dispatcher/batch-writer.ts";
import type { Store } from "../../../../../manager/persistence/store/store.ts";
import type { ReadTx } from "../../../../../manager/persistence/store/tx.ts";
import { Network, NetworkAttachment } from "../../../../../proto/gen/objects.ts";
import { DATAPATH_OPTION, OVERLAY_DRIVER, isDirect } from "../../../../../proto/model/network/driver.ts";
import { normalizeNetwork } from "../../../../../proto/model/objects.ts";
import { wantsToRun } from "../../../../../proto/model/task/state.ts";
import { TunnelCluster } from "../../../../support/clusters/tunnel-cluster.ts";
import { withWireGuard } from "../../../../support/fixtures/tunnel-nodes.ts";
import { addCluster, addNode, addTask, memoryStore } from "../../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

const ENCRYPTED = { dataPath: true, networks: [], tunnelPort: 0 };
const ON_NETWORK = { networks: [NetworkAttachment.create({ networkId: "fast" })] };

async function addDirectNetwork(store: Store, tasks: number) {
  const spec = { name: "fast", driver: OVERLAY_DRIVER, options: { [DATAPATH_OPTION]: "direct" } };
  await store.update((tx) => tx.networks.create(normalizeNetwork(Network.fromPartial({ id: "fast", spec }))));
  for (let slot = 1; slot <= tasks; slot += 1) await addTask(store, `t${slot}`, { ...ON_NETWORK, slot });
  await addTask(store, "elsewhere");
}

function outcome({ clusters, networks, tasks }: ReadTx) {
  return {
    isEncrypted: clusters.all()[0]?.spec.encryptDataPath,
    isDirect: networks.all().some(({ spec }) => isDirect(spec)),
    running: tasks.all().flatMap(({ desiredState, id }) => (wantsToRun(desiredState) ? id : [])),
  };
}

const CONVERTED = { isEncrypted: true, isDirect: false, running: ["elsewhere"] };

test("a node registers although the direct tasks do not fit in one transaction", async (t) => {
  const cluster = await TunnelCluster.open(t);
  await cluster.update({ encryptDataPath: false });
  await addDirectNetwork(cluster.store, 450);
  await addNode(cluster.store, "a", { mayRejoin: true });
  await cluster.register(withWireGuard("a"), ENCRYPTED);
  assert.deepEqual(outcome(cluster.store.view()), CONVERTED);
});

test("a task that is created between two of the transactions is replaced too", async () => {
  const store = memoryStore(new ManualClock());
  await addCluster(store);
  await addDirectNetwork(store, 2);
  const write = async (writes: readonly Write[]) => {
    for (const each of writes) {
      await store.update(each);
      if (store.view().tasks.get("late") === undefined) await addTask(store, "late", ON_NETWORK);
    }
  };
  await keepEncryption({ view: () => store.view(), write }, ENCRYPTED);
  assert.deepEqual(outcome(store.view()), CONVERTED);
});
