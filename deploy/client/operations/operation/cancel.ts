// Cancels a long operation, and waits until it has undone its work.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { type Operation, Operation_State as State } from "../../../../proto/gen/operations.ts";
import { notCancellableText } from "../../describe/cancellation.ts";
import { operationLine } from "../../describe/operation.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { getOperation } from "../../queries/operations.ts";
import { followRollback } from "../stack/stop.ts";
import { type Ending, type OperationProgress, followOperations } from "./follow.ts";

export interface OperationCancellation {
  /** An ID or a unique prefix. */
  readonly ref: string;
  /** Returns once the managers have accepted the cancellation. */
  readonly detach?: boolean | undefined;
}

/** Returns the operation's ID. Throws FailedPrecondition if it cannot be cancelled, or ends in another way after all. */
export async function cancelOperation(
  client: OperationClient,
  { detach = false, ref }: OperationCancellation,
  onProgress: OnProgress<OperationProgress>,
): Promise<string> {
  const operation = await findCancellable(client, ref);
  const { id, kind, subjects } = operation;
  await (await client.control()).cancelOperation({ ref: id }, { signal: client.signal });
  if (kind === "deploy" && subjects[0] !== undefined) {
    // Only the deployment shows whether its rollback succeeds, and which backup schedules that ends.
    await followRollback(client, { name: subjects[0].name, requestId: "", detach }, (event) => {
      if (event.kind === "warning") onProgress(event);
    });
  } else if (!detach) await followOperations(client, { operations: [operation], onEnd: checkCancelled }, onProgress);
  return id;
}

/** Throws NotFound, or FailedPrecondition with what to do instead. */
export async function findCancellable(client: OperationClient, ref: string): Promise<Operation> {
  const operation = await getOperation(client, ref);
  if (operation.state !== State.RUNNING) throw tooLate(operation);
  if (!operation.cancellable) throw preconditionError(notCancellableText(operation));
  return operation;
}

/** The managers have accepted the cancellation, so an operation whose record they then delete counts as cancelled. */
function checkCancelled({ kind, operation }: Ending): void {
  if (kind === "ended" && operation.state !== State.CANCELLED) throw tooLate(operation);
}

function tooLate(operation: Operation): Error {
  const prefix = operation.state === State.SUCCEEDED ? "it is too late to cancel: " : "";
  return preconditionError(prefix + operationLine(operation));
}
