// Applies migrations to a store in bounded transactions. The only record of progress is the cluster's `migratedLevel`,
// which is written last, so a run may stop anywhere and the next one does the rest.

import { equalValues } from "../../../proto/base/equal.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import type { Feature } from "../../../proto/model/feature-finder.ts";
import { LEVEL } from "../../../proto/model/levels.ts";
import { MIGRATED_LEVEL, isMigrated } from "../../../proto/model/migrated.ts";
import { KIND_NAMES, type Kind, type Objects } from "../../persistence/store/kinds.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { Reads, WriteTx, Writes } from "../../persistence/store/tx.ts";
import { MIGRATIONS } from "./list.ts";
import type { Migration } from "./migration.ts";

/** Leaves room for the cluster's object, which is written when the level rises. */
const CHANGES_MAX = DEFAULTS.transactionChangesMax / 2;

/**
 * Raising `migratedLevel` needs this feature. It locks out older managers, which would write more objects in their old
 * forms.
 */
export const END_OF_MIGRATIONS: Feature = { ...MIGRATED_LEVEL, level: LEVEL };

interface Work {
  readonly migration: Migration;
  readonly kind: Kind;
  readonly id: string;
  /** Set if the object is to be created. */
  readonly added?: Objects[Kind];
}

/**
 * Runs the migrations that may run now. Returns false if others must wait for the end of the upgrade. Throws like
 * `Store.update`, or FailedPrecondition if a migration is faulty.
 */
export async function migrateState(store: Store, list: readonly Migration[] = MIGRATIONS): Promise<boolean> {
  const queue: Work[] = [];
  for (;;) {
    const outcome = await store.update((tx) => step(tx, queue, list));
    if (outcome !== "more") return outcome === "done";
  }
}

function step(tx: WriteTx, queue: Work[], list: readonly Migration[]): "more" | "waiting" | "done" {
  const [cluster] = tx.clusters.all();
  if (cluster === undefined || isMigrated(tx, LEVEL)) return "done";
  if (queue.length === 0) {
    const mayRise = tx.allows(END_OF_MIGRATIONS);
    const due = list.filter(({ level, when }) => !isMigrated(tx, level) && (mayRise || when === "at once"));
    const found = nextWork(tx, due);
    for (const work of found) queue.push(work);
    if (found.length === 0) {
      if (!mayRise) return "waiting";
      // The same transaction found nothing left, so no object that was written meanwhile is missed.
      tx.require(END_OF_MIGRATIONS);
      tx.clusters.update({ ...cluster, migratedLevel: LEVEL });
      return "done";
    }
  }
  for (let work = queue.at(-1); work !== undefined && apply(tx, work); work = queue.at(-1)) queue.pop();
  return "more";
}

/** The work of the first migration that has any, because later ones may rely on its result. */
function nextWork(tx: WriteTx, due: readonly Migration[]): readonly Work[] {
  for (const migration of due) {
    const additions = KIND_NAMES.flatMap((kind) =>
      [...(migration.additions?.[kind]?.(tx) ?? [])]
        .filter(({ id }) => tableOf(tx, kind).get(id) === undefined)
        .map((added) => ({ migration, kind, id: added.id, added })),
    );
    if (additions.length > 0) return additions;
    const found = KIND_NAMES.filter((kind) => kind in migration.changes)
      .flatMap((kind) =>
        tableOf(tx, kind)
          .all()
          .map(({ id }) => ({ migration, kind, id })),
      )
      .filter((work) => changed(tx, work) !== undefined);
    if (found.length > 0) return found;
  }
  return [];
}

/** Returns false if the transaction is full. */
function apply(tx: WriteTx, work: Work): boolean {
  const object = work.added ?? changed(tx, work);
  if (object === undefined) return true;
  if (tx.changeCount > 0 && !tx.fits(CHANGES_MAX, [object])) return false;
  if (work.added !== undefined) {
    tableOf(tx, work.kind).create(object);
    return true;
  }
  // Passes measure their deadlines from the time of the last update, which a migration must not move.
  tableOf(tx, work.kind).rewrite(object);
  if (changed(tx, work) !== undefined)
    throw preconditionError(`migration "${work.migration.name}" keeps changing ${work.kind} ${work.id}`);
  return true;
}

/** Undefined if the object is gone or has its new form. */
function changed(tx: WriteTx, { id, kind, migration }: Work): Objects[Kind] | undefined {
  const before = tableOf(tx, kind).get(id);
  const after = before && migration.changes[kind]?.(before as never, tx);
  return after === before || equalValues(before, after) ? undefined : after;
}

function tableOf(tx: WriteTx, kind: Kind): Reads<Objects[Kind]> & Writes<Objects[Kind]> {
  return tx[`${kind}s`];
}
