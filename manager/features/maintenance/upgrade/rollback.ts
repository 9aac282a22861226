// Returns the nodes to their previous packages, one at a time and in reverse order.

import { preconditionError } from "../../../../proto/base/errors.ts";
import {
  HostOrder_Action as Action,
  HostReport_Progress as Progress,
  type MaintenanceStep,
  MaintenanceStep_State as Step,
  Maintenance_State as State,
} from "../../../../proto/gen/maintenance.ts";
import { isRestarting, revertibleUpgrade } from "../../../../proto/model/maintenance/state.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import { isConnected, restartBlocker } from "../restart.ts";
import { type Run, current, isStalled, patchStep, progressOf, setState, setStep, setMaintenance } from "../run.ts";
import { orderOf, runsVersion, setAction, upgradeOf } from "./orders.ts";

export function fail(tx: WriteTx, { nodeName }: MaintenanceStep, reason: string): void {
  if (current(tx).state !== State.ROLLING_BACK) setState(tx, State.ROLLING_BACK, `node ${nodeName}: ${reason}`);
}

/** Also retries a rollback that stopped. */
export function requestRollback(tx: WriteTx): void {
  const { error, state, steps } = current(tx);
  if (state === State.ROLLING_BACK || state === State.ROLLED_BACK) return;
  if (revertibleUpgrade(tx) === undefined)
    throw preconditionError(`the upgrade to ${upgradeOf(tx).version} has ended, and can no longer be rolled back`);
  for (const step of steps) if (step.state === Step.FAILED) setStep(tx, step, Step.DONE);
  if (error === "") setMaintenance(tx, { ...current(tx), isCancelled: true });
  setState(tx, State.ROLLING_BACK, error || "a rollback was requested");
}

export function rollBack(run: Run): void {
  const { tx } = run;
  const { steps } = current(tx);
  const untouched = steps.find(
    ({ state }) => state === Step.PENDING || state === Step.PREPARING || state === Step.PREPARED,
  );
  const next = steps.find(isRestarting) ?? steps.findLast(({ state }) => state === Step.DONE);
  if (untouched !== undefined) {
    setAction(tx, untouched.nodeId, Action.ROLL_BACK);
    setStep(tx, untouched, Step.SKIPPED, "it was not upgraded");
  } else if (next !== undefined) rollBackNode(run, next);
  else setState(tx, steps.some(({ state }) => state === Step.FAILED) ? State.STOPPED : State.ROLLED_BACK);
}

function rollBackNode(run: Run, step: MaintenanceStep): void {
  const { tx } = run;
  const { nodeId } = step;
  const { timeoutMs, version } = upgradeOf(tx);
  const node = tx.nodes.get(nodeId);
  if (step.baseline !== undefined) patchStep(tx, step, { baseline: undefined });
  const hasOrder = orderOf(tx, nodeId) !== undefined;
  if (!runsVersion(node, version) && (!hasOrder || progressOf(tx, node) === Progress.ROLLED_BACK)) {
    setAction(tx, nodeId, Action.ROLL_BACK);
    setStep(tx, step, Step.ROLLED_BACK);
    return;
  }
  const blocker = blockerOf(run, step);
  if (blocker === undefined) {
    setAction(tx, nodeId, Action.ROLL_BACK);
    setStep(tx, step, Step.ROLLING_BACK);
  } else if (isStalled(run, 2 * timeoutMs))
    setStep(tx, step, Step.FAILED, [`it did not roll back: ${blocker}`, node?.host?.error].filter(Boolean).join("; "));
  else setStep(tx, step, step.state, blocker);
}

function blockerOf(run: Run, { nodeId, state }: MaintenanceStep): string | undefined {
  if (state === Step.ROLLING_BACK) return "waiting for the previous version to start";
  // A confirmed node that is not connected gets no order: it would obey whenever it returns, perhaps while another node
  // restarts. An unconfirmed node rolls back by itself in any case.
  if (state === Step.DONE && !isConnected(run, nodeId)) return "it is not connected";
  return restartBlocker(run, nodeId);
}
