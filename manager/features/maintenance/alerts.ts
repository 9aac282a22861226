// The alerts of upgrades and reboots: one that follows their progress, and one for a failure.

import type { UnixMs } from "../../../proto/base/clock.ts";
import {
  type Maintenance,
  MaintenanceStep_State as Step,
  Maintenance_State as State,
} from "../../../proto/gen/maintenance.ts";
import { isMaintenanceActive, maintenanceOf, revertibleUpgrade } from "../../../proto/model/maintenance/state.ts";
import type { Finding } from "../../../proto/model/monitoring/conditions.ts";
import { theCluster } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

const FAILURE_SHOWN_MS = 86_400_000;

export function maintenanceRunning(view: ReadTx): Finding {
  const maintenance = maintenanceOf(view);
  if (maintenance === undefined || !isMaintenanceActive(maintenance)) return "well";
  if (maintenance.state === State.ROLLING_BACK) return "undecided";
  const steps = maintenance.steps.filter(({ state }) => state !== Step.SKIPPED);
  const done = steps.filter(({ state }) => state === Step.DONE).length;
  return finding(view, maintenance, `is done on ${done} of ${steps.length} nodes`, done);
}

export function maintenanceFailed(view: ReadTx, _id: string, now: UnixMs): Finding {
  const maintenance = maintenanceOf(view);
  if (maintenance === undefined) return "well";
  const { error, reboot, sinceMs, state, steps } = maintenance;
  const remedy = state === State.STOPPED ? remedyOf(view, maintenance) : "";
  if (now - sinceMs > FAILURE_SHOWN_MS && remedy === "") return "well";
  const skipped = reboot && steps.find((step) => step.state === Step.SKIPPED);
  const outcomes: Partial<Record<State, string | undefined>> = {
    [State.ROLLING_BACK]: `is rolling back: ${error}`,
    [State.ROLLED_BACK]: `was rolled back: ${error}`,
    [State.STOPPED]: `stopped: ${error}${remedy}`,
    [State.COMPLETED]: skipped && `skipped node ${skipped.nodeName}: ${skipped.message}`,
  };
  const outcome = outcomes[state];
  return outcome === undefined ? "well" : finding(view, maintenance, outcome, state);
}

function remedyOf(view: ReadTx, { steps }: Maintenance): string {
  if (revertibleUpgrade(view) !== undefined)
    return '; repair or remove the failed nodes, then run "tsswarm system upgrade --rollback"';
  const isSuspended =
    theCluster(view).spec.rebootWindow !== undefined && steps.some(({ state }) => state === Step.FAILED);
  return isSuspended ? '; the reboot window is suspended until you run "tsswarm node reboot --all"' : "";
}

function finding(view: ReadTx, { id, upgrade }: Maintenance, text: string, stage: number): Finding {
  const title = upgrade === undefined ? "the rolling reboot" : `the upgrade to ${upgrade.version}`;
  return { objectName: theCluster(view).spec.name, reason: `${title} ${text}`, occurrence: `${id} ${stage}` };
}
