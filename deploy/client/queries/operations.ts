// Reads the cluster's long operations, such as deploys, drains and upgrades.

import { hasReason, isSwarmError, rewrap } from "../../../proto/base/errors.ts";
import type { Filter } from "../../../proto/gen/control.ts";
import type { Operation } from "../../../proto/gen/operations.ts";
import { type FilterTable, compileFilters, oneOf } from "../../../proto/model/filters.ts";
import { OPERATION_KINDS } from "../../../proto/model/operation.ts";
import type { OperationClient } from "../operation.ts";

type Reader = Pick<OperationClient, "control" | "signal">;

function bySubject(kind: string): (name: string) => (operation: Operation) => boolean {
  return (name) => (operation) => operation.subjects.some((each) => each.kind === kind && each.name === name);
}

const FILTERS: FilterTable<Operation> = {
  id: (prefix) => (operation) => operation.id.startsWith(prefix),
  kind: oneOf("kind", OPERATION_KINDS, ({ kind }) => kind),
  node: bySubject("node"),
  service: bySubject("service"),
  stack: bySubject("stack"),
  volume: bySubject("volume"),
};

/** Returns the running operations, oldest first. Throws InvalidArgument for an invalid filter. */
export async function listOperations(
  client: Reader,
  { filters = [] }: { readonly filters?: readonly Filter[] | undefined } = {},
): Promise<readonly Operation[]> {
  const matches = compileFilters(filters, FILTERS);
  const control = await client.control();
  const { operations } = await control.listOperations({}, { signal: client.signal }).catch(explainOldManager);
  return operations.filter(matches);
}

/** Also finds one that has ended, while its record lasts. `ref` is an ID or a unique prefix. Throws NotFound. */
export async function getOperation(client: Reader, ref: string): Promise<Operation> {
  const control = await client.control();
  return control.getOperation({ ref }, { signal: client.signal }).catch(explainOldManager);
}

/** Managers of the preceding release lack these calls, but have each feature's own. */
function explainOldManager(error: unknown): never {
  if (!isSwarmError(error) || !hasReason(error, "unimplemented")) throw error;
  throw rewrap(
    error,
    'operations cannot be shown until all managers are upgraded: use "tsswarm stack wait", "tsswarm volume operations" or "tsswarm system upgrade --status"',
  );
}
