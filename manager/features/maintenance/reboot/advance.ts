// Advances a rolling reboot by one step. Before a node reboots, its volumes are switched: moved to their replicas.
// Invariant: at most one node is between its first switch and its recovery.

import { defined } from "../../../../proto/base/assert.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import {
  HostOrder_Action,
  HostReport_Progress as Progress,
  type MaintenanceStep,
  MaintenanceStep_State as Step,
  Maintenance_State as State,
  type Reboot,
} from "../../../../proto/gen/maintenance.ts";
import { newId } from "../../../../proto/model/ids.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { hasMoveFailed, isMoveActive, volumesText } from "../../../../proto/model/volume/move.ts";
import type { NormalizedVolumeMove } from "../../../../proto/model/volume/objects.ts";
import { isReadyToVote } from "../../../persistence/replication/membership-view.ts";
import { startMove } from "../../../lifecycle/volumes/move.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { copyOn, isHome } from "../../../mechanisms/volumes/copies.ts";
import { awaitsProtection } from "../../../mechanisms/volumes/moves/protected-source.ts";
import { beginRestart, judge, restartBlocker } from "../restart.ts";
import { type Run, current, isStalled, progressOf, setMaintenance, setOrder, setState, setStep } from "../run.ts";
import { isAway, servicesToRecover, whyBusy, whyNotRecovered, whyUnable } from "./conditions.ts";
import { type Prediction, effectsOf } from "./effects.ts";
import { type RebootDeps, openWindow } from "./start.ts";
import { type Switch, replicaNodeIds, switchesOn } from "../../../mechanisms/volumes/moves/switches.ts";
import type { Operations } from "../../../operations/blockers.ts";

const RETURN_MINUTES = 15;
/** A node is skipped after waiting this long for other work, for its switches, or for downtime to become avoidable. */
const BUSY_MS = 15 * 60_000;
const SWITCH_MS = 60 * 60_000;
const DOWNTIME_MS = 60_000;
/** How long a switch waits for its volumes to be protected again, as after the reboot of their standby. */
const PROTECTION_MS = 5 * 60_000;

/** A step's next state. */
type Next = readonly [state: Step, message?: string | undefined];

export interface RebootRun extends Run, Pick<RebootDeps, "leaderId" | "random"> {
  readonly operations: Operations;
  /** Returns undefined until there is a prediction for the current state. */
  readonly predictionOf: (node: NormalizedNode) => Prediction | undefined;
}

export function advanceReboot(run: RebootRun): void {
  const { tx } = run;
  const { error, steps } = current(tx);
  const pending = steps.filter(({ state }) => state === Step.PENDING);
  // The leader reboots last. An election may have changed the leader since the plan, so the stored order is not enough.
  const step =
    steps.find(({ state }) => state > Step.PENDING && state < Step.DONE) ??
    pending.find(({ nodeId }) => nodeId !== run.leaderId) ??
    pending[0];
  if (step === undefined) setState(tx, State.COMPLETED, "");
  else if (error === "" || step.state >= Step.RESTARTING) advanceStep(run, step);
  else {
    setStep(tx, step, Step.PENDING);
    setState(tx, State.STOPPED);
  }
}

function advanceStep(run: RebootRun, step: MaintenanceStep): void {
  const { tx } = run;
  const node = tx.nodes.get(step.nodeId);
  const isOrdered = step.state >= Step.RESTARTING;
  const removed: Next = [isOrdered ? Step.FAILED : Step.SKIPPED, "it was removed"];
  const [state, message = ""] = node === undefined ? removed : (isOrdered ? verify : prepare)(run, step, node);
  setStep(tx, step, state, message);
  // Also after a failure, so that a node that was only cut off does not reboot later.
  if (isOrdered && state >= Step.DONE) setOrder(tx, step.nodeId, undefined);
  if (state === Step.DONE) setAwaited(tx, "");
  if (state === Step.FAILED) setState(tx, State.STOPPED, `${step.nodeName}: ${message}`);
}

/** Stops waiting for the node of a stopped reboot once it and its services are back. */
export function releaseNode(tx: WriteTx): void {
  const { awaitedNodeId, services } = rebootOf(tx);
  const node = tx.nodes.get(awaitedNodeId);
  if (node === undefined || (!isAway(node) && whyNotRecovered(tx, services) === undefined)) setAwaited(tx, "");
}

