// Keeps the tasks of a protected move off the target until its own lease is armed. The source has all the data until a
// task starts, so the loss of the target either undoes the move or is an ordinary failover.

import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { awaitsActivation, canBeRetired } from "../../../../proto/model/volume/epoch.ts";
import type { NormalizedVolumeMove } from "../../../../proto/model/volume/objects.ts";
import { isAvailable } from "../../placement/filters.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { copyId } from "../copies.ts";
import { leaseOf } from "../failover/leases.ts";
import { type GatedTx, supportsGroups } from "../failover/support.ts";
import { type MoveRun, type Step, next, waitFor } from "./step.ts";
import { presumedUp } from "./target.ts";

/** From the commit. The service is down meanwhile, so the wait costs no more than a failover would. */
const HOLD_MS_MAX = 15_000;
/** A larger first transfer would not end in that time. */
const TRANSFER_BYTES_MAX = 512 * 2 ** 20;

/** Call it at the commit. A lease that is not short may take a minute to be armed. */
export function shouldHoldTasks(tx: GatedTx, { sourceNodeId, targetNodeId, volumes }: NormalizedVolumeMove): boolean {
  const isProtected = volumes.some((name) => leaseOf(tx, { name, nodeId: sourceNodeId })?.armed === true);
  return isProtected && supportsGroups(tx, [sourceNodeId, targetNodeId]);
}

/** The step of a move that holds its tasks, while its target is not down. */
export function awaitProtection(tx: ReadTx, move: NormalizedVolumeMove, run: MoveRun): Step {
  const homes = move.volumes.flatMap((name) => tx.volumes.get(copyId({ name, nodeId: move.targetNodeId })) ?? []);
  // No task could start anyway, and a target that has yet to find a new leader may have died with the old one.
  if (tx.nodes.get(move.targetNodeId)?.status.state !== NodeStatus_State.READY) return next(move);
  const exposed = homes.filter((home) => awaitsActivation(home) || (home.protection?.problem ?? "") !== "");
  const source = tx.nodes.get(move.sourceNodeId);
  const canReturn = source !== undefined && !isDown(source);
  const isWorthIt = canReturn && exposed.length > 0 && exposed.every((home) => expectsStandby(tx, move, home));
  const what = `${move.targetHostname} to get a standby`;
  const step = isWorthIt ? waitFor(move, { what, from: move.phaseAtMs, limitMs: HOLD_MS_MAX }, run) : undefined;
  return step?.kind === "next" ? step : next({ ...move, holdsTasks: undefined });
}

/** A home gets no replicate job before its activation, and the source gets none before it is retired. */
function expectsStandby(tx: ReadTx, { sourceNodeId }: NormalizedVolumeMove, home: NormalizedVolumeCopy): boolean {
  const isUsable = (nodeId: string): boolean => {
    const node = tx.nodes.get(nodeId);
    return node !== undefined && isAvailable(presumedUp(node));
  };
  const left = tx.volumes.get(copyId({ name: home.name, nodeId: sourceNodeId }));
  if (awaitsActivation(home) || (left !== undefined && canBeRetired(left) && isUsable(sourceNodeId))) return true;
  return tx.volumeJobs
    .byOwner(home.id)
    .some(
      ({ nodeId, status, work }) =>
        work?.$case === "replicate" && isUsable(nodeId) && status.totalBytes <= TRANSFER_BYTES_MAX,
    );
}
