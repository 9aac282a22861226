// Definitions for a held restore, shared by managers and the CLI. After a restore, tasks that are missing from the
// backup are stored as "kept" tasks and run until the operator applies the backup (decision 0046).

import type { RestoreHold } from "../gen/objects.ts";
import { isDown } from "./node.ts";
import type { NormalizedCluster, NormalizedNode, NormalizedTask } from "./objects.ts";
import { storageKindOf } from "./volume/storage.ts";
import { TaskState, isTerminal } from "./task/state.ts";

export const APPLY_COMMAND = "'tsswarm system restore --apply'";
export const STATUS_COMMAND = "'tsswarm system restore --status'";

interface View {
  readonly clusters: { all(): readonly NormalizedCluster[] };
  readonly nodes: { get(id: string): NormalizedNode | undefined };
  readonly tasks: { all(): readonly NormalizedTask[] };
}

export function restoreHoldOf(view: Pick<View, "clusters">): RestoreHold | undefined {
  return view.clusters.all()[0]?.restore;
}

/** Scans all tasks, but only during a hold. */
export function keptTasks(view: View): readonly NormalizedTask[] {
  return restoreHoldOf(view) === undefined ? [] : view.tasks.all().filter(({ kept }) => kept !== undefined);
}

/** A kept task of which its node reported only the status, so that its service is unknown. */
export function isUnidentified({ kept, serviceId }: NormalizedTask): boolean {
  return kept !== undefined && serviceId === "";
}

/**
 * Whether the task writes to a named local volume. If so, its node shows where the data is, even after the task has
 * stopped.
 */
export function writesLocalVolume({ spec }: NormalizedTask): boolean {
  return spec.container.mounts.some((mount) => !mount.readOnly && storageKindOf(mount) === "local");
}

/** A kept task that was reported as stopped or stopping, until its volumes have been compared with their homes. */
export function mayMoveHome({ desiredState, kept }: NormalizedTask): boolean {
  return kept !== undefined && desiredState === TaskState.SHUTDOWN;
}

/** The lost manager cannot have replaced a task that was still running at the restore. */
export function ranSinceRestore(hold: RestoreHold, { endedAtMs, nodeId, status }: NormalizedTask): boolean {
  if (hold.unreportedNodeIds.includes(nodeId) || status.state === TaskState.ORPHANED) return false;
  return !isTerminal(status.state) || endedAtMs >= hold.restoredAtMs;
}

/** The nodes that have not reported their tasks. Those that are `awaited` have not been declared down yet. */
export function unreportedNodes(view: View): {
  readonly awaited: readonly NormalizedNode[];
  readonly down: readonly NormalizedNode[];
} {
  const nodes = (restoreHoldOf(view)?.unreportedNodeIds ?? []).flatMap((id) => view.nodes.get(id) ?? []);
  return { awaited: nodes.filter((node) => !isDown(node)), down: nodes.filter(isDown) };
}