function prepare(run: RebootRun, step: MaintenanceStep, node: NormalizedNode): Next {
  const { tx } = run;
  const { downtimeKeys, scheduled } = rebootOf(tx);
  const isSwitching = step.state === Step.PREPARING;
  const wait = (reason: string, limitMs = BUSY_MS): Next => [
    isStalled(run, isSwitching ? SWITCH_MS : limitMs) ? Step.SKIPPED : step.state,
    reason,
  ];
  const moves = tx.volumeMoves.bySource(node.id).filter(({ meta }) => isSwitching && meta.createdAtMs >= step.sinceMs);
  const failed = moves.find(hasMoveFailed);
  if (failed !== undefined)
    return [Step.FAILED, `the switch of ${volumesText(failed.volumes)} failed: ${failed.error}`];
  const unable = scheduled && openWindow(tx) === undefined ? "the reboot window has closed" : whyUnable(node);
  if (unable !== undefined) return [Step.SKIPPED, unable];
  if (scheduled && node.host?.rebootRequired === false) return [Step.DONE, "it no longer needs it"];
  const busy =
    moves.flatMap((move) => whyNotSwitched(tx, move) ?? [])[0] ??
    whyBusy(run.operations, tx, node) ??
    restartBlocker(run, node.id);
  if (busy !== undefined) return wait(busy);
  const prediction = run.predictionOf(node);
  if (prediction === undefined) return wait(step.message || "checking whether it can be spared");
  const outage = effectsOf(tx, node, prediction).find(
    ({ downtimeKey: key }) => key !== "" && !downtimeKeys.includes(key),
  );
  if (outage !== undefined) return wait(`it would cause downtime (${outage.text})`, DOWNTIME_MS);
  const [next] = switchesOn(tx, node);
  const exposed = next?.group.volumes.find((name) => awaitsProtection(copyOn(tx, node, name)));
  if (exposed !== undefined && !isStalled(run, PROTECTION_MS)) return wait(`volume ${exposed} is not protected yet`);
  const waiting = next === undefined ? order(run, step, node) : beginSwitch(run, step, next);
  return waiting === undefined ? [next === undefined ? Step.RESTARTING : Step.PREPARING] : wait(waiting);
}

/** Returns what it waits for, if anything. */
function beginSwitch({ random, tx }: RebootRun, step: MaintenanceStep, { group, target }: Switch): string | undefined {
  try {
    const request = { name: group.volumes[0] ?? "", fromRef: step.nodeId, nodeRef: target.id };
    startMove(tx, request, newId(random));
    return undefined;
  } catch (error) {
    if (isSwarmError(error, "FailedPrecondition")) return error.message;
    throw error;
  }
}

function whyNotSwitched(tx: ReadTx, move: NormalizedVolumeMove): string | undefined {
  if (isMoveActive(move)) return `switching ${volumesText(move.volumes)} to ${move.targetHostname}`;
  const alone = tx.volumes
    .byNode(move.targetNodeId)
    .find((copy) => move.volumes.includes(copy.name) && isHome(copy) && replicaNodeIds(tx, copy).length === 0);
  return alone && `volume ${alone.name} has no replica yet`;
}

/** Returns what it waits for, if anything. */
function order(run: RebootRun, step: MaintenanceStep, { host, id }: NormalizedNode): string | undefined {
  // If no other manager can lead, `beginRestart` says why.
  const others = id === run.leaderId ? run.leader.members().filter(({ nodeId }) => nodeId !== id) : [];
  const successor = others.find((member) => !member.isLearner && isReadyToVote(member));
  if (successor !== undefined) {
    run.leader.handOver(successor.nodeId);
    return "handing over the leadership";
  }
  const waiting = beginRestart(run, step, { action: HostOrder_Action.REBOOT, bootId: host?.bootId ?? "" });
  if (waiting === undefined) setAwaited(run.tx, id);
  return waiting;
}

function verify(run: RebootRun, step: MaintenanceStep, node: NormalizedNode): Next {
  const { tx } = run;
  const { monitorMs, services } = rebootOf(tx);
  const { host, hostOrder } = node;
  if (progressOf(tx, node) === Progress.FAILED) return [Step.FAILED, host?.error ?? ""];
  const hasBooted = host !== undefined && host.bootId !== hostOrder?.bootId;
  const lack = hasBooted ? judge(run, step, monitorMs, whyNotRecovered(tx, services)) : "it has not booted";
  const limitMs = RETURN_MINUTES * 60_000 + (hasBooted ? monitorMs : 0);
  const deadline = run.leader.stallClock.read(tx.atMs).deadline({ fromMs: step.baseline?.atMs ?? 0, limitMs });
  if (lack === undefined) return [Step.DONE];
  if (tx.atMs >= deadline) return [Step.FAILED, `${lack} after ${RETURN_MINUTES} minutes`];
  return hasBooted ? [Step.VERIFYING, lack] : [step.state];
}

function rebootOf(tx: ReadTx): Reboot {
  return defined(current(tx).reboot, "a reboot");
}

function setAwaited(tx: WriteTx, awaitedNodeId: string): void {
  const services = awaitedNodeId === "" ? [] : servicesToRecover(tx, awaitedNodeId);
  setMaintenance(tx, { ...current(tx), reboot: { ...rebootOf(tx), awaitedNodeId, services } });
}
