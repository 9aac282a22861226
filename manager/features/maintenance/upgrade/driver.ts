// The next decision of an upgrade, in any state.

import {
  HostOrder_Action as Action,
  HostReport_Progress as Progress,
  type MaintenanceStep,
  MaintenanceStep_State as Step,
  Maintenance_State as State,
} from "../../../../proto/gen/maintenance.ts";
import { isMaintenanceOpen, maintenanceOf } from "../../../../proto/model/maintenance/state.ts";
import type { Store } from "../../../persistence/store/store.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import type { Driver } from "../loop.ts";
import { type Run, current, progressOf, setOrder, setState, setStep } from "../run.ts";
import { absentNode, advance } from "./forward.ts";
import { orderOf, setAction, upgradeOf } from "./orders.ts";
import { fail, rollBack } from "./rollback.ts";

const CHANGES_MAX = 50;

export function upgradeDriver(store: Store): Driver {
  return (update) => (maintenanceOf(store.view())?.upgrade === undefined ? Promise.resolve() : update(decide));
}

function decide(run: Run): void {
  const { tx } = run;
  if (maintenanceOf(tx)?.upgrade === undefined) return;
  for (const step of current(tx).steps) {
    if (isMaintenanceOpen(current(tx))) noteFailure(tx, step);
    if (tx.changeCount < CHANGES_MAX) settleOrder(tx, step);
  }
  const { sinceMs, state } = current(tx);
  const isDue = tx.atMs - sinceMs >= upgradeOf(tx).finishAfterMs;
  if (state === State.RUNNING) advance(run);
  else if (state === State.ROLLING_BACK) rollBack(run);
  else if (state === State.UPGRADED && isDue && absentNode(run) === undefined) setState(tx, State.COMPLETED);
}

function noteFailure(tx: WriteTx, step: MaintenanceStep): void {
  const node = tx.nodes.get(step.nodeId);
  const progress = progressOf(tx, node);
  if (node === undefined) setStep(tx, step, Step.SKIPPED, "it was removed from the cluster");
  else if (progress === Progress.FAILED || progress === Progress.ROLLED_BACK) {
    // A node that rolled back by its own timeout does not know which check it failed, so the step's last message is
    // added.
    const lacking = progress === Progress.ROLLED_BACK && step.state === Step.VERIFYING ? step.message : "";
    fail(tx, step, [node.host?.error, lacking].filter(Boolean).join("; ") || "it rolled back");
  }
}

/** A node that was absent at the end of the upgrade cleans up when it returns. */
function settleOrder(tx: WriteTx, step: MaintenanceStep): void {
  const { nodeId } = step;
  const action = orderOf(tx, nodeId)?.action;
  if (action === undefined) return;
  const { state } = current(tx);
  const progress = progressOf(tx, tx.nodes.get(nodeId));
  if (progress === Progress.FINISHED || (progress === Progress.ROLLED_BACK && !isMaintenanceOpen(current(tx)))) {
    setOrder(tx, nodeId, undefined);
    if (progress === Progress.ROLLED_BACK && step.state === Step.FAILED) setStep(tx, step, Step.ROLLED_BACK);
    const isBack = ({ state: each }: MaintenanceStep): boolean => each === Step.ROLLED_BACK || each === Step.SKIPPED;
    if (state === State.STOPPED && current(tx).steps.every(isBack)) setState(tx, State.ROLLED_BACK);
  } else if (state === State.COMPLETED && action === Action.CONFIRM) setAction(tx, nodeId, Action.FINISH);
}
