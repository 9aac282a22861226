// Moves the variables that a change deletes or overwrites to the trash, and merges them into the stack's again.

import { SwarmError } from "../../../../proto/base/errors.ts";
import { shortList } from "../../../../proto/base/text.ts";
import { StackEnvironment, VariableSet } from "../../../../proto/gen/stack-variables.ts";
import { StoredSource } from "../../../../proto/gen/stack-versions.ts";
import { currentOf } from "../../../../proto/model/service/releases.ts";
import { checkVariables } from "../../../../proto/model/service/stack-variables.ts";
import { withMeta } from "../../../../proto/model/service/stack.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { type Remover, addCopy, addItem, usesTrash } from "../../services/trash/copies.ts";
import { checkRoomForCopies } from "../../services/trash/room.ts";
import { releasesOf } from "../releases/history.ts";
import { variablesOf } from "../variables/record.ts";

type Entries = ReadonlyMap<string, string>;

interface Change extends Remover {
  readonly stack: string;
  /** Undefined deletes them all. */
  readonly variables: VariableSet | undefined;
  readonly isInDeploy?: boolean;
}

const NAMES_MAX = 10;

/** Call it before the change. */
export function trashVariables(tx: WriteTx, change: Change): void {
  const { isInDeploy = false, newId, stack, variables } = change;
  const [before, after] = [storedIn(tx, stack), entriesOf(variables)];
  // `rollback --with-variables` undoes a deploy, as far as the release before it has the values.
  const released = isInDeploy ? releasedIn(tx, stack) : entriesOf(undefined);
  const lost = [...before].filter(([name, value]) => after.get(name) !== value && released.get(name) !== value);
  const createdAtMs = tx.stackEnvironments.byStack(stack)[0]?.meta.createdAtMs;
  const isTrashed = lost.length > 0 && usesTrash(tx, { ...change, createdAtMs });
  if (isTrashed && [...after].some(([name, value]) => before.get(name) !== value)) checkRoomForCopies(tx, change);
  if (!isTrashed) return;
  const values = Uint8Array.from(VariableSet.encode({ values: Object.fromEntries(lost) }).finish());
  const object = withMeta(StackEnvironment.create({ id: "variables", stack, values }));
  const setId = newId();
  addCopy(tx, { stack, setId }, { kind: "stackEnvironment", object });
  addItem(tx, { ...change, name: `${stack}/variables` }, { setId, part: "variables" });
}

/** The stack's variables with the removed ones, or undefined if it has them all. Throws AlreadyExists. */
export function withRemovedVariables(
  view: ReadTx,
  { removed, stack }: { readonly removed: ReadTx; readonly stack: string },
): VariableSet | undefined {
  const [current, earlier] = [storedIn(view, stack), storedIn(removed, stack)];
  const taken = [...earlier].flatMap(([name, value]) => ((current.get(name) ?? value) === value ? [] : name)).sort();
  if (taken.length > 0)
    throw new SwarmError(
      "AlreadyExists",
      `stack ${stack} now has another value for ${shortList(taken, NAMES_MAX)}, so nothing was restored: ` +
        `move that to the trash with "tsswarm env unset --no-deploy -p ${stack} ${taken.slice(0, NAMES_MAX).join(" ")}", and restore this item by its ID`,
    );
  if (earlier.keys().every((name) => current.has(name))) return undefined;
  const values = Object.fromEntries([...current, ...earlier]);
  checkVariables(values);
  return { values };
}

/** Whether the removed stack has every value that the stack stores now. */
export function hasAllVariables(
  view: ReadTx,
  { removed, stack }: { readonly removed: ReadTx; readonly stack: string },
): boolean {
  const earlier = storedIn(removed, stack);
  return [...storedIn(view, stack)].every(([name, value]) => earlier.get(name) === value);
}

function storedIn(view: ReadTx, stack: string): Entries {
  const stored = variablesOf(view, stack);
  return entriesOf(stored && VariableSet.decode(stored.values));
}

function releasedIn(view: ReadTx, stack: string): Entries {
  const source = currentOf(releasesOf(view, stack))?.source;
  try {
    return entriesOf(source && StoredSource.decode(source).rendering?.stored);
  } catch {
    // Clients may store any bytes, and these hold no values.
    return entriesOf(undefined);
  }
}

function entriesOf(variables: VariableSet | undefined): Entries {
  return new Map(Object.entries(variables?.values ?? {}));
}
