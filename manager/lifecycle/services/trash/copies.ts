// Stores copies of a stack's objects before they are removed. The copies may take several transactions, so the item that
// makes them restorable is added last, together with the removal.

import { defined } from "../../../../proto/base/assert.ts";
import { type SwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import type { Random } from "../../../../proto/base/random.ts";
import { StoreChange } from "../../../../proto/gen/control.ts";
import type { TrashItem } from "../../../../proto/gen/trash.ts";
import { TrashedObject, TrashedStack } from "../../../../proto/gen/trashed-stacks.ts";
import { TRASH } from "../../../../proto/model/features.ts";
import { newId } from "../../../../proto/model/ids.ts";
import { withMeta } from "../../../../proto/model/service/stack.ts";
import { limitedUser } from "../../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../../proto/model/users/user.ts";
import type { CallContext } from "../../../../proto/rpc/caller.ts";
import type { NewId } from "../../../mechanisms/passes/pass.ts";
import { addToTrash } from "../../../mechanisms/trash/items.ts";
import { type KindAndObject, messageOf } from "../../../persistence/store/events.ts";
import type { Store } from "../../../persistence/store/store.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { expiryOf } from "../ownership/stack-expiry.ts";
import { PAYLOADS } from "./contents.ts";

export interface Remover {
  /** Set for a deployer. */
  readonly user: NormalizedUser | undefined;
  readonly newId: NewId;
}

export interface CopySet {
  readonly stack: string;
  readonly setId: string;
}

/** Docker's CLI removes a stack object by object. Removals that follow a copy within this time are part of it. */
export const ONE_REMOVAL_MS = 600_000;
const OBJECTS_AT_ONCE = 100;

export function removerOf({ random }: { readonly random: Random }, context: CallContext): Remover {
  return { user: limitedUser(context), newId: () => newId(random) };
}

/**
 * Whether what is removed from the stack goes to the trash. `stack` is empty for a secret or config without one. Nothing
 * can be stored there during an upgrade, so a deployer then gets FailedPrecondition. An admin, who could purge it anyway,
 * can still remove a stack that does harm.
 */
export function usesTrash(
  tx: WriteTx,
  {
    createdAtMs = Infinity,
    stack,
    user,
  }: Pick<Remover, "user"> & { readonly stack: string; readonly createdAtMs?: number | undefined },
): boolean {
  const expiry = expiryOf(tx, stack);
  // An object that was created before the expiry may be what is left of an earlier stack.
  const isPreview = expiry !== undefined && expiry.sinceMs > 0 && createdAtMs >= expiry.meta.createdAtMs;
  if (isPreview) return false;
  if (tx.allows(TRASH) || user === undefined) return tx.allows(TRASH);
  throw preconditionError(
    `this could not be undone, because stack ${stack} has no trash until the cluster's upgrade is finished: wait for that, or ask an admin`,
  );
}

export function hasCopy(view: ReadTx, setId: string, { id }: { readonly id: string }): boolean {
  return view.trashedObjects.get(`${setId}-${id}`) !== undefined;
}

export async function storeCopies(store: Store, set: CopySet, originals: readonly KindAndObject[]): Promise<void> {
  let rest = originals;
  const storeSome = (tx: WriteTx): number => {
    for (const [index, original] of rest.entries()) {
      const records = recordsOf(tx, set, original);
      if (index > 0 && !tx.fits(OBJECTS_AT_ONCE, records)) return index;
      for (const record of records) tx.trashedObjects.create(withMeta(record));
    }
    return rest.length;
  };
  while (rest.length > 0) rest = rest.slice(await store.update(storeSome));
}

export function addCopy(tx: WriteTx, set: CopySet, original: KindAndObject): void {
  for (const record of recordsOf(tx, set, original)) tx.trashedObjects.create(withMeta(record));
}

export function addItem(
  tx: WriteTx,
  { name, newId: id, stack }: Omit<Remover, "user"> & Pick<TrashItem, "name" | "stack">,
  value: Partial<TrashedStack>,
): void {
  const content = { $case: "deployed", value: TrashedStack.create(value) } as const;
  addToTrash(tx, { id: id(), name, stack, content });
}

/** `subject` is such as "stack shop". */
export function changedMeanwhile(subject: string): SwarmError {
  return preconditionError(`another command has just changed ${subject}, so this one changed nothing: run it again`);
}

/** The copy, and its payload unless the stack has an equal one. They are compared, because a hash would reveal a weak secret. */
function recordsOf(view: ReadTx, { setId, stack }: CopySet, { kind, object }: KindAndObject): readonly TrashedObject[] {
  const id = `${setId}-${object.id}`;
  const field = PAYLOADS[kind];
  const rest = field === undefined ? object : { ...object, [field]: new Uint8Array(0) };
  const encoded = StoreChange.encode({ ...StoreChange.create(), object: messageOf(kind, rest) }).finish();
  const copy = TrashedObject.create({ id, stack, setId, kind, data: Uint8Array.from(encoded) });
  if (field === undefined) return [copy];
  const data = defined(Reflect.get(object, field) as Uint8Array | undefined, "the payload of an object");
  const same = view.trashedObjects
    .byStack(stack)
    .find((each) => each.setId === "" && each.data.length === data.length && Buffer.compare(each.data, data) === 0);
  const payload = same ?? TrashedObject.create({ id: `${id}-payload`, stack, data });
  return [{ ...copy, payloadId: payload.id }, ...(same === undefined ? [payload] : [])];
}
