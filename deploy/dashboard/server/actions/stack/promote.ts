// Deploys the images that another stack runs.

import {
  type StackPromoteRequest,
  planPromoteStack,
  promoteStack,
} from "../../../../client/operations/promotion/promote.ts";
import type { PromoteStackAction } from "../../../api/releases.ts";
import { text } from "../fields.ts";
import type { ActionHandler } from "../handler.ts";
import { readStack } from "../target.ts";
import { reporter } from "./progress.ts";
import { confirm, draftOf, messageWords } from "./release.ts";

export const PROMOTE_STACK: ActionHandler<PromoteStackAction> = {
  writes: ["deployStack"],
  parse: (fields) => ({
    kind: "promote-stack",
    stack: text(fields["stack"], "stack name"),
    from: text(fields["from"], "stack name"),
    message: text(fields["message"], "message"),
  }),
  read: readStack,
  command: ({ from, message, stack }) => ({
    words: ["up", `--project-name=${stack}`, `--from=${from}`, ...messageWords(message)],
    target: [],
  }),
  plan: async (context, action) =>
    draftOf(action.stack, await planPromoteStack(context.client, requestOf(action), reporter(context))),
  run: async (context, action) => {
    await promoteStack(context.client, { ...requestOf(action), confirm }, reporter(context));
    return { kind: "done" };
  },
};

function requestOf({ from, message, stack }: PromoteStackAction): StackPromoteRequest {
  return { name: stack, from, message: message || undefined };
}
