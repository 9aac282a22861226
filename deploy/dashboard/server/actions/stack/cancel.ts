// Cancels a stack's deploy.

import { preconditionError } from "../../../../../proto/base/errors.ts";
import { DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { cancellationEffect } from "../../../../client/describe/cancellation.ts";
import { cancelDeploy } from "../../../../client/operations/stack/stop.ts";
import type { StopAction } from "../../../api/stack-files.ts";
import { readDeployment } from "../../views/stack-deployments.ts";
import { text } from "../fields.ts";
import { withoutState } from "../target.ts";
import type { ActionHandler } from "../handler.ts";
import { reporter } from "./progress.ts";

export const CANCEL_DEPLOY: ActionHandler<StopAction> = {
  writes: ["cancelDeployment"],
  parse: (fields) => ({ kind: "cancel-deploy", stack: text(fields["stack"], "stack name") }),
  // The services keep changing during a deploy, so the plan depends only on which deploy it is.
  read: withoutState,
  command: ({ stack }) => ({ words: ["stack", "cancel"], target: stack }),
  plan: async ({ client }, { stack }) => {
    const { deployment } = await readDeployment({ control: await client.control(), signal: client.signal }, stack);
    if (deployment.state !== DeploymentState.DEPLOYING)
      throw preconditionError(`stack ${stack} has no deploy that can be cancelled`);
    return {
      note: `The deploy by ${deployment.author} stops. ${cancellationEffect({ kind: "deploy" })}`,
      dependsOn: deployment.id,
    };
  },
  run: async (context, { stack }) => {
    await cancelDeploy(context.client, { name: stack }, reporter(context));
    return { kind: "done" };
  },
};
