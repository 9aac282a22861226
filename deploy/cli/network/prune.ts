// `tsswarm network prune`.

import { asWarning } from "../../../proto/base/warning.ts";
import { checkPruneFilters } from "../../../proto/model/prune-filters.ts";
import { confirmed } from "../confirm.ts";
import type { Context } from "../context.ts";
import { type PruneOptions, filtersOf } from "../options.ts";
import { printPruned } from "../pruned.ts";

const WARNING = asWarning(
  "deletion-requested",
  "WARNING! This will remove all custom networks not used by at least one service or container.",
);

export async function pruneNetworks(context: Context, options: PruneOptions): Promise<void> {
  const filters = filtersOf(options.filter);
  checkPruneFilters(filters, context.now());
  if (options.force !== true && !(await confirmed(context, WARNING))) return;
  printPruned(context, { what: "networks", lines: await (await context.networks()).prune(filters) });
}
