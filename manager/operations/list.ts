// Lists and finds operations in the form that the cluster API returns.

import { invalid, notFound, preconditionError } from "../../proto/base/errors.ts";
import { type Operation, Operation_State as State } from "../../proto/gen/operations.ts";
import type { OperationKind } from "../../proto/model/operation.ts";
import type { ReadTx } from "../persistence/store/tx.ts";
import type { Operations } from "./blockers.ts";
import { type CancelCall, type Described, type Ended, type Running, operationId } from "./source.ts";

const REF_LENGTH_MAX = 64;
/** With the limit on subjects, this keeps a list within one gRPC message. */
const LISTED_MAX = 1_000;
const SUBJECTS_MAX = 40;

export interface Found {
  readonly operation: Operation;
  readonly cancel?: CancelCall | undefined;
}

/** The oldest come first. */
export function listOperations(operations: Operations, view: ReadTx): readonly Operation[] {
  return allRunning(operations, view)
    .map(({ operation }) => operation)
    .sort((a, b) => a.startedAtMs - b.startedAtMs || (a.id < b.id ? -1 : 1))
    .slice(0, LISTED_MAX);
}

/** A prefix selects only among the running operations, which are those that a user can list. Throws NotFound. */
export function findOperation(operations: Operations, view: ReadTx, ref: string): Found {
  if (ref === "" || ref.length > REF_LENGTH_MAX) throw invalid("invalid operation: expected an ID or an ID prefix");
  const [running, ...others] = allRunning(operations, view).filter(({ operation }) => operation.id.startsWith(ref));
  if (others.length > 0) throw invalid(`operation ${ref} is ambiguous (${others.length + 1} matches found)`);
  if (running !== undefined) return running;
  for (const source of operations.filter(({ kind }) => ref.startsWith(`${kind}-`))) {
    const ended = source.ended(view).find((each) => operationId(source.kind, each) === ref);
    if (ended !== undefined) return { operation: fromEnded(source.kind, ended) };
  }
  throw notFound(`operation ${ref} not found: "tsswarm operation ls" lists those that are running`);
}

/** Throws FailedPrecondition if the operation has ended or cannot be cancelled. */
export function cancelCallOf({ cancel, operation }: Found): CancelCall {
  if (cancel !== undefined) return cancel;
  const { id, state, summary } = operation;
  throw preconditionError(
    state === State.RUNNING ? `operation ${id} cannot be cancelled now: ${summary}` : `operation ${id} has ended`,
  );
}

function allRunning(operations: Operations, view: ReadTx): readonly Found[] {
  return operations.flatMap((source) =>
    source.running(view).map((each) => ({ operation: fromRunning(source.kind, each), cancel: each.cancel })),
  );
}

function fromRunning(kind: OperationKind, running: Running): Operation {
  return { ...fromDescribed(kind, running), waiting: running.waiting ?? "", cancellable: running.cancel !== undefined };
}

function fromEnded(kind: OperationKind, ended: Ended): Operation {
  const { outcome } = ended;
  if (typeof outcome === "object") return { ...fromDescribed(kind, ended), state: State.FAILED, error: outcome.error };
  return { ...fromDescribed(kind, ended), state: outcome === "succeeded" ? State.SUCCEEDED : State.CANCELLED };
}

function fromDescribed(kind: OperationKind, described: Described): Operation {
  const { author = "", startedAtMs = 0, subjects, summary } = described;
  return {
    id: operationId(kind, described),
    kind,
    subjects: subjects.slice(0, SUBJECTS_MAX),
    author,
    startedAtMs,
    summary,
    waiting: "",
    cancellable: false,
    state: State.RUNNING,
    error: "",
  };
}
