// Selects the placement settings by which a pending task is scheduled.

import { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { isBoundPort } from "../../../proto/model/network/port.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { isMoveCause } from "../../../proto/model/service/move-plan.ts";
import { isUpdateHeld } from "../../../proto/model/service/update-plan.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { hasMoveFailed, isMoveActive } from "../../../proto/model/volume/move.ts";
import { mountedBy, mountsAny } from "../../../proto/model/volume/storage.ts";
import { restoresFor } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { arrivalsBefore } from "./arrivals.ts";
import { encryptedNetworkOf } from "./encryption.ts";
import { type PlacementRequest, isAvailable } from "./filters.ts";
import { followedBy } from "./followers.ts";
import { requiredLimits } from "./limits.ts";
import { isPausedByMove } from "./move-pause.ts";
import { addresslessStandbyOf, predecessorOf } from "./standby.ts";

/** An update that waited for a volume move replaces the move's pending task within this time after the failure. */
const RETURN_WINDOW_MS = 60_000;
/** After this many tasks that never ran, a port on one address may move to another node. */
const STAY_ATTEMPTS_MAX = 5;

/**
 * Uses the service's placement, which can change without a new task, unless an update or a volume move holds the task
 * at an earlier version.
 */
export function placementRequestOf(tx: ReadTx, task: NormalizedTask): PlacementRequest {
  const service = tx.services.get(task.serviceId);
  const isOwn =
    service === undefined ||
    (task.specVersion !== service.specVersion && (isUpdateHeld(service.updateStatus) || isPausedByMove(tx, service)));
  const reservedOn = addresslessStandbyOf(tx, task)?.nodeId;
  return {
    task,
    placement: isOwn ? task.spec.placement : service.spec.task.placement,
    returnsTo:
      reservedOn ??
      targetOf(tx, task) ??
      sourceOf(tx, task) ??
      homeAfterRestore(tx, task) ??
      homeAfterFailover(tx, task) ??
      followedNodeOf(tx, task),
    reservedOn,
    ...(reservedOn === undefined && task.ports.some(isBoundPort) && onLastNode(tx, task)),
    arrivals: arrivalsBefore(tx, task),
    isPlanned: isPlanned(tx, task),
    encryptedNetwork: encryptedNetworkOf(tx, task),
    limits: requiredLimits(tx, task),
  };
}

/** Keeps a port on the node where the slot last ran, because a proxy on that host may use it. */
function onLastNode(tx: ReadTx, task: NormalizedTask): Pick<PlacementRequest, "reservedOn" | "staysOn"> {
  const recent = tx.tasks.bySlot(task).filter(({ generation }) => generation >= task.generation - STAY_ATTEMPTS_MAX);
  const [last] = recent.filter(({ runningAtMs }) => runningAtMs > 0).sort((a, b) => b.generation - a.generation);
  const node = tx.nodes.get(last?.nodeId ?? "");
  if (node === undefined || !isAvailable(node)) return {};
  // A stopping task still holds the port, and this one waits for its exit anyway.
  const isStopping = recent.some(
    ({ desiredState, nodeId, status }) => nodeId === node.id && !wantsToRun(desiredState) && !isTerminal(status.state),
  );
  return isStopping && task.desiredState === TaskState.READY ? { reservedOn: node.id } : { staysOn: node.id };
}

/** Whether this is the first attempt of a drain or rebalance. A forced drain's replacements have no cause. */
function isPlanned(tx: ReadTx, task: NormalizedTask): boolean {
  if (isMoveCause(task.cause)) return task.quickFailures === 0;
  const previous = tx.tasks.bySlot(task).find(({ generation }) => generation === task.generation - 1);
  return tx.nodes.get(previous?.nodeId ?? "")?.spec.availability === NodeSpec_Availability.DRAIN;
}

/** Returns the target of the committed volume move that stopped the slot's task, which can no longer go back. */
function targetOf(tx: ReadTx, task: NormalizedTask): string | undefined {
  if (tx.volumeMoves.count() === 0 || task.replaces !== "") return undefined;
  return tx.volumeMoves
    .all()
    .filter((move) => move.committed && isMoveActive(move) && move.services.includes(task.serviceName))
    .find(({ volumes }) => mountsAny(task, volumes))?.targetNodeId;
}

/** Returns the source of the failed volume move that stopped the slot's task. */
function sourceOf(tx: ReadTx, task: NormalizedTask): string | undefined {
  if (tx.volumeMoves.count() === 0 || task.jobIteration > 0 || task.replaces !== "") return undefined;
  return tx.volumeMoves.all().find((move) => {
    const { committed, phaseAtMs, services, stoppedAtMs } = move;
    if (!hasMoveFailed(move) || committed || stoppedAtMs === 0 || !services.includes(task.serviceName)) return false;
    return mayReturn(tx, task, { fromMs: stoppedAtMs, untilMs: phaseAtMs });
  })?.sourceNodeId;
}

/** Returns the home of the volume whose restore stopped the slot's task. A slot that was added later has none. */
function homeAfterRestore(tx: ReadTx, task: NormalizedTask): string | undefined {
  if (tx.volumeRestores.count() === 0 || predecessorOf(tx, task) !== undefined) return undefined;
  const restore = restoresFor(tx, task)
    .filter(({ phaseAtMs, stop }) => stop && tx.tasks.bySlot(task).some(({ meta }) => meta.createdAtMs <= phaseAtMs))
    .find(({ meta, phaseAtMs }) => mayReturn(tx, task, { fromMs: meta.createdAtMs, untilMs: phaseAtMs }));
  return restore && tx.volumes.byName(restore.volume).find(({ homeOf }) => homeOf.includes(task.serviceName))?.nodeId;
}

/** Returns the drained standby that has just taken over a volume of the task. */
function homeAfterFailover(tx: ReadTx, task: NormalizedTask): string | undefined {
  const leftNodeId = tx.tasks.get(task.replaces)?.nodeId;
  return mountedBy(task)
    .flatMap((name) => tx.volumes.byName(name))
    .find(({ activation, homeOf, nodeId }) => {
      if (activation?.awaitsLease !== true || homeOf.length === 0 || nodeId === leftNodeId) return false;
      const atMs = activation.epoch * 1_000;
      const isDrained = tx.nodes.get(nodeId)?.spec.availability === NodeSpec_Availability.DRAIN;
      return isDrained && mayReturn(tx, task, { fromMs: atMs, untilMs: atMs });
    })?.nodeId;
}

/** A follower that has stopped starts again beside a task that stays on a drained or paused node. */
function followedNodeOf(tx: ReadTx, task: NormalizedTask): string | undefined {
  const placed = followedBy(tx, task)[0]?.placed ?? [];
  return placed.length === 1 && predecessorOf(tx, task) === undefined ? placed[0]?.nodeId : undefined;
}

/**
 * Whether the task may go back to the node on which an operation stopped its slot, even if that node is drained or
 * paused. Only the first successor that gets a node may.
 */
function mayReturn(
  tx: ReadTx,
  task: NormalizedTask,
  { fromMs, untilMs }: { readonly fromMs: number; readonly untilMs: number },
): boolean {
  const hasReturned = tx.tasks.bySlot(task).some(({ meta, nodeId }) => nodeId !== "" && meta.createdAtMs >= fromMs);
  return !hasReturned && task.meta.createdAtMs <= untilMs + RETURN_WINDOW_MS;
}
