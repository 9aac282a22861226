// Limits the long operations to those that a user with stacks may know of. They are derived from the whole state,
// because a drain that only hidden tasks delay has not ended.

import type { OperationKind } from "../../../proto/model/operation.ts";
import type { Operations } from "../../operations/blockers.ts";
import type { Described, Subject } from "../../operations/source.ts";
import type { Scope } from "../../lifecycle/users/scope/scope.ts";

export function scopedOperations(operations: Operations, scope: Scope): Operations {
  return operations.map((source) => ({
    kind: source.kind,
    running: (_view, about) => source.running(scope.view, about).flatMap((each) => shown(scope, source.kind, each)),
    ended: () => source.ended(scope.view).flatMap((each) => shown(scope, source.kind, each)),
  }));
}

function shown<T extends Described>(scope: Scope, kind: OperationKind, operation: T): readonly T[] {
  // A migration's record is in no stack. The grant of a volume does not extend to its backups.
  if (kind === "migration") return [];
  const isBackup = kind === "backup" || kind === "restore-test";
  const sees: Readonly<Record<Subject["kind"], (name: string) => boolean>> = {
    node: () => true,
    stack: (name) => scope.hasStack(name),
    service: (name) => scope.seesService(name),
    volume: (name) => (isBackup ? scope.hasVolume(name) : scope.seesVolume(name)),
  };
  const subjects = operation.subjects.filter((each) => sees[each.kind](each.name));
  const isOwned = (each: Subject): boolean => each.kind !== "node";
  const isClusterWide = !isBackup && !operation.subjects.some(isOwned);
  return isClusterWide || subjects.some(isOwned) ? [{ ...operation, subjects }] : [];
}
