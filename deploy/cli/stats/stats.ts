// `service stats` and `node stats`: shows a live table or past usage.

import { notFound } from "../../../proto/base/errors.ts";
import { printTimestamp } from "../../../proto/base/timestamp.ts";
import { asWarning, labeled } from "../../../proto/base/warning.ts";
import { OTHER_SERVICES } from "../../../proto/model/monitoring/stats.ts";
import { type Context, inform, printable, warn, writeAll } from "../context.ts";
import { type Columns, formatList } from "../format/list.ts";
import { nodeRef } from "../../client/operations/node/ref.ts";
import { CLEAR_SCREEN } from "../screen.ts";
import { type ClusterStats, fetchStats, sortEntries } from "../../client/queries/stats.ts";
import { pollStats } from "./live.ts";
import { type RangeFlags, rangeOf } from "../../client/queries/stats-range.ts";
import { NODE_COLUMNS, nodeRow, serviceColumns, serviceRow } from "./rows.ts";
import { showsTraffic } from "./traffic.ts";

export interface StatsFlags extends RangeFlags {
  readonly format?: string;
  readonly stream: boolean;
}

interface StatsQuery {
  readonly kind: "service" | "node";
  readonly refs: readonly string[];
  readonly flags: StatsFlags;
}

export async function showStats(context: Context, query: StatsQuery): Promise<void> {
  const { flags, kind, refs } = query;
  const range = rangeOf(flags, context.now());
  const request =
    kind === "service"
      ? { range, withServices: true, serviceRefs: refs }
      : { range, nodeRefs: await Promise.all(refs.map((ref) => nodeRef(context, ref))) };
  if (range !== undefined) return showHistory(context, await fetchStats(context, request), query);
  const clear = flags.stream && context.stdout.isTTY === true ? CLEAR_SCREEN : "";
  let reported: readonly string[] = [];
  for await (const found of pollStats(context, request)) {
    await writeAll(
      context.stdout,
      clear + printable(context, tableOf(found, query, context.now()), query.flags.format),
    );
    for (const warning of found.warnings)
      if (clear !== "" || !reported.includes(warning)) warn(context, labeled(warning, "warning"));
    reported = found.warnings;
    if (!flags.stream) return;
  }
}

async function showHistory(context: Context, found: ClusterStats, query: StatsQuery): Promise<void> {
  for (const warning of found.warnings) warn(context, labeled(warning, "warning"));
  const reach = Number.isFinite(found.oldestMs)
    ? `Stats are available from ${printTimestamp(found.oldestMs)}.`
    : "Nodes record stats at the end of each minute.";
  if (found.nodes.length === 0) throw notFound(`No stats were recorded for that time. ${reach}`);
  const isNamed = query.kind === "service" && query.refs.length > 0;
  const services = found.services.filter(({ usage }) => !isNamed || usage.name !== OTHER_SERVICES);
  if (services.length < found.services.length)
    warn(
      context,
      asWarning(
        "list-truncated",
        `warning: a node had too many services to record individually: usage recorded as ${OTHER_SERVICES} is not shown`,
      ),
    );
  if (found.unknown.length > 0) throw notFound(`no such service, now or at that time: ${found.unknown.join(", ")}`);
  await writeAll(context.stdout, printable(context, tableOf({ ...found, services }, query), query.flags.format));
  inform(context, reach);
}

/** `nowMs` is omitted for past usage. */
function tableOf(found: ClusterStats, { flags, kind, refs }: StatsQuery, nowMs?: number): string {
  const isNodes = kind === "node";
  const entries = isNodes ? found.nodes : sortEntries([...found.services, ...found.tasks]);
  const withTraffic = showsTraffic(found.services, flags.format);
  const rows = entries.map((entry) => ({
    ...(isNodes ? nodeRow(entry) : serviceRow(entry, withTraffic)),
    Time: printTimestamp(nowMs ?? entry.atMs),
  }));
  const time: Columns = nowMs === undefined ? [["TIME", "Time"]] : [];
  const node: Columns = nowMs !== undefined && !isNodes && refs.length > 0 ? [["NODE", "Node"]] : [];
  const columns: Columns = [
    ...time,
    ["NAME", "Name"],
    ...node,
    ...(isNodes ? NODE_COLUMNS : serviceColumns(withTraffic)),
  ];
  return formatList({ rows, columns, id: "Name" }, flags);
}
