// Returns a stack to an earlier release.

import {
  type StackRollbackRequest,
  planRollbackStack,
  rollbackStack,
} from "../../../../client/operations/release/rollback.ts";
import type { RollbackStackAction } from "../../../api/releases.ts";
import { malformed, text } from "../fields.ts";
import type { ActionHandler } from "../handler.ts";
import { readStack } from "../target.ts";
import { reporter } from "./progress.ts";
import { confirm, draftOf, messageWords } from "./release.ts";
import { versionNumber } from "./request.ts";

export const ROLLBACK_STACK: ActionHandler<RollbackStackAction> = {
  writes: ["deployStack"],
  parse: (fields) => {
    // The page always names the release, so that the user gets the one that they saw.
    const to = versionNumber(fields["to"]) ?? 0;
    if (to === 0) throw malformed();
    return {
      kind: "rollback-stack",
      stack: text(fields["stack"], "stack name"),
      to,
      withSecrets: fields["withSecrets"] === true,
      withVariables: fields["withVariables"] === true,
      message: text(fields["message"], "message"),
    };
  },
  read: readStack,
  command: ({ message, stack, to, withSecrets, withVariables }) => ({
    words: [
      "rollback",
      `--to=${to}`,
      ...(withSecrets ? ["--with-secrets"] : []),
      ...(withVariables ? ["--with-variables"] : []),
      ...messageWords(message),
    ],
    target: stack,
  }),
  plan: async (context, action) =>
    draftOf(action.stack, await planRollbackStack(context.client, requestOf(action), reporter(context))),
  run: async (context, action) => {
    await rollbackStack(context.client, { ...requestOf(action), confirm }, (event) => {
      if (event.kind !== "rollback-planned") reporter(context)(event);
    });
    return { kind: "done" };
  },
};

function requestOf({ message, stack, to, withSecrets, withVariables }: RollbackStackAction): StackRollbackRequest {
  return { name: stack, to, withSecrets, withVariables, message: message || undefined };
}
