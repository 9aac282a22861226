// Deploys a stack from the text of its files.

import { deployStack, planStack } from "../../../../client/operations/stack/deploy.ts";
import { planLines, planSummary } from "../../../../client/operations/stack/report.ts";
import type { ActionHandler } from "../handler.ts";
import { readStack } from "../target.ts";
import { reporter } from "./progress.ts";
import { type Deploy, deployCommand, parseDeploy, requestOf, withBase } from "./request.ts";

export const DEPLOY: ActionHandler<Deploy> = {
  writes: ["deployStack"],
  parse: parseDeploy,
  read: async (client, action) => readStack(client, await withBase(client, action)),
  command: deployCommand,
  plan: async (context, action) => {
    const request = { ...requestOf(action), credentialEnv: context.env };
    const { dataChanges, steps } = await planStack(context.client, request, reporter(context));
    const loss =
      dataChanges === undefined ? {} : { loss: { name: action.stack, text: dataChanges }, dependsOn: dataChanges };
    return { changes: planLines(steps), summary: planSummary(steps), ...loss };
  },
  run: async (context, action) => {
    // An action runs only if the user has confirmed its current plan, which shows the changes to data.
    const confirm = (): Promise<void> => Promise.resolve();
    await deployStack(context.client, { ...requestOf(action), credentialEnv: context.env, confirm }, reporter(context));
    return { kind: "done" };
  },
};
