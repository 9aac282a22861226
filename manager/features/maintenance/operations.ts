// Upgrades and rolling reboots as long operations. They share one record, so only the latest of either is known.

import {
  type Maintenance,
  MaintenanceStep_State as Step,
  Maintenance_State as State,
} from "../../../proto/gen/maintenance.ts";
import {
  isMaintenanceActive,
  isRestarting,
  maintenanceOf,
  revertibleUpgrade,
} from "../../../proto/model/maintenance/state.ts";
import type { CancelCall, Described, OperationSource, Outcome, Running } from "../../operations/source.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export const upgrades: OperationSource = {
  kind: "upgrade",
  running: (view) => {
    const [maintenance, upgrade] = [maintenanceOf(view), revertibleUpgrade(view)];
    if (maintenance === undefined || upgrade === undefined) return [];
    if (isMaintenanceActive(maintenance)) return [active(maintenance)];
    const advice = 'run "tsswarm system upgrade --finish" or "tsswarm system upgrade --rollback"';
    const summary = `the upgrade to ${upgrade.version} is not finished`;
    const cancel = cancelCall(maintenance);
    return [{ ...described(maintenance), summary, isPassive: true, waiting: `an admin to ${advice}`, advice, cancel }];
  },
  ended: (view) =>
    latest(view)
      .filter(({ upgrade }) => upgrade !== undefined && revertibleUpgrade(view) === undefined)
      .map((each) => ({ ...described(each), outcome: outcomeOf(each) })),
};

export const reboots: OperationSource = {
  kind: "reboot",
  running: (view) =>
    latest(view)
      .filter((each) => each.upgrade === undefined && isMaintenanceActive(each))
      .map(active),
  ended: (view) =>
    latest(view)
      .filter((each) => each.upgrade === undefined && !isMaintenanceActive(each))
      .map((each) => ({ ...described(each), outcome: rebootOutcome(each) })),
};

function latest(view: ReadTx): readonly Maintenance[] {
  return view.clusters.all().flatMap(({ maintenance }) => maintenance ?? []);
}

function described({ author, id, reboot, startedAtMs, upgrade }: Maintenance): Described {
  const summary = `${upgrade === undefined ? "a rolling reboot" : "an upgrade"} is in progress`;
  return {
    key: id,
    subjects: [],
    summary,
    startedAtMs,
    author: reboot?.scheduled === true ? "the reboot window" : author,
  };
}

function active(maintenance: Maintenance): Running {
  const { error, state, steps } = maintenance;
  const step = steps.find(isRestarting) ?? steps.find((each) => each.state < Step.RESTARTING);
  const cancel = state === State.RUNNING && error === "" ? cancelCall(maintenance) : undefined;
  return { ...described(maintenance), waiting: step && `node ${step.nodeName}`, cancel };
}

function cancelCall({ id }: Maintenance): CancelCall {
  return { method: "endMaintenance", request: { id, finish: false } };
}

function outcomeOf({ error, isCancelled, state, steps }: Maintenance): Outcome {
  if (state === State.COMPLETED && error === "") return "succeeded";
  // The node that was restarting, or one that had to go back, can still fail after the cancellation.
  return isCancelled === true && !steps.some((step) => step.state === Step.FAILED) ? "cancelled" : { error };
}

/** A reboot also completes if it has skipped nodes, which then still need theirs. */
function rebootOutcome(maintenance: Maintenance): Outcome {
  const outcome = outcomeOf(maintenance);
  const skipped = maintenance.steps.find(({ state }) => state === Step.SKIPPED);
  if (outcome !== "succeeded" || skipped === undefined) return outcome;
  return { error: `node ${skipped.nodeName} was skipped: ${skipped.message}` };
}
