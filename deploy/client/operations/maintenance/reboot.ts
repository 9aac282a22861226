// Plans or starts a rolling reboot, and follows it.

import { defined } from "../../../../proto/base/assert.ts";
import { preconditionError } from "../../../../proto/base/errors.ts";
import { shortList } from "../../../../proto/base/text.ts";
import {
  type Maintenance,
  MaintenanceStep_State as Step,
  type RebootEffect,
  StartRebootRequest,
} from "../../../../proto/gen/maintenance.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { nodeRef } from "../node/ref.ts";
import { type StepProgress, followMaintenance } from "./follow.ts";

/** The leader simulates the loss of each node. */
const PLAN_TIMEOUT_MS = 300_000;
const NAMES_MAX = 10;

export interface RebootPlan {
  readonly kind: "plan";
  readonly maintenance: Maintenance;
  readonly effects: readonly RebootEffect[];
}

/** Throws FailedPrecondition if the reboot stops or skips a node. */
export async function rebootNodes(
  client: OperationClient,
  options: Partial<StartRebootRequest> & { readonly detach?: boolean },
  onProgress: OnProgress<RebootPlan | StepProgress>,
): Promise<Maintenance> {
  const nodeRefs = await Promise.all((options.nodeRefs ?? []).map((ref) => nodeRef(client, ref)));
  const request = { ...StartRebootRequest.create(), ...options, nodeRefs };
  const control = await client.control();
  const response = await control.startReboot(request, { signal: client.signal, timeoutMs: PLAN_TIMEOUT_MS });
  const maintenance = defined(response.maintenance, "the reboot");
  onProgress({ kind: "plan", maintenance, effects: response.effects });
  if (request.plan || options.detach === true) return maintenance;
  const finished = await followMaintenance(client, maintenance, onProgress);
  const skipped = finished.steps.flatMap(({ nodeName, state }) => (state === Step.SKIPPED ? nodeName : []));
  if (skipped.length === 0) return finished;
  throw preconditionError(`the reboot skipped ${shortList(skipped, NAMES_MAX)}: see "tsswarm node reboot --status"`);
}
