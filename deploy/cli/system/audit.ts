// `tsswarm audit`: prints the audit logs of all nodes.

import type { Command } from "commander";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import { TIMESTAMP_EXAMPLES, parseTimestamp, printTimestamp } from "../../../proto/base/timestamp.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { AuditEntry } from "../../../proto/gen/audit.ts";
import { readAudit } from "../../client/queries/audit.ts";
import { type Context, failureText, warn, writeAll } from "../context.ts";
import { type Columns, type Row, formatList } from "../format/list.ts";
import { FORMAT_HELP, collectFilter, filtersOf } from "../options.ts";
import type { Period } from "../period.ts";

const COLUMNS: Columns = [
  ["TIME", "Time"],
  ["NODE", "Node"],
  ["USER", "User"],
  ["ADDRESS", "Address"],
  ["ACTION", "Action"],
  ["TARGET", "Target"],
  ["DETAIL", "Detail"],
];

export function addAudit(command: Command, context: Context): void {
  command
    .description("Show who changed what, signed in, entered a container or was denied")
    .option("-f, --filter <filter>", "Filter entries (user, action, target)", collectFilter)
    .option("--format <string>", FORMAT_HELP)
    .option("--since <string>", `Show entries since a time (${TIMESTAMP_EXAMPLES})`)
    .option("--until <string>", "Show entries until a time")
    .action(async (flags: Period & { filter?: readonly string[]; format?: string }) => {
      const timeOf = (name: keyof Period): number => {
        const text = flags[name];
        return text === undefined ? 0 : Math.floor(parseTimestamp(text, { name, nowMs: context.now() }));
      };
      const request = { sinceMs: timeOf("since"), untilMs: timeOf("until"), filters: filtersOf(flags.filter) };
      const { entries, missing } = await readAudit(context, request);
      for (const { error, source } of missing)
        warn(context, asWarning("records-missing", `The entries of ${source} are missing: ${failureText(error)}`));
      if (missing.length > 0) context.exit(1);
      const rows = entries.map(rowOf);
      await writeAll(context.stdout, formatList({ rows, columns: COLUMNS, id: "Time" }, flags));
    });
}

function rowOf({ action, address, atMs, detail, node, target, user }: AuditEntry): Row {
  const texts = { Node: node, User: user, Address: address, Action: action, Target: target, Detail: detail };
  const shown = Object.entries(texts).map(([name, text]): [string, string] => [name, sanitizeLine(text)]);
  return { Time: printTimestamp(atMs), ...Object.fromEntries(shown) };
}
