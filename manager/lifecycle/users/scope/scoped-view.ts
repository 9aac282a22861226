// The state without the objects that a user may not know of. A handler that reads it treats them as missing, in its
// lists, filters, counts and lookups by ID prefix alike.

import { KIND_NAMES, type Kind } from "../../../persistence/store/kinds.ts";
import type { Store } from "../../../persistence/store/store.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { withMembers } from "../../../persistence/store/with-update.ts";
import { type Scope, isClusterWide } from "./scope.ts";

type Table = Readonly<Record<string, (key?: unknown) => unknown>>;

/** It is live if the scope's view is. */
export function scopedView(scope: Scope): ReadTx {
  const { view } = scope;
  const tables = Object.fromEntries(
    KIND_NAMES.map((kind) => [`${kind}s`, isClusterWide(kind) ? view[`${kind}s`] : scopedTable(scope, kind)]),
  ) as unknown as ReadTx;
  // Tasks outnumber everything else, so those of other stacks are not visited.
  const all: ReadTx["tasks"]["all"] = () => tables.services.all().flatMap(({ id }) => view.tasks.byService(id));
  return {
    ...tables,
    tasks: { ...tables.tasks, all, count: () => all().length },
    get version() {
      return view.version;
    },
  };
}

/** Only `view` is limited. Transactions and subscribers still get everything. */
export function scopedStore(store: Store, scope: Scope): Store {
  const view = scopedView(scope);
  return withMembers(store, { view: () => view });
}

function scopedTable(scope: Scope, kind: Kind): Table {
  const table = scope.view[`${kind}s`];
  const sees = (object: unknown): boolean => object !== undefined && scope.sees(kind, object as never);
  const filtered = Object.entries(table as unknown as Table).map(([name, list]) => [
    name,
    (key?: unknown) => (list(key) as readonly unknown[]).filter(sees),
  ]);
  return {
    ...(Object.fromEntries(filtered) as Table),
    get: (id) => [table.get(id as string)].find(sees),
    count: () => table.all().filter(sees).length,
  };
}
