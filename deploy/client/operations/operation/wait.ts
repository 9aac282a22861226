// Waits for long operations, and fails unless each is known to have succeeded.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { type Operation, Operation_State as State } from "../../../../proto/gen/operations.ts";
import { operationLine, operationTitle } from "../../describe/operation.ts";
import { retry } from "../../follow.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { getOperation } from "../../queries/operations.ts";
import { type Ending, type OperationProgress, followOperations } from "./follow.ts";

const FAILURES_SHOWN_MAX = 20;

export interface OperationWait {
  /** IDs or unique prefixes. Without any, it waits until no operation runs. */
  readonly refs?: readonly string[] | undefined;
}

/**
 * Reports each change of an operation, and its success. Once all have ended, throws FailedPrecondition if one failed,
 * was cancelled or left no outcome. Throws NotFound for an unknown ID before it waits.
 */
export async function waitForOperations(
  client: OperationClient,
  { refs = [] }: OperationWait,
  onProgress: OnProgress<OperationProgress>,
): Promise<void> {
  const failures: string[] = [];
  let omitted = 0;
  const onEnd = (ending: Ending): void => {
    const { operation } = ending;
    if (operation.state === State.SUCCEEDED) onProgress({ kind: "operation", operation });
    else if (failures.length < FAILURES_SHOWN_MAX) failures.push(failureLine(ending));
    else omitted += 1;
  };
  const operations = refs.length === 0 ? undefined : await findAll(client, refs);
  await followOperations(client, { operations, onEnd }, onProgress);
  if (omitted > 0) failures.push(`${omitted} more did not succeed`);
  if (failures.length > 0) throw preconditionError(failures.join("\n"));
}

async function findAll(client: OperationClient, refs: readonly string[]): Promise<readonly Operation[]> {
  const found = new Map<string, Operation>();
  for (const ref of refs) {
    const operation = await retry(client, () => getOperation(client, ref), { isFirstCall: found.size === 0 });
    found.set(operation.id, operation);
  }
  return [...found.values()];
}

function failureLine({ kind, operation }: Ending): string {
  if (kind === "ended") return operationLine(operation);
  return `${operationTitle(operation)} has ended, but the managers no longer have its outcome: see "tsswarm events"`;
}
