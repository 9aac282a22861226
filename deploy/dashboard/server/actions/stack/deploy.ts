// Deploys a stack from the text of its files.

import { deployStack, planStack } from "../../../../client/operations/stack/deploy.ts";
import type { ActionHandler } from "../handler.ts";
import { readStack } from "../target.ts";
import { reporter } from "./progress.ts";
import { confirm, draftOf } from "./release.ts";
import { type Deploy, deployCommand, parseDeploy, requestOf, withBase } from "./request.ts";

export const DEPLOY: ActionHandler<Deploy> = {
  writes: ["deployStack"],
  parse: parseDeploy,
  read: async (client, action) => readStack(client, await withBase(client, action)),
  command: deployCommand,
  plan: async (context, action) => {
    const request = { ...requestOf(action), credentialEnv: context.env };
    return draftOf(action.stack, await planStack(context.client, request, reporter(context)));
  },
  run: async (context, action) => {
    await deployStack(context.client, { ...requestOf(action), credentialEnv: context.env, confirm }, reporter(context));
    return { kind: "done" };
  },
};
