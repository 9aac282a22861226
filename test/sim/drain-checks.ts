// Checks that a drain without `--force`, or a rebalance, stops a started task only for a successor that has a node.

import type { ReadTx } from "../../manager/persistence/store/tx.ts";
import { awaitedVolumeRestore } from "../../manager/mechanisms/volumes/backups/restores.ts";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import { NodeSpec_Availability } from "../../proto/gen/specs.ts";
import { VolumeDisk_State } from "../../proto/gen/volumes.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { restoreHoldOf } from "../../proto/model/restore.ts";
import { meetsPlacement } from "../../proto/model/service/placement.ts";
import { DeploymentState } from "../../proto/model/service/stack.ts";
import { TaskState, isTerminal, wantsToRun } from "../../proto/model/task/state.ts";
import { isPausing } from "../../proto/model/volume/move.ts";
import { mountsAny } from "../../proto/model/volume/storage.ts";

export class DrainChecks {
  #version = 0;
  /** IDs of the tasks that had to keep running after the previous commit. */
  #guarded: readonly string[] = [];

  /** Call it after every commit. Returns the violation, if any. */
  look(view: ReadTx): string | undefined {
    if (view.version <= this.#version) return undefined;
    this.#version = view.version;
    const stranded = this.#guarded.flatMap((id) => view.tasks.get(id) ?? []).find((task) => isStranded(view, task));
    this.#guarded = view.tasks
      .all()
      .filter((task) => task.desiredState === TaskState.RUNNING && isGuarded(view, task))
      .map(({ id }) => id);
    return (
      stranded &&
      `task ${stranded.serviceName}.${stranded.slot} (${stranded.id}) is stopped on ${stranded.nodeId}, although its successor has no node`
    );
  }
}

function isGuarded(view: ReadTx, { jobIteration, nodeId, slot, spec, status }: NormalizedTask): boolean {
  if (slot === 0 || jobIteration > 0 || status.state < TaskState.STARTING || isTerminal(status.state)) return false;
  const node = view.nodes.get(nodeId);
  if (node === undefined || node.status.state === NodeStatus_State.DOWN) return false;
  return !node.spec.drainForce && meetsPlacement(node, spec.placement);
}

function isStranded(view: ReadTx, task: NormalizedTask): boolean {
  if (task.desiredState !== TaskState.SHUTDOWN || !isGuarded(view, task)) return false;
  const others = view.tasks.bySlot(task).filter(({ desiredState }) => wantsToRun(desiredState));
  // Scaling down leaves no successor, and an update replaces a task that is not running without waiting.
  if (others.length === 0 || others.some(({ nodeId }) => nodeId !== "")) return false;
  if (task.status.state !== TaskState.RUNNING && others.some(({ cause }) => cause === "update")) return false;
  if (isStoppedForVolume(view, task) || hasFailedFiles(view, task)) return false;
  // It runs only according to a backup: its node has yet to report, and another has reported its successor.
  const isOvertaken = view.tasks
    .bySlot(task)
    .some(({ generation, nodeId }) => generation > task.generation && nodeId !== "");
  if (isOvertaken && restoreHoldOf(view)?.unreportedNodeIds.includes(task.nodeId) === true) return false;
  const isDrained = view.nodes.get(task.nodeId)?.spec.availability === NodeSpec_Availability.DRAIN;
  return isDrained || others.some(({ cause }) => cause === "rebalance");
}

/** A rollback cannot restore a directory's files while a task runs on those that its deployment has sent. */
export function hasFailedFiles(view: ReadTx, { spec }: NormalizedTask): boolean {
  return view.deployments
    .all()
    .filter(({ state }) => state === DeploymentState.ROLLING_BACK)
    .flatMap(({ id }) => view.deploymentSteps.byDeployment(id).flatMap(({ sentFiles }) => sentFiles))
    .some(({ change, volume }) =>
      spec.container.mounts.some(({ filesChange, source }) => source === volume && filesChange?.atMs === change?.atMs),
    );
}

/** The successor gets its node when the volume is ready. */
function isStoppedForVolume(view: ReadTx, task: NormalizedTask): boolean {
  const isMoved = view.volumeMoves.all().some((move) => isPausing(move) && move.services.includes(task.serviceName));
  const isReplaced = view.volumes
    .byNode(task.nodeId)
    .some(({ disk, name }) => disk?.state === VolumeDisk_State.RETIRED && mountsAny(task, [name]));
  return isMoved || isReplaced || awaitedVolumeRestore(view, task) !== undefined;
}
