// Moves the volume homes of a restored backup to where the data was last written, in cases that the home pass misses:
// the newer task has stopped, as after a power failure, or its service was recreated with a different ID.

import type { NormalizedService, NormalizedTask } from "../../../../proto/model/objects.ts";
import { restoreHoldOf, keptTasks, mayMoveHome } from "../../../../proto/model/restore.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../../proto/model/task/state.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { copyOn, putCopies, withHome } from "../../volumes/copies.ts";
import { isReplacedSince } from "../../volumes/epochs/blocked.ts";
import { hasStarted, usesOf } from "../../volumes/uses.ts";

/**
 * Call this once all nodes have reported. Each task counts once, so a later `volume use` is not overridden. Returns
 * false if the transaction is full.
 */
export function followKeptTasks(tx: WriteTx, limit: number): boolean {
  const kept = keptTasks(tx);
  for (const task of kept) {
    const isRecreated = task.volumes?.movesHome === true && tx.services.get(task.serviceId) === undefined;
    if (!isRecreated && !mayMoveHome(task)) continue;
    const node = tx.nodes.get(task.nodeId);
    const service = liveServiceNamed(tx, task.serviceName);
    const names = service === undefined ? [] : lastWrittenBy(tx, task, { service, kept });
    const copies = (node === undefined ? [] : names.map((name) => copyOn(tx, node, name)))
      .filter((copy) => !copy.shared && !isReplacedSince(tx, copy, task))
      .flatMap((copy) => withHome(tx, { ...copy, hasData: true }, [task.serviceName]));
    const desiredState = wantsToRun(task.desiredState) ? task.desiredState : TaskState.REMOVE;
    const counted = { ...task, desiredState, volumes: task.volumes && { ...task.volumes, movesHome: false } };
    if (!tx.fits(limit, [counted, ...copies])) return false;
    putCopies(tx, copies);
    tx.tasks.update(counted);
  }
  return true;
}

/** The task's volumes that no other task of the service has taken over. */
function lastWrittenBy(
  tx: ReadTx,
  task: NormalizedTask,
  { kept, service }: { readonly service: NormalizedService; readonly kept: readonly NormalizedTask[] },
): readonly string[] {
  const written = (each: NormalizedTask): readonly string[] =>
    hasStarted(each) ? usesOf(service, each).flatMap(({ isOwner, name }) => (isOwner ? [name] : [])) : [];
  if (written(task).length === 0) return [];
  const others = [...tx.tasks.byService(service.id), ...kept.filter((each) => each.serviceName === task.serviceName)];
  const taken = new Set(others.filter((other) => outranks(tx, other, task)).flatMap(written));
  return written(task).filter((name) => !taken.has(name));
}

/** A task known to be running outranks one that is not. Otherwise the newer task does. */
function outranks(tx: ReadTx, a: NormalizedTask, b: NormalizedTask): boolean {
  const runs = ({ desiredState, nodeId, status }: NormalizedTask): boolean =>
    wantsToRun(desiredState) &&
    !isTerminal(status.state) &&
    restoreHoldOf(tx)?.unreportedNodeIds.includes(nodeId) !== true;
  const createdAt = ({ kept, meta }: NormalizedTask): number => kept?.createdAtMs ?? meta.createdAtMs;
  return runs(a) === runs(b) ? createdAt(a) > createdAt(b) : runs(a);
}
