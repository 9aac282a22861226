// The rule for protected stacks. It prevents accidents and is no access control, because any deployer of a stack can
// type its name. Admins are exempt, so only manager/control/deployer/ applies it.

import { preconditionError } from "../../../proto/base/errors.ts";
import { because } from "../../../proto/base/reason.ts";
import { DeploymentState } from "../../../proto/model/service/stack.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/** Something that a request does to a stack. */
export interface Destruction {
  readonly stack: string;
  /** The subject of "... needs its name", such as "removing volume shop_data". */
  readonly what: string;
}

/** It is right even if the leader has yet to record the rollback of the deploy that protected the stack. */
export function isProtected(view: ReadTx, stack: string): boolean {
  const [record] = view.stackProtections.byStack(stack);
  return record !== undefined && view.deployments.get(record.deploymentId)?.state !== DeploymentState.ROLLED_BACK;
}

/** Throws FailedPrecondition, with the reason "stack-protected", if the stack is protected and its name was not typed. */
export function requireUnprotected(view: ReadTx, { stack, what }: Destruction, typedNames: readonly string[]): void {
  if (!isProtected(view, stack) || typedNames.includes(stack)) return;
  throw preconditionError(
    `stack ${stack} is protected, so ${what} needs its name: run the tsswarm command with --confirm ${stack}, or ask an admin`,
    because("stack-protected", { stack }),
  );
}
