// `tsswarm stack rm` and `stack cancel`.

import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { systemRandom } from "../../../proto/base/random.ts";
import { newId } from "../../../proto/model/ids.ts";
import { DeploymentState } from "../../../proto/model/service/stack.ts";
import { scheduleWarnings } from "../../../proto/model/volume/schedule-warnings.ts";
import { type Context, print, warn } from "../context.ts";
import { forEachRef } from "../refs.ts";
import { type FollowOptions, followDeployment, schedulesOf, showSteps } from "./follow.ts";
import { withRetries } from "./retry.ts";
import { failureText } from "../../client/operations/stack/report.ts";

export async function removeStacks(context: Context, stacks: readonly string[], options: FollowOptions): Promise<void> {
  const control = await context.control();
  await forEachRef(context, stacks, async (stack) => {
    const request = { stack, requestId: newId(systemRandom) };
    const before = await schedulesOf(context, stack);
    try {
      await withRetries(context, () => control.removeStack(request, { signal: context.signal }));
    } catch (error) {
      if (!isSwarmError(error, "NotFound")) throw error;
      warn(context, `Nothing found in stack: ${stack}`);
      return;
    }
    for (const warning of new Set(scheduleWarnings({ before, after: [] }))) warn(context, warning);
    await followDeployment(context, request, options);
  });
}

export async function cancelDeploy(context: Context, stack: string, options: FollowOptions): Promise<void> {
  const control = await context.control();
  const { detach = false } = options;
  const { requestId } = await control.cancelDeployment({ stack, requestId: "" }, { signal: context.signal });
  const { deployment, warnings } = await showSteps(context, { stack, requestId }, { detach, silent: detach });
  for (const warning of warnings) warn(context, warning);
  if (detach) return;
  if (deployment.state !== DeploymentState.ROLLED_BACK)
    throw new SwarmError("FailedPrecondition", failureText(deployment));
  print(context, `Stack ${stack} is rolled back`);
}
