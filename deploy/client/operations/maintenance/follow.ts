// Follows and ends an upgrade or a rolling reboot. The managers carry it out, so interrupting a wait does not affect it.

import { preconditionError } from "../../../../proto/base/errors.ts";
import {
  type Maintenance,
  type MaintenanceResponse,
  Maintenance_State as State,
} from "../../../../proto/gen/maintenance.ts";
import { isMaintenanceActive } from "../../../../proto/model/maintenance/state.ts";
import { maintenanceSummary, stepState } from "../../describe/maintenance.ts";
import { lostContact, poll } from "../../follow.ts";
import { type OnProgress, type OperationClient, reportLabeled } from "../../operation.ts";

const POLL_MS = 500;
/** The client's own manager also reboots, or installs a package that crashes and then the previous one. */
export const MAINTENANCE_OUTAGE_MS: number = 20 * 60_000;

export interface StepProgress {
  readonly kind: "step";
  readonly node: string;
  readonly state: string;
  readonly message: string;
}

export async function getMaintenance(client: OperationClient): Promise<MaintenanceResponse> {
  return (await client.control()).getMaintenance({}, { signal: client.signal });
}

/** Reports the steps that differ from `started`. Throws FailedPrecondition unless it ends in an `expected` state. */
export function followMaintenance(
  client: OperationClient,
  started: Maintenance & { readonly expected?: readonly State[] },
  onProgress: OnProgress<StepProgress>,
): Promise<Maintenance> {
  const { expected = [State.UPGRADED, State.COMPLETED], id, steps, upgrade } = started;
  const reported = new Map(steps.map((step) => [step.nodeId, step]));
  const options = {
    read: () => getMaintenance(client),
    everyMs: POLL_MS,
    outageMs: MAINTENANCE_OUTAGE_MS + 2 * (upgrade?.times?.timeoutMs ?? 0),
    outageError: lostContact("see --status once they are back"),
  };
  return poll(client, options, ({ maintenance: current, warnings }) => {
    if (current?.id !== id)
      throw preconditionError('the managers no longer have the result: see "tsswarm events" and "tsswarm node ls"');
    for (const step of current.steps) {
      const last = reported.get(step.nodeId);
      if (last?.state === step.state && last.message === step.message) continue;
      reported.set(step.nodeId, step);
      onProgress({ kind: "step", node: step.nodeName, state: stepState(current, step), message: step.message });
    }
    if (isMaintenanceActive(current)) return undefined;
    reportLabeled(onProgress, warnings);
    if (!expected.includes(current.state)) throw preconditionError(maintenanceSummary(current));
    return current;
  });
}

export interface EndRequest {
  readonly how: "finish" | "rollback" | "cancel";
  readonly detach?: boolean | undefined;
}

/** Finishes or rolls back the upgrade, or cancels the reboot. */
export async function endMaintenance(
  client: OperationClient,
  { detach = false, how }: EndRequest,
  onProgress: OnProgress<StepProgress>,
): Promise<Maintenance> {
  const kind = how === "cancel" ? "reboot" : "upgrade";
  const { maintenance: current } = await getMaintenance(client);
  if (current?.[kind] === undefined) throw preconditionError(`no ${kind} is in progress`);
  const control = await client.control();
  const request = { id: current.id, finish: how === "finish" };
  const { maintenance = current } = await control.endMaintenance(request, { signal: client.signal });
  const ends = { finish: [State.COMPLETED], rollback: [State.ROLLED_BACK], cancel: [State.STOPPED, State.COMPLETED] };
  return detach ? maintenance : followMaintenance(client, { ...current, expected: ends[how] }, onProgress);
}
