// Merges the audit logs of all nodes, because each records the requests that it took.

import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import { type SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import type { AuditEntry, ReadAuditRequest } from "../../../proto/gen/audit.ts";
import { nodeName } from "../../../proto/model/node.ts";
import { normalizeNode } from "../../../proto/model/objects.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import type { DaemonClient } from "../client.ts";
import type { OperationClient } from "../operation.ts";

interface AuditQuery extends ReadAuditRequest {
  readonly selects?: (entry: AuditEntry) => boolean;
  /** Keeps only this many of the newest entries. */
  readonly limit?: number;
  /** For each call. */
  readonly timeoutMs?: number;
}

interface Audit {
  /** Oldest first. */
  readonly entries: readonly AuditEntry[];
  /** The nodes that could not be read, such as "node m2". */
  readonly missing: readonly { readonly source: string; readonly error: SwarmError }[];
}

export async function readAudit(
  client: OperationClient,
  { limit = Infinity, selects = () => true, timeoutMs, ...request }: AuditQuery,
): Promise<Audit> {
  const { clock, onNode, signal: parent } = client;
  const inTime = <T>(call: (signal: AbortSignal) => Promise<T>): Promise<T> =>
    timeoutMs === undefined
      ? call(parent)
      : withDeadline({ clock, ms: timeoutMs, what: "the response", parent }, (signal) =>
          abortable(call(signal), signal),
        );
  const read = (from: DaemonClient, node: string): Promise<readonly AuditEntry[]> =>
    inTime(async (signal) => {
      const found: AuditEntry[] = [];
      for await (const { entries } of (await from.local()).readAudit(request, { signal })) {
        found.push(...entries.map((entry) => (entry.changeId === "" ? { ...entry, node } : entry)).filter(selects));
        found.splice(0, found.length - limit);
      }
      return found;
    });
  const missing: Audit["missing"][number][] = [];
  const skip = (source: string) => (error: unknown) => {
    if (!isSwarmError(error) || error.code === "Cancelled") throw error;
    missing.push({ source, error });
    return [];
  };
  const { description, isManager, nodeId } = await (await client.local()).info({}, { signal: parent });
  const own = await read(client, description?.hostname ?? "");
  if (!isManager || onNode === undefined) return { entries: own, missing };
  const control = await client.control();
  const nodes = await inTime((signal) => collectPages(control.listNodes({ filters: [] }, { signal }))).then(
    (listed) => listed.nodes.map(normalizeNode),
    skip("the other nodes"),
  );
  const others = nodes
    .filter(({ id }) => id !== nodeId)
    .map((node) => read(onNode(node.id), nodeName(node)).catch(skip(`node ${nodeName(node)}`)));
  const seen = new Set<string>();
  const all = [own, ...(await Promise.all(others))]
    .flat()
    .filter(({ changeId }) => changeId === "" || (!seen.has(changeId) && seen.add(changeId)));
  return { entries: all.sort((a, b) => a.atMs - b.atMs).slice(-limit), missing };
}
