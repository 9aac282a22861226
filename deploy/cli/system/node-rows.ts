// Prints the results of a command with --cluster, a row for each node.

import type { NodeResult } from "../../client/each-node.ts";
import { type Context, inform } from "../context.ts";
import { type Columns, type ListOptions, type Row, printList } from "../format/list.ts";

interface NodeRows<T> {
  readonly results: readonly NodeResult<T>[];
  readonly columns: Columns;
  readonly rowOf: (result: T) => Row;
}

/** Exits with 1 if a node has no result. */
export function printNodeRows<T>(context: Context, list: NodeRows<T>, options: ListOptions): void {
  const { columns, results, rowOf } = list;
  const unknown = Object.fromEntries(columns.map(([, field]) => [field, "-"]));
  const rows = results.map(({ error = "", node, result }) => ({
    Node: node,
    ...(result === undefined ? unknown : rowOf(result)),
    Error: error,
  }));
  printList(context, { rows, columns: [["NODE", "Node"], ...columns], id: "Node" }, options);
  for (const { error, node } of results.filter(({ result }) => result === undefined)) {
    inform(context, `Error: no result from node ${node}: ${error}`);
    context.exit(1);
  }
}
