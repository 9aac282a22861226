// When a deployment hands data from one service to another, finds the service that must stop writing before the other
// gets its spec, in either direction.

import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { Action, type NormalizedStep } from "../../../../proto/model/service/stack.ts";
import { isUpdateInProgress } from "../../../../proto/model/service/update-plan.ts";
import { type Note, compose } from "../../../../proto/model/note.ts";
import { liveService } from "../../../persistence/store/lookups.ts";
import { type Write, currentWrites, overlapsOf, without, writesOf } from "../../../mechanisms/volumes/shared-data.ts";
import type { Turn } from "./turn.ts";

/** The earlier step whose service still writes to data that it hands to this one, or may yet roll back to doing so. */
export function awaitedGiver(turn: Turn, step: NormalizedStep): NormalizedStep | undefined {
  const { tx } = turn;
  const ours = gainedBy(turn, step, step.service && normalizeServiceSpec(step.service));
  if (ours.length === 0 || step.after.length === 0) return undefined;
  return turn.steps().find((other) => {
    const service = step.after.includes(other.position) ? liveService(tx, other.objectId) : undefined;
    if (service === undefined) return false;
    const mayReturn = isUpdateInProgress(service.updateStatus) ? writesOf(specBefore(other)) : [];
    const theirs = without([...currentWrites(tx, service), ...mayReturn], writesOf(service.spec));
    return overlapsOf(tx, { ours, theirs }).length > 0;
  });
}

/** The steps whose services still write to data that a rollback returns to this one. */
export function awaitedTakers(turn: Turn, step: NormalizedStep): readonly NormalizedStep[] {
  const { tx } = turn;
  const ours = gainedBy(turn, step, specBefore(step));
  if (ours.length === 0) return [];
  return turn.steps().filter((other) => {
    if (!other.after.includes(step.position)) return false;
    if (other.action !== Action.CREATE && other.specBefore === undefined) return false;
    // A removed service need not fail the rollback, because a single writer waits for its tasks (volumes/writers.ts).
    const service = turn.isOverdue ? liveService(tx, other.objectId) : tx.services.get(other.objectId);
    const theirs = without(currentWrites(tx, service), writesOf(specBefore(other)));
    return overlapsOf(tx, { ours, theirs }).length > 0;
  });
}

export function unreleasedText({ name }: NormalizedStep): Note {
  return compose(`service ${name} has not released its data`);
}

function gainedBy({ tx }: Turn, step: NormalizedStep, spec: NormalizedServiceSpec | undefined): readonly Write[] {
  return without(writesOf(spec), writesOf(liveService(tx, step.objectId)?.spec));
}

function specBefore(step: NormalizedStep): NormalizedServiceSpec | undefined {
  return step.specBefore && normalizeServiceSpec(step.specBefore);
}
