// Reads the audit logs of all managers, because a user may have connected to any of them.

import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import { type SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import type { AuditEntry, ReadAuditRequest } from "../../../proto/gen/audit.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { nodeName } from "../../../proto/model/node.ts";
import { normalizeNode } from "../../../proto/model/objects.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import type { DaemonClient } from "../client.ts";
import type { OperationClient } from "../operation.ts";

export type NodeAuditEntry = AuditEntry & { readonly node: string };

interface AuditQuery extends ReadAuditRequest {
  readonly selects?: (entry: NodeAuditEntry) => boolean;
  /** Keeps only this many of the newest entries. */
  readonly limit?: number;
  /** For each call. */
  readonly timeoutMs?: number;
}

interface Audit {
  /** Oldest first. */
  readonly entries: readonly NodeAuditEntry[];
  /** The managers that could not be read, such as "node m2". */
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
  const read = (from: DaemonClient, node: string): Promise<readonly NodeAuditEntry[]> =>
    inTime(async (signal) => {
      let newest: readonly NodeAuditEntry[] = [];
      for await (const { entries } of (await from.local()).readAudit(request, { signal }))
        newest = [...newest, ...entries.map((entry) => ({ ...entry, node })).filter(selects)].slice(-limit);
      return newest;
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
    skip("the other managers"),
  );
  const others = nodes
    .filter(({ id, role }) => role === NodeRole.MANAGER && id !== nodeId)
    .map((node) => read(onNode(node.id), nodeName(node)).catch(skip(`node ${nodeName(node)}`)));
  const all = [own, ...(await Promise.all(others))].flat();
  return { entries: all.sort((a, b) => a.atMs - b.atMs).slice(-limit), missing };
}
