// Updates a service, rolls it back, or steers its update.

import { scheduleOf } from "../../../../../proto/model/service/mode.ts";
import { isUpdateHeld } from "../../../../../proto/model/service/update-plan.ts";
import type { OnProgress, OperationClient } from "../../../../client/operation.ts";
import { type ServiceProgress, currentService } from "../../../../client/operations/service/change.ts";
import { steerUpdate } from "../../../../client/operations/service/control.ts";
import type { TaskPlan } from "../../../../client/operations/service/plan.ts";
import { progressLines } from "../../../../client/operations/service/progress/lines.ts";
import { planRollbackService, rollbackService } from "../../../../client/operations/service/rollback.ts";
import { planUpdateService, updateService } from "../../../../client/operations/service/update.ts";
import type { Result, ServiceAction } from "../../../api/actions.ts";
import { text } from "../fields.ts";
import type { ActionContext, ActionHandler } from "../handler.ts";
import { changeOf } from "./parse.ts";
import { describeChange } from "./plan.ts";
import { type ResolvedAction, changeIn, resolveAction } from "./resolve.ts";
import { updateOf } from "./update.ts";
import { serviceWords } from "./words.ts";

export const SERVICE_CHANGE: ActionHandler<ResolvedAction> = {
  writes: ["updateService", "steerUpdate"],
  parse: (fields) => ({ ...changeOf(fields), service: text(fields["service"], "service") }),
  read: resolveAction,
  command: (action) => ({
    words: ["service", ...serviceWords(changeIn(action))],
    target: action.service,
    variables: action.kind === "env" ? action.set.map(([name]) => name) : [],
  }),
  plan: async (context, action) => describeChange(context.client, action, await operationOf(context, action).plan?.()),
  run: async (context, action) => {
    await operationOf(context, action).run();
    return resultOf(context.client, action);
  },
};

interface Operation {
  readonly plan?: () => Promise<TaskPlan>;
  readonly run: () => Promise<unknown>;
}

function operationOf(
  { client, env: credentialEnv, fail, print, status }: ActionContext,
  action: ResolvedAction,
): Operation {
  const { service: ref } = action;
  const change = changeIn(action);
  const { kind } = change;
  const show: OnProgress<ServiceProgress> = (event) => {
    if (event.kind === "warning") print(event.message);
    else if (event.kind === "image-kept") fail();
    else if (event.kind === "accepted") print(ref);
    else status(progressLines(event));
  };
  if (kind === "promote" || kind === "pause" || kind === "resume")
    return { run: () => steerUpdate(client, { ref, action: kind }, show) };
  // An action runs only if the user has confirmed its current plan, which shows the losses.
  const confirm = (): Promise<void> => Promise.resolve();
  if (kind === "rollback") {
    const request = { ref, revision: change.revision, confirm };
    return {
      plan: () => planRollbackService(client, request),
      run: () => rollbackService(client, request, show),
    };
  }
  const request = { ...updateOf(change, print), ref, credentialEnv, confirm };
  return {
    plan: () => planUpdateService(client, request, show),
    run: () => updateService(client, request, show),
  };
}

/** An operation waits neither for a scheduled job nor for a promotion. */
async function resultOf(client: OperationClient, action: ServiceAction): Promise<Result> {
  if (action.kind === "pause") return { kind: "done" };
  const { spec, updateStatus } = await currentService(client, action.service);
  if (isUpdateHeld(updateStatus))
    return { kind: "pending", reason: "The remaining tasks wait until the update is promoted or resumed." };
  if (scheduleOf(spec) === undefined) return { kind: "done" };
  const reason = action.kind === "run" ? "The job's tasks show the result of the run." : "It applies to the next run.";
  return { kind: "pending", reason };
}
