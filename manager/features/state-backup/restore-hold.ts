// Prepares a backup's state for a restore hold, before it becomes the new cluster's log. The backup's nodes and tasks
// may be out of date, so nothing may start or remove a task until the nodes have reported.

import type { Random } from "../../../proto/base/random.ts";
import { NodeStatus_State, RestoreHold, TaskStatus } from "../../../proto/gen/objects.ts";
import { newId } from "../../../proto/model/ids.ts";
import { sharesRouter } from "../../../proto/model/network/nat.ts";
import { isDown } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { keptTasks } from "../../../proto/model/restore.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { hasLeftCluster } from "../../../proto/model/monitoring/conditions.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { copyId, isHome, putCopies } from "../../mechanisms/volumes/copies.ts";
import { originFrom } from "../../mechanisms/volumes/origin.ts";

/** Drops the kept tasks of a backup that was taken during a hold. Those that still exist are reported again. */
export async function dropEarlierHold(draft: Store): Promise<void> {
  for (const { id } of keptTasks(draft.view())) await draft.update((tx) => tx.tasks.remove(id));
  await draft.update((tx) => setHold(tx, undefined));
}

/**
 * A host that restores a backup in which it was a node gets a new node id, but may still have its volumes, so it
 * inherits that node's copies. If the volumes are gone, it rejects the tasks that need them, like any home.
 */
export async function inheritHomes(
  draft: Store,
  self: { readonly nodeId: string; readonly advertiseAddr: string; readonly hostname: string },
): Promise<void> {
  const { hostname, nodeId } = self;
  const { nodes, volumes } = draft.view();
  const former = nodes
    .all()
    .filter(
      (node) => node.id !== nodeId && node.description.hostname === hostname && hadAddress(node, self.advertiseAddr),
    );
  // Homes come last, so that they prevail if the host was several nodes.
  const copies = former.flatMap(({ id }) => volumes.byNode(id)).sort((a, b) => Number(isHome(a)) - Number(isHome(b)));
  for (const copy of copies)
    await draft.update((tx) => {
      tx.volumes.remove(copy.id);
      putCopies(tx, [{ ...copy, ...originFrom(copy), id: copyId({ name: copy.name, nodeId }), nodeId }]);
    });
}

export async function beginHold(
  draft: Store,
  self: { readonly nodeId: string; readonly advertiseAddr: string; readonly random: Random },
): Promise<void> {
  const nodes = draft
    .view()
    .nodes.all()
    .filter(({ status }) => !hasLeftCluster(status));
  await awaitDownNodes(draft);
  await renewUnstarted(draft, self.random);
  const replaced = replacedNodes(nodes, self);
  await draft.update((tx) =>
    setHold(tx, {
      ...RestoreHold.create(),
      restoredAtMs: tx.atMs,
      nodeId: self.nodeId,
      unreportedNodeIds: nodes.map(({ id }) => id),
      replacedNodeIds: replaced.map(({ id }) => id),
    }),
  );
}

/** A node that was down may have come back, so it gets the same time to connect as the others. */
export async function awaitDownNodes(draft: Store): Promise<void> {
  for (const node of draft
    .view()
    .nodes.all()
    .filter((each) => isDown(each) && !hasLeftCluster(each.status))) {
    const status = { ...node.status, state: NodeStatus_State.UNKNOWN, message: "", downAtMs: undefined };
    await draft.update((tx) => tx.nodes.update({ ...node, status }));
  }
}

/** The nodes whose address the restoring host has taken. */
export function replacedNodes(
  nodes: readonly NormalizedNode[],
  self: { readonly nodeId: string; readonly advertiseAddr: string },
): readonly NormalizedNode[] {
  return nodes.filter(
    (node) => node.id !== self.nodeId && hadAddress(node, self.advertiseAddr) && !sharesRouter(node, nodes),
  );
}

/**
 * A task that was unassigned or not yet allowed to start in the backup may since have run or been replaced. Its slot
 * gets a copy with a new id, which waits like any new task.
 */
async function renewUnstarted(draft: Store, random: Random): Promise<void> {
  const unstarted = draft
    .view()
    .tasks.all()
    .filter(
      ({ desiredState, status }) =>
        status.state < TaskState.ASSIGNED || (desiredState === TaskState.READY && !isTerminal(status.state)),
    );
  for (const task of unstarted)
    await draft.update((tx) => {
      tx.tasks.remove(task.id);
      if (!wantsToRun(task.desiredState)) return;
      const status = TaskStatus.create({ state: TaskState.NEW, atMs: tx.atMs, message: "created" });
      const unplaced = { nodeId: task.slot === 0 ? task.nodeId : "", generic: [], volumes: undefined };
      tx.tasks.create({ ...task, ...unplaced, id: newId(random), status, networks: [], ports: [] });
    });
}

function hadAddress({ status }: NormalizedNode, advertiseAddr: string): boolean {
  return status.addr === advertiseAddr.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
}

function setHold(tx: WriteTx, restore: RestoreHold | undefined): void {
  for (const cluster of tx.clusters.all()) if (cluster.restore !== restore) tx.clusters.update({ ...cluster, restore });
}
