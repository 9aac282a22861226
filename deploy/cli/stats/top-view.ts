// Formats `tsswarm top`: nodes and services, busiest first, truncated to the terminal's size. Pure.

import { printTimestamp } from "../../../proto/base/timestamp.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import { labeled } from "../../../proto/base/warning.ts";
import { totalUsage } from "../../../proto/model/monitoring/stats.ts";
import { ellipsis } from "../format/ellipsis.ts";
import { type Columns, type Row, formatList } from "../format/list.ts";
import type { StatsEntry, ClusterStats } from "../../client/queries/stats.ts";
import { displayWidth } from "../../client/describe/width.ts";
import { NODE_COLUMNS, nodeRow, serviceColumns, serviceRow } from "./rows.ts";
import { type Sort, SORT_VALUES } from "./sort.ts";
import { showsTraffic } from "./traffic.ts";

type Size = Readonly<Record<"columns" | "rows", number>>;

const WARNINGS_MAX = 3;

/**
 * With the terminal's `size`, the output fits it and includes key help and warnings. Without it, all rows and columns
 * are shown.
 */
export function topLines(
  found: ClusterStats,
  { nowMs, size, sort }: { readonly sort: Sort; readonly nowMs: number; readonly size?: Size },
): readonly string[] {
  const { columns, rows } = size ?? { columns: Infinity, rows: Infinity };
  const sorted = (entries: readonly StatsEntry[]): readonly StatsEntry[] =>
    entries.toSorted((a, b) => SORT_VALUES[sort](b.usage) - SORT_VALUES[sort](a.usage));
  const { tasks } = totalUsage(found.nodes.map(({ usage }) => usage));
  const warnings = cut(
    found.warnings.map((each) => sanitizeLine(labeled(each, "warning"))),
    WARNINGS_MAX,
  );
  const withTraffic = showsTraffic(found.services);
  const keys = `Sort: c CPU, m memory, n connections${withTraffic ? ", r requests, e errors, l latency" : ""}. q quits.`;
  const head = [
    `${printTimestamp(nowMs)}   Nodes: ${found.nodes.length}   Services: ${found.services.length}   Tasks: ${tasks}   By: ${sort}`,
    ...(size === undefined ? [] : [keys, ...warnings]),
  ];
  const nodes = narrowed(sorted(found.nodes).map(nodeRow), [nameColumn("NODE", columns), ...NODE_COLUMNS], columns);
  const services = narrowed(
    sorted(found.services).map((entry) => serviceRow(entry, withTraffic)),
    [nameColumn("SERVICE", columns), ...serviceColumns(withTraffic)],
    columns,
  );
  const room = rows - head.length - 2;
  const upper = cut(nodes, Math.max(Math.floor(room / 2), room - services.length));
  return [...head, "", ...upper, "", ...cut(services, room - upper.length)]
    .slice(0, rows)
    .map((line) => line.slice(0, columns));
}

function nameColumn(heading: string, width: number): Columns[number] {
  return [heading, "Name", (row) => ellipsis(String(row["Name"]), Math.ceil(width / 3))];
}

/** Drops columns from the right until the table fits. */
function narrowed(rows: readonly Row[], columns: Columns, width: number): readonly string[] {
  const lines = formatList({ rows, columns, id: "Name" }, {}).trimEnd().split("\n");
  const fits = columns.length === 1 || lines.every((line) => displayWidth(line) <= width);
  return fits ? lines : narrowed(rows, columns.slice(0, -1), width);
}

function cut(lines: readonly string[], max: number): readonly string[] {
  if (lines.length <= max) return lines;
  return max < 3 ? lines.slice(0, 2) : [...lines.slice(0, max - 1), `(${lines.length - max + 1} more)`];
}
