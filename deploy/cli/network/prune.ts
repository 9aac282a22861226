// `tsswarm network prune`.

import { checkPruneFilters } from "../../../proto/model/prune-filters.ts";
import { confirmed } from "../confirm.ts";
import { type Context, print } from "../context.ts";
import { filtersQuery } from "../engine/query.ts";
import { filtersOf } from "../options.ts";
import { engineIfAny, isOnManager } from "./machine.ts";

const WARNING = "WARNING! This will remove all custom networks not used by at least one service or container.";

export async function pruneNetworks(
  context: Context,
  options: { readonly filter?: readonly string[]; readonly force?: boolean },
): Promise<void> {
  const filters = filtersOf(options.filter);
  checkPruneFilters(filters, context.now());
  if (options.force !== true && !(await confirmed(context, WARNING))) return;
  const engine = await engineIfAny(context);
  const query = { filters: filtersQuery(options.filter) };
  const pruned = await engine?.call<{ readonly NetworksDeleted: string[] | null }>("POST /networks/prune", { query });
  const names = pruned?.NetworksDeleted ?? [];
  // The API prunes the cluster's networks too. A daemon without it has no others.
  while (engine === undefined && (await isOnManager(context))) {
    const control = await context.control();
    const { removed } = await control.pruneNetworks({ filters }, { signal: context.signal });
    if (removed.length === 0) break;
    names.push(...removed);
  }
  if (names.length > 0) print(context, `Deleted Networks:\n${names.join("\n")}\n\n`);
}
