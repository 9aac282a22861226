// Says what cancelling a long operation does, or what to do instead. The managers decide whether one can be cancelled. Pure.

import type { Operation } from "../../../proto/gen/operations.ts";
import type { OperationKind } from "../../../proto/model/operation.ts";

/** A newer leader can send other kinds, so every kind has a fallback. */
type ByKind<Value> = Readonly<Record<string, Value | undefined>> & Readonly<Partial<Record<OperationKind, Value>>>;

const EFFECTS: ByKind<string> = {
  deploy: "What it changed is rolled back, and what it created is removed. Data that its tasks wrote to volumes stays.",
  drain: "The node gets its earlier availability back. Tasks and volumes that have already moved stay where they are.",
  move: "The data stays on the node that it is being moved from.",
  upgrade: "Every node that has been upgraded is rolled back to the previous version, and restarts its daemon.",
  reboot: "The current node finishes its reboot, and no other starts.",
};

/** Each takes the name of the operation's first subject. */
const ALTERNATIVES: ByKind<(name: string) => string> = {
  update: (name) => `run "tsswarm service rollback ${name}" or "tsswarm service pause ${name}"`,
  drain: (name) => `run "tsswarm node update --availability active ${name}" to let the node take tasks again`,
  "role-change": (name) => `reverse it with "tsswarm node promote ${name}" or "tsswarm node demote ${name}"`,
  migration: (name) => `finish it with "tsswarm migrate stack ${name}", or undo it with "tsswarm migrate back ${name}"`,
};

export function cancellationEffect({ kind }: Pick<Operation, "kind">): string {
  return EFFECTS[kind] ?? "Cancelling stops it.";
}

export function notCancellableText({ id, kind, subjects: [subject], summary }: Operation): string {
  const alternative = subject && ALTERNATIVES[kind]?.(subject.name);
  return `${id} cannot be cancelled (${summary}): ${alternative ?? `wait for it with "tsswarm operation wait ${id}"`}`;
}
