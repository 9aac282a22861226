// Sets or deletes one of a stack's stored variables, which redeploys its running images.

import {
  type StackVariablesRequest,
  changeStackVariables,
  planStackVariables,
} from "../../../../client/operations/variables/change.ts";
import type { VariableAction } from "../../../api/variables.ts";
import { VALUE_BYTES_MAX, text } from "../fields.ts";
import type { ActionContext, ActionHandler } from "../handler.ts";
import { readStack } from "../target.ts";
import { reporter } from "./progress.ts";
import { confirm, draftOf } from "./release.ts";

export const STACK_VARIABLE: ActionHandler<VariableAction> = {
  writes: ["deployStack", "setStackVariables"],
  parse: (fields) => ({
    kind: "stack-variable",
    stack: text(fields["stack"], "stack name"),
    name: text(fields["name"], "variable's name"),
    value: fields["value"] === null ? null : text(fields["value"], "value", VALUE_BYTES_MAX),
  }),
  read: readStack,
  command: ({ name, stack, value }) => ({
    words: ["env", value === null ? "unset" : "set", `--project-name=${stack}`],
    // The value may be secret. The CLI rejects an empty one on its input.
    ...(value === null
      ? { target: name }
      : value === ""
        ? { target: `${name}=` }
        : { target: name, stdin: "value.txt" }),
  }),
  plan: async (context, action) => {
    const { adopted, steps, ...rest } = await planStackVariables(
      context.client,
      requestOf(context, action),
      reporter(context),
    );
    const notes = [
      `Variable ${action.name} is ${action.value === null ? "deleted" : "stored"}.`,
      ...(adopted.length > 0 ? [`The deployed values of ${adopted.join(", ")} are stored too.`] : []),
      ...(steps === undefined ? ["The services get that with the next deploy."] : []),
    ];
    return { ...(steps && draftOf(action.stack, { steps, ...rest })), note: notes.join(" ") };
  },
  run: async (context, action) => {
    await changeStackVariables(context.client, { ...requestOf(context, action), confirm }, reporter(context));
    return { kind: "done" };
  },
};

function requestOf({ env }: ActionContext, { name, stack, value }: VariableAction): StackVariablesRequest {
  return { name: stack, credentialEnv: env, ...(value === null ? { unset: [name] } : { set: { [name]: value } }) };
}
