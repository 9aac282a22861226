// The texts about long operations that the CLI and the dashboard share. Pure.

import { type Operation, type OperationSubject, Operation_State as State } from "../../../proto/gen/operations.ts";

/** Stands for the subjects of an operation that has none. */
export const WHOLE_CLUSTER = "cluster";

export function subjectText({ kind, name }: OperationSubject): string {
  return `${kind} ${name}`;
}

/** "volume data, node w2" */
export function subjectsText({ subjects }: Operation): string {
  return subjects.map(subjectText).join(", ") || WHOLE_CLUSTER;
}

/** "move-3f9a1c2e (volume data, node w2)" */
export function operationTitle(operation: Operation): string {
  return `${operation.id} (${subjectsText(operation)})`;
}

/** One line with what a running operation does and waits for, or with its outcome. */
export function operationLine(operation: Operation): string {
  const { error, id, state, summary, waiting } = operation;
  switch (state) {
    case State.RUNNING:
      return `${id}: ${summary}${waiting === "" ? "" : `, waiting for ${waiting}`}`;
    case State.SUCCEEDED:
      return `${operationTitle(operation)} succeeded`;
    case State.CANCELLED:
      return `${operationTitle(operation)} was cancelled`;
    case State.FAILED:
      return `${operationTitle(operation)} failed${error === "" ? "" : `: ${error}`}`;
  }
}
