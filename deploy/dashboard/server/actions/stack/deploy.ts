// Deploys a stack from the text of its file.

import { errorText, hasReason, invalid } from "../../../../../proto/base/errors.ts";
import { splitVariable } from "../../../../../proto/model/service/spec-diff.ts";
import { withBackupAges } from "../../../../../proto/model/volume/backup-age.ts";
import type { OnProgress } from "../../../../client/operation.ts";
import type { ImageKept } from "../../../../client/operations/service/images.ts";
import { deployStack, planStack } from "../../../../client/operations/stack/deploy.ts";
import { planLines, planSummary, progressLines } from "../../../../client/operations/stack/report.ts";
import type { StackEvent } from "../../../../client/operations/stack/wait.ts";
import { type DeployAction, STACK_FILE_BYTES_MAX, type Variable } from "../../../api/actions.ts";
import { VALUE_BYTES_MAX, text } from "../fields.ts";
import type { ActionContext, ActionHandler } from "../handler.ts";
import { readStack } from "../target.ts";

export const DEPLOY: ActionHandler<DeployAction> = {
  writes: ["deployStack"],
  parse: (fields) => ({
    kind: "deploy",
    stack: text(fields["stack"], "stack name"),
    file: text(fields["file"], "stack file", STACK_FILE_BYTES_MAX),
    variables: text(fields["variables"], "list of variables", VALUE_BYTES_MAX),
    prune: fields["prune"] === true,
  }),
  read: readStack,
  command: (action) => ({
    words: ["stack", "deploy", "--compose-file=-", ...(action.prune ? ["--prune"] : [])],
    target: action.stack,
    variables: variablesIn(action.variables).map(([name]) => name),
    stdin: "stack.yml",
  }),
  plan: async (context, action) => {
    const { steps } = await planStack(context.client, requestOf(context, action), reporter(context));
    return { changes: planLines(steps), summary: planSummary(steps) };
  },
  run: async (context, action) => {
    try {
      await deployStack(context.client, requestOf(context, action), reporter(context));
    } catch (error) {
      if (!hasReason(error, "deployment-failed")) throw error;
      context.print(errorText(error));
      context.fail();
    }
    return { kind: "done" };
  },
};

function requestOf({ env }: ActionContext, action: DeployAction): Parameters<typeof deployStack>[1] {
  const variables = Object.fromEntries(variablesIn(action.variables));
  return { name: action.stack, text: action.file, prune: action.prune, variables, credentialEnv: env };
}

function reporter({ client, fail, print }: ActionContext): OnProgress<StackEvent | ImageKept> {
  return (event) => {
    if (event.kind === "warning") print(event.message);
    else if (event.kind === "image-kept") fail();
    else for (const line of progressLines(event)) print(withBackupAges(line, client.now()));
  };
}

function variablesIn(lines: string): readonly Variable[] {
  return lines.split(/\r?\n/).flatMap((line, index) => {
    if (/^\s*(#|$)/.test(line)) return [];
    if (!/^[a-z_]\w*=/i.test(line)) throw invalid(`invalid variable on line ${index + 1}: it must be NAME=VALUE`);
    return [splitVariable(line)];
  });
}
