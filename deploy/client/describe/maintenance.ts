// Describes an upgrade or a rolling reboot.

import {
  type Maintenance,
  type MaintenanceStep,
  MaintenanceStep_State as Step,
  Maintenance_State as State,
} from "../../../proto/gen/maintenance.ts";

export const MAINTENANCE_STATES: Readonly<Record<State, string>> = {
  [State.RUNNING]: "running",
  [State.UPGRADED]: "upgraded",
  [State.ROLLING_BACK]: "rolling back",
  [State.COMPLETED]: "completed",
  [State.ROLLED_BACK]: "rolled back",
  [State.STOPPED]: "stopped",
};

const STEPS: Readonly<Record<Step, string>> = {
  [Step.PENDING]: "pending",
  [Step.PREPARING]: "preparing",
  [Step.PREPARED]: "prepared",
  [Step.RESTARTING]: "installing",
  [Step.VERIFYING]: "verifying",
  [Step.CONFIRMING]: "confirming",
  [Step.DONE]: "done",
  [Step.ROLLING_BACK]: "rolling back",
  [Step.ROLLED_BACK]: "rolled back",
  [Step.FAILED]: "failed",
  [Step.SKIPPED]: "skipped",
};

export function stepState({ reboot }: Maintenance, { state }: MaintenanceStep): string {
  return state === Step.RESTARTING && reboot !== undefined ? "rebooting" : STEPS[state];
}

/** When an upgrade that waits to be finished finishes by itself. */
export function finishesAtMs({ sinceMs, state, upgrade }: Maintenance): number | undefined {
  return state === State.UPGRADED ? sinceMs + (upgrade?.times?.finishAfterMs ?? 0) : undefined;
}

/** "the upgrade to 0.5.0-1 was rolled back: w1 cannot start a container" */
export function maintenanceSummary({ error, state, upgrade }: Maintenance): string {
  const subject = upgrade === undefined ? "the reboot" : `the upgrade to ${upgrade.version}`;
  const predicate = {
    [State.RUNNING]: "is in progress",
    [State.UPGRADED]: "succeeded, and can be rolled back until it is finished",
    [State.ROLLING_BACK]: "is being rolled back",
    [State.COMPLETED]: "is finished",
    [State.ROLLED_BACK]: "was rolled back",
    [State.STOPPED]: "stopped",
  }[state];
  return `${subject} ${predicate}${error === "" ? "" : `: ${error}`}`;
}
