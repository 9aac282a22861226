// A table that shows its rows in portions, and as a list of records on a phone.

import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";

const PORTION = 100;

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row) => ComponentChildren;
  /** "number" aligns right, and "wide" takes the remaining width. */
  readonly class?: "number" | "wide" | "mono" | "nowrap";
}

export interface TableProps<Row> {
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  readonly keyOf: (row: Row) => string;
  /** Shown instead of a table without rows. */
  readonly empty: ComponentChildren;
}

export function Table<Row>({ columns, empty, keyOf, label, rows }: TableProps<Row>): VNode {
  const [count, setCount] = useState(PORTION);
  if (rows.length === 0) return <>{empty}</>;
  return (
    <>
      <table class="table" aria-label={label}>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column.title} scope="col" class={column.class}>
                {column.title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.slice(0, count).map((row) => (
            <tr key={keyOf(row)}>
              {columns.map((column) => (
                <td key={column.title} class={column.class} data-title={column.title}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {rows.length > count && (
        <div class="table-more">
          Showing {count} of {rows.length}
          <button type="button" onClick={() => setCount(count * 2)}>
            Show more
          </button>
        </div>
      )}
    </>
  );
}
