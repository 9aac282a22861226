// Initial objects of the simulated cluster: its worker nodes, and filler objects that only take up space.

import type { Store } from "../../manager/persistence/store/store.ts";
import { Node, NodeStatus, NodeStatus_State } from "../../proto/gen/objects.ts";
import { NodeSpec } from "../../proto/gen/specs.ts";
import { normalizeNode } from "../../proto/model/objects.ts";
import { describe } from "./agent.ts";

export const WORKERS: readonly string[] = ["worker-1", "worker-2", "worker-3"];

/** Creates the workers. Throws the store's errors. */
export async function createWorkers(store: Store): Promise<void> {
  await store.update((tx) => {
    for (const id of WORKERS) {
      if (tx.nodes.get(id) !== undefined) continue;
      const description = describe(id);
      const status = NodeStatus.create({ state: NodeStatus_State.READY });
      tx.nodes.create(normalizeNode(Node.create({ id, spec: NodeSpec.create(), description, status })));
    }
  });
}

/** Creates a large filler object. Throws the store's errors. */
export async function createBallast(store: Store, place: number): Promise<void> {
  const spec = { ...NodeSpec.create(), labels: { ballast: "b".repeat(40_000) } };
  await store.update((tx) => tx.nodes.create(normalizeNode(Node.create({ id: `ballast-${place}`, spec }))));
}
