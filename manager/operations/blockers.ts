// Applies the conflict table: finds the running operations that keep another from starting.

import { SwarmError } from "../../proto/base/errors.ts";
import { because } from "../../proto/base/reason.ts";
import type { OperationKind } from "../../proto/model/operation.ts";
import type { ReadTx } from "../persistence/store/tx.ts";
import { CONFLICTS, type StartKind } from "./conflicts.ts";
import { type OperationSource, type Running, type Subject, operationId } from "./source.ts";

/** The sources to ask. The leader supplies those of all features. */
export type Operations = readonly OperationSource[];

export interface Start {
  readonly kind: StartKind;
  readonly subject?: Subject;
  /** The leader starts it by itself. */
  readonly isAutomatic?: boolean;
  /** The kinds that the user has explicitly overridden. */
  readonly overrides?: readonly OperationKind[];
}

export interface Blocker extends Running {
  readonly kind: OperationKind;
  readonly verdict: "waits" | "rejected";
}

/** In the order of the sources. */
export function blockersOf(operations: Operations, view: ReadTx, start: Start): readonly Blocker[] {
  const { isAutomatic = false, overrides = [], subject } = start;
  return operations.flatMap((source) => {
    const { kind } = source;
    const { ifActive = false, ifShared = false, verdict } = CONFLICTS[start.kind][kind];
    if (verdict === "runs" || (verdict === "yields" && !isAutomatic) || overrides.includes(kind)) return [];
    return source
      .running(view, ifShared ? subject : undefined)
      .filter((other) => (!ifShared || hasSubject(other, subject)) && !(ifActive && other.isPassive === true))
      .map((other): Blocker => ({ ...other, kind, verdict: verdict === "rejected" ? verdict : "waits" }));
  });
}

/** Throws FailedPrecondition with the reason "operation-running" if the table rejects the start. */
export function checkStart(operations: Operations, view: ReadTx, start: Start): void {
  const blocker = blockersOf(operations, view, start).find(({ verdict }) => verdict === "rejected");
  if (blocker !== undefined) throw blockedError(blocker);
}

export function blockedError(blocker: Blocker, message: string = explain(blocker)): SwarmError {
  const { kind } = blocker;
  const reason = because("operation-running", { id: operationId(kind, blocker), kind });
  return new SwarmError("FailedPrecondition", message, { reason });
}

/** Names the operation, and what the user can do about it. */
export function explain(blocker: Blocker): string {
  const id = operationId(blocker.kind, blocker);
  const cancel = blocker.cancel === undefined ? "" : `, or stop it with "tsswarm operation cancel ${id}"`;
  const wait = `try again when that has finished, which "tsswarm operation wait ${id}" waits for${cancel}`;
  return `${describe(blocker)}: ${blocker.advice ?? wait}`;
}

/** For the status of an operation that waits. */
export function describeWait({ advice, summary }: Running): string {
  return advice === undefined ? summary : `${summary}: ${advice}`;
}

export function describe({ lastError = "", summary }: Running): string {
  return lastError === "" ? summary : `${summary} (the last attempt failed: ${lastError})`;
}

function hasSubject({ subjects }: Running, subject: Subject | undefined): boolean {
  return subjects.some(({ kind, name }) => kind === subject?.kind && name === subject.name);
}
