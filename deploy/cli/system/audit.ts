// `tsswarm audit`: prints the audit logs of all managers, because a user may have connected to any of them.

import type { Command } from "commander";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import { TIMESTAMP_EXAMPLES, parseTimestamp, printTimestamp } from "../../../proto/base/timestamp.ts";
import type { AuditEntry, ReadAuditRequest } from "../../../proto/gen/audit.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { nodeName } from "../../../proto/model/node.ts";
import { normalizeNode } from "../../../proto/model/objects.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import type { DaemonClient } from "../../client/client.ts";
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

type Entry = AuditEntry & { readonly node: string };

export function addAudit(command: Command, context: Context): void {
  command
    .description("Show who ran commands in containers, and which requests were denied")
    .option("-f, --filter <filter>", "Filter entries (user, action)", collectFilter)
    .option("--format <string>", FORMAT_HELP)
    .option("--since <string>", `Show entries since a time (${TIMESTAMP_EXAMPLES})`)
    .option("--until <string>", "Show entries until a time")
    .action(async (flags: Period & { filter?: readonly string[]; format?: string }) => {
      const timeOf = (name: keyof Period): number => {
        const text = flags[name];
        return text === undefined ? 0 : Math.floor(parseTimestamp(text, { name, nowMs: context.now() }));
      };
      const request = { sinceMs: timeOf("since"), untilMs: timeOf("until"), filters: filtersOf(flags.filter) };
      const rows = (await readAll(context, request)).toSorted((a, b) => a.atMs - b.atMs).map(rowOf);
      await writeAll(context.stdout, formatList({ rows, columns: COLUMNS, id: "Time" }, flags));
    });
}

/** A manager that cannot be read is reported, and makes the command fail after it has printed the rest. */
async function readAll(context: Context, request: ReadAuditRequest): Promise<readonly Entry[]> {
  const { onNode, signal } = context;
  const read = async (client: DaemonClient, node: string): Promise<readonly Entry[]> => {
    const { entries } = await collectPages((await client.local()).readAudit(request, { signal }));
    return entries.map((entry) => ({ ...entry, node }));
  };
  const missing = (what: string) => (error: unknown) => {
    if (!isSwarmError(error) || error.code === "Cancelled") throw error;
    warn(context, `The entries of ${what} are missing: ${failureText(error)}`);
    context.exit(1);
    return [];
  };
  const { description, isManager, nodeId } = await (await context.local()).info({}, { signal });
  const own = await read(context, description?.hostname ?? "");
  if (!isManager || onNode === undefined) return own;
  const nodes = await collectPages((await context.control()).listNodes({ filters: [] }, { signal })).then(
    (listed) => listed.nodes.map(normalizeNode),
    missing("the other managers"),
  );
  const others = nodes
    .filter(({ id, role }) => role === NodeRole.MANAGER && id !== nodeId)
    .map((node) => read(onNode(node.id), nodeName(node)).catch(missing(`node ${nodeName(node)}`)));
  return [own, ...(await Promise.all(others))].flat();
}

function rowOf({ action, address, atMs, detail, node, target, user }: Entry): Row {
  const texts = { Node: node, User: user, Address: address, Action: action, Target: target, Detail: detail };
  const shown = Object.entries(texts).map(([name, text]): [string, string] => [name, sanitizeLine(text)]);
  return { Time: printTimestamp(atMs), ...Object.fromEntries(shown) };
}
