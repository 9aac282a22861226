// Drains, pauses, relabels and rebalances the workers, and checks that this stops no task whose successor has no node.

import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { awaitedVolumeRestore } from "../../../manager/mechanisms/volumes/backups/restores.ts";
import { defined } from "../../../proto/base/assert.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { type NodeSpec, NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState, isServing, wantsToRun } from "../../../proto/model/task/state.ts";
import { mountsAny } from "../../../proto/model/volume/storage.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { SPARE_LABELS } from "../backups/initial-state.ts";
import { hasFailedFiles } from "../drain-checks.ts";
import { WORKERS } from "../initial-objects.ts";
import { pick } from "../updates/specs.ts";
import type { Command, Feature, Leader, World } from "./feature.ts";

const { ACTIVE, DRAIN, PAUSE } = NodeSpec_Availability;
const NORMAL = { availability: ACTIVE, drainForce: false, drainMovesVolumes: undefined, labels: SPARE_LABELS };
const CHANGES: readonly Partial<NodeSpec>[] = [
  { availability: DRAIN },
  { availability: DRAIN, drainMovesVolumes: true },
  { availability: DRAIN, drainMovesVolumes: true },
  { availability: DRAIN, drainForce: true },
  { availability: PAUSE },
  { labels: { fit: "no" } },
];

export function drains({ fail, fork, hosts, trace }: World): Feature {
  const random = fork();
  const changed = new Set<string>();
  const situations = { "tasks stopped by a drain or a rebalance": 0 };
  let serving: readonly NormalizedTask[] = [];
  const update = async ({ control, store }: Leader, id: string, change: Partial<NodeSpec>): Promise<void> => {
    const { meta, spec } = defined(store.view().nodes.get(id), id);
    trace(`${id} is given ${JSON.stringify(change)}`);
    await control.updateNode({ id, version: meta.version, spec: { ...spec, ...NORMAL, ...change } }, LOCAL);
  };
  const changeNode: Command = async (leader) => {
    const isRestored = changed.size > 0 && random.float() < 0.7;
    const id = pick(random, isRestored ? [...changed] : WORKERS);
    changed.add(id);
    await update(leader, id, isRestored ? {} : pick(random, CHANGES));
    if (isRestored) changed.delete(id);
    if (isRestored) await leader.control.rebalance({ refs: [], maxMoves: 0, dryRun: false }, LOCAL);
  };
  const isMoving = (cause: string) => (view: ReadTx) =>
    view.tasks.all().some((task) => task.cause === cause && wantsToRun(task.desiredState) && !isServing(task));
  return {
    commands: [changeNode],
    restored: () => void (serving = []),
    look: (view) => {
      // A forced drain vouches that the node's tasks have stopped.
      for (const { id, spec } of view.nodes.all()) if (spec.drainForce) hosts.exempt(id);
      for (const task of serving) {
        const successor = voluntarySuccessorOf(view, task);
        if (successor === undefined) continue;
        situations["tasks stopped by a drain or a rebalance"] += 1;
        if (successor.nodeId === "")
          fail(`a ${successor.cause} stops task ${task.id} of ${task.serviceName}, but its successor has no node`);
      }
      serving = view.tasks.all().filter(isServing);
    },
    repair: async (leader) => {
      for (const id of WORKERS) await update(leader, id, {});
    },
    situations: () => situations,
    phases: { "drain: replacing a task": isMoving("drain"), "rebalance: replacing a task": isMoving("rebalance") },
  };
}

/** If a drain without --force or a rebalance has told the running task to stop, returns the task that replaces it. */
function voluntarySuccessorOf(view: ReadTx, { id, nodeId }: NormalizedTask): NormalizedTask | undefined {
  const task = view.tasks.get(id);
  const node = view.nodes.get(nodeId);
  if (task?.desiredState !== TaskState.SHUTDOWN || task.status.state !== TaskState.RUNNING) return undefined;
  if (node === undefined || node.spec.drainForce || node.status.state === NodeStatus_State.DOWN) return undefined;
  // `volume restore --stop` stops the task whether or not a drain has given it a successor.
  if (awaitedVolumeRestore(view, task) !== undefined) return undefined;
  // So does a forced failover, when the task's node returns.
  const isReplaced = view.volumes.byNode(nodeId).some(({ name, retirement }) => retirement && mountsAny(task, [name]));
  if (isReplaced || hasFailedFiles(view, task)) return undefined;
  // An update or a rollback stops one of a slot's two running tasks, and the successor is for the other.
  const tasks = view.tasks.bySlot(task);
  return tasks
    .filter(({ replaces }) => !tasks.some((other) => other.id === replaces && isServing(other)))
    .find(({ cause, desiredState }) => wantsToRun(desiredState) && ["drain", "rebalance"].includes(cause));
}
