// Lists the trash.

import type { Filter } from "../../../proto/gen/control.ts";
import type { TrashRow } from "../../../proto/gen/trash-control.ts";
import { type FilterTable, compileFilters, oneOf } from "../../../proto/model/filters.ts";
import { TRASH_KINDS } from "../../../proto/model/trash.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import type { OperationClient } from "../operation.ts";

const FILTERS: FilterTable<TrashRow> = {
  id: (value) => (row) => row.id.startsWith(value),
  kind: oneOf("kind", TRASH_KINDS, ({ kind }) => kind),
  name: (value) => (row) => row.name.includes(value),
  node: (value) => (row) => row.nodes.includes(value),
  stack: (value) => (row) => row.stack === value,
};

/** Newest first. Throws NotFound if `ref`, a name or an ID, matches nothing. */
export async function listTrash(
  client: Pick<OperationClient, "control" | "signal">,
  { filters = [], ref = "" }: { readonly filters?: readonly Filter[]; readonly ref?: string } = {},
): Promise<readonly TrashRow[]> {
  const matches = compileFilters(filters, FILTERS);
  const control = await client.control();
  const { rows } = await collectPages(control.listTrash({ ref }, { signal: client.signal }));
  return rows.filter(matches);
}
