// Cancels a long operation of any kind.

import { capitalize } from "../../../../proto/base/text.ts";
import { cancellationEffect } from "../../../client/describe/cancellation.ts";
import { operationLine } from "../../../client/describe/operation.ts";
import { cancelOperation, findCancellable } from "../../../client/operations/operation/cancel.ts";
import type { CancelOperationAction } from "../../api/operations.ts";
import { text } from "./fields.ts";
import type { ActionHandler } from "./handler.ts";
import { withoutState } from "./target.ts";

export const CANCEL_OPERATION: ActionHandler<CancelOperationAction> = {
  writes: ["cancelOperation"],
  parse: (fields) => ({ kind: "cancel-operation", id: text(fields["id"], "operation") }),
  // An operation keeps changing while it runs, so the plan depends only on which one it is.
  read: withoutState,
  command: ({ id }) => ({ words: ["operation", "cancel"], target: id }),
  plan: async ({ client }, { id }) => {
    const operation = await findCancellable(client, id);
    return { note: `${capitalize(operation.summary)}. ${cancellationEffect(operation)}`, dependsOn: operation.id };
  },
  run: async ({ client, print, status }, { id: ref }) => {
    await cancelOperation(client, { ref }, (event) =>
      event.kind === "warning" ? print(event.message) : status([operationLine(event.operation)]),
    );
    return { kind: "done" };
  },
};
