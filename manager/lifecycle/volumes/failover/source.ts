// Finds what a failover replaces, and checks that nothing can still write to it.

import { notFound, preconditionError } from "../../../../proto/base/errors.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import type { NormalizedTask, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import { TaskState, isTerminal } from "../../../../proto/model/task/state.ts";
import { lineageOf } from "../../../../proto/model/volume/epoch.ts";
import { isPrimary, isVolumeReplica } from "../../../../proto/model/volume/replica-health.ts";
import { mountSourceForSlot } from "../../../../proto/model/volume/storage.ts";
import { unlockAdvice } from "../../../../proto/model/autolock/locked.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { hostOf, isHome } from "../../../mechanisms/volumes/copies.ts";
import { whyBlocked } from "../../../mechanisms/volumes/epochs/blocked.ts";
import { nodesOf } from "../../../mechanisms/volumes/obstacle.ts";
import { moves } from "../../../mechanisms/volumes/remedies/options.ts";
import { adviceText, explainBlocked, explainLost } from "../../../mechanisms/volumes/remedies/remedies.ts";
import { promotable } from "../../../mechanisms/volumes/replicas/promotion.ts";
import { hasStarted } from "../../../mechanisms/volumes/uses.ts";
import { stopAdvice } from "../stop-advice.ts";

/** Returns the copy that the replicas were taken from, or one of them if that copy is not known. */
export function findSource(tx: ReadTx, name: string, nodeId: string | undefined): NormalizedVolumeCopy {
  const copies = tx.volumes.byName(name);
  if (copies.length === 0)
    throw notFound(`no node has a volume ${name}: "tsswarm volume ls --cluster" lists the volumes`);
  const lineages = Map.groupBy(copies, lineageOf).values();
  const sources = [...lineages]
    .flatMap((own) => own.find(isHome) ?? own.find(isPrimary) ?? own.find(isVolumeReplica) ?? [])
    .filter((source) => promotable(tx, source).length > 0);
  const onNode = sources.filter((source) => promotable(tx, source).some((replica) => replica.nodeId === nodeId));
  const current = sources.filter(isPrimary);
  const [source, ...others] = [onNode, current, sources].find((list) => list.length > 0) ?? [];
  if (source === undefined) {
    const advice = copies.filter(isHome).flatMap((home) => explainLost(tx, home) ?? explainBlocked(tx, home) ?? []);
    throw preconditionError([`volume ${name} has no complete replica`, ...advice.slice(0, 1)].join("; "));
  }
  if (others.length === 0) return source;
  throw preconditionError(
    `the volumes ${name} on ${nodesOf(tx, [source, ...others])} are unrelated: choose a replica with --node`,
  );
}

/**
 * Throws unless the sources may be replaced. Returns what only the operator can vouch for, or undefined if the writer's
 * exit is confirmed.
 */
export function unconfirmedExit(tx: ReadTx, sources: readonly NormalizedVolumeCopy[]): string | undefined {
  const [source] = sources;
  if (source === undefined) return undefined;
  const { name, nodeId } = source;
  const host = hostOf(tx, source);
  const state = tx.nodes.get(nodeId)?.status.state;
  if (isVolumeReplica(source) || (state === NodeStatus_State.READY && whyBlocked(tx, source) !== undefined))
    return `the node that last wrote to volume ${name} is unknown: make sure that it is off`;
  const tasks = tx.tasks.byNode(nodeId).filter((task) => mountsAny(task, sources));
  const writer = tasks.find(mayWrite);
  if (state === undefined || state === NodeStatus_State.DOWN) {
    // Without a task that has reported its exit, the writer may have been forgotten, or be a standalone container.
    if (writer === undefined && tasks.some(hasStarted)) return undefined;
    const what = writer === undefined ? "a container" : `task ${taskName(writer)}`;
    const unlock = tx.nodes.get(nodeId)?.status.locked === true ? `${unlockAdvice(host)} to lose nothing, or ` : "";
    return `${what} may still be writing to volume ${name} on ${host}: ${unlock}make sure that ${host} is off`;
  }
  if (state !== NodeStatus_State.READY)
    throw preconditionError(`node ${host} has not reported yet: try again when it is ready or down`);
  const isLost = sources.some(({ missing }) => missing);
  const move = `the home of volume ${name} on ${host} is available: to lose nothing, ${adviceText(moves(tx, source))}`;
  if (writer === undefined || (isLost && !hasStarted(writer)))
    return isLost ? undefined : `${move}. To give up its latest changes instead, make sure that nothing uses it`;
  const stop = stopAdvice(tx, writer);
  throw preconditionError(isLost ? `volume ${name} is still in use on ${host}: ${stop}` : `${move}, or ${stop}`);
}

function mountsAny(task: NormalizedTask, copies: readonly NormalizedVolumeCopy[]): boolean {
  return task.spec.container.mounts.some(
    (mount) => !mount.readOnly && copies.some(({ name }) => name === mountSourceForSlot(mount, task)),
  );
}

/** An orphaned task has never reported its exit. One with desired state READY has never been allowed to start. */
function mayWrite({ desiredState, status }: NormalizedTask): boolean {
  if (status.state === TaskState.ORPHANED) return true;
  return status.state >= TaskState.ASSIGNED && !isTerminal(status.state) && desiredState !== TaskState.READY;
}
