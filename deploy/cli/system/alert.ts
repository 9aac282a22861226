// `tsswarm alert ls`.

import type { Command } from "commander";
import type { ActiveAlert } from "../../../proto/gen/alerts.ts";
import { type FilterTable, compileFilters, oneOf } from "../../../proto/model/filters.ts";
import { ALERT_EVENTS } from "../../../proto/model/monitoring/webhook.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import type { Context } from "../context.ts";
import { type Columns, type ListOptions, printList } from "../format/list.ts";
import { FORMAT_HELP, collectFilter, filtersOf } from "../options.ts";

const COLUMNS: Columns = [
  ["EVENT", "Event"],
  ["STATUS", "Status"],
  ["TYPE", "Type"],
  ["NAME", "Name"],
  ["REASON", "Reason"],
];

export function addAlert(command: Command, context: Context): void {
  command
    .command("ls")
    .alias("list")
    .description("List the alerts that are firing now")
    .option("-f, --filter <filter>", "Provide filter values (event, name, status)", collectFilter)
    .option("--format <string>", FORMAT_HELP)
    .option("-q, --quiet", "Only display EVENT/NAME")
    .action((options: ListOptions) => list(context, options));
}

async function list(context: Context, options: ListOptions): Promise<void> {
  const filters: FilterTable<ActiveAlert> = {
    event: oneOf("event", ALERT_EVENTS, ({ event }) => event),
    name: (prefix) => (alert) => alert.objectName.startsWith(prefix),
    status: oneOf("status", ["firing", "unknown"], statusOf),
  };
  const matches = compileFilters(filtersOf(options.filter), filters);
  const { alerts } = await collectPages((await context.control()).listAlerts({}, { signal: context.signal }));
  const rows = alerts.filter(matches).map((alert) => ({
    ID: `${alert.event}/${alert.objectName}`,
    Event: alert.event,
    Status: statusOf(alert),
    Type: alert.objectType,
    Name: alert.objectName,
    Reason: alert.reason,
  }));
  rows.sort((a, b) => (a.ID < b.ID ? -1 : 1));
  printList(context, { rows, columns: COLUMNS, id: "ID" }, options);
}

function statusOf({ unknown }: ActiveAlert): string {
  return unknown ? "unknown" : "firing";
}
