// Returns all of a stack's services to an earlier release, and on request its data, as one deploy.

import { invalid, preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { PlannedStep } from "../../../../proto/gen/stacks.ts";
import { Action } from "../../../../proto/model/service/stack.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import type { ImageKept } from "../service/images.ts";
import { type StackDeployRequest, deployStack, planStack } from "../stack/deploy.ts";
import type { StackEvent, StackResult } from "../stack/wait.ts";
import { rollbackVariables } from "../variables/rollback.ts";
import { exportRelease, planData } from "./export.ts";
import { dataLossText } from "./data.ts";
import { ask } from "../stack/ask.ts";
import type { DataRollbackPlan } from "../../../../proto/gen/release-data.ts";

export interface StackRollbackRequest extends Pick<
  StackDeployRequest,
  "confirm" | "detach" | "ignore" | "keep" | "message" | "name" | "project" | "showValues" | "timeoutMs"
> {
  /** The default is the last earlier release that succeeded and was not rolled back. */
  readonly to?: number | undefined;
  /** Also returns the volumes to just before the release that followed `to`. It needs `confirm`. */
  readonly withData?: boolean | undefined;
  /** With `withData`, the release whose writes are the first to go. `to` then defaults to the one that ran before it. */
  readonly before?: number | undefined;
  /** Also restores the contents that the stack's secrets had. */
  readonly withSecrets?: boolean | undefined;
  /** Also restores the stored variables that the release had, and the secrets that are made from them. */
  readonly withVariables?: boolean | undefined;
}

export interface StackRollbackPlan {
  readonly kind: "rollback-planned";
  /** The release that is restored. */
  readonly to: number;
  readonly steps: readonly PlannedStep[];
  /** What the rollback would ask about. */
  readonly dataChanges?: string;
  /** Set for a rollback with data. */
  readonly data?: DataRollbackPlan;
}

/** Changes nothing. Throws FailedPrecondition if the rollback would change nothing either. */
export async function planRollbackStack(
  client: OperationClient,
  request: StackRollbackRequest,
  onProgress: OnProgress,
): Promise<StackRollbackPlan> {
  return (await planned(client, request, onProgress)).plan;
}

/** Reports its plan first. It builds nothing and runs no job. Throws with the reason "deployment-failed". */
export async function rollbackStack(
  client: OperationClient,
  request: StackRollbackRequest,
  onProgress: OnProgress<StackEvent | ImageKept | StackRollbackPlan>,
): Promise<StackResult> {
  const { deploy, plan } = await planned(client, request, onProgress, () => undefined);
  onProgress(plan);
  if (plan.data !== undefined) await ask(request, dataLossText(plan.data, client.now()));
  return deployStack(client, deploy, onProgress);
}

/** A deploy repeats the warnings of its plan, so `onPlanWarning` can drop them. */
async function planned(
  client: OperationClient,
  request: StackRollbackRequest,
  onProgress: OnProgress,
  onPlanWarning: OnProgress = onProgress,
): Promise<{ readonly deploy: StackDeployRequest; readonly plan: StackRollbackPlan }> {
  const { before, name, withData = false } = request;
  if (before !== undefined && !withData) throw invalid("--before chooses the data, so it needs --with-data");
  const data = withData ? await planData(client, { stack: name, to: request.to ?? 0, before: before ?? 0 }) : undefined;
  const prepared = await exportRelease(
    client,
    { ...request, data, rollbackTo: data?.to ?? request.to ?? 0 },
    onProgress,
  );
  const to = prepared.redeploy?.release ?? 0;
  const deploy = {
    ...request,
    ...(await rollbackVariables(client, { ...request, prepared }, onProgress)),
    prune: true,
  };
  const plan = await planStack(client, deploy, (event) =>
    event.kind === "warning" ? onPlanWarning(event) : undefined,
  );
  if (data !== undefined) return { deploy, plan: { ...plan, kind: "rollback-planned", to, data } };
  if (deploy.variablesChange.variables === undefined && plan.steps.every(({ action }) => action === Action.KEEP))
    throw preconditionError(
      `stack ${name} already runs the services of release ${to}, and a rollback keeps the current secrets and variables: ` +
        `to restore those, add --with-secrets or --with-variables, or choose another release with --to`,
    );
  const text = "data is not rolled back: volumes and databases keep what was written since, and no job runs again";
  onProgress({ kind: "warning", message: asWarning("data-not-rolled-back", text) });
  return { deploy, plan: { ...plan, kind: "rollback-planned", to } };
}
