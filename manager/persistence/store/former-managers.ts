// Tracks the nodes whose disks may still have the key of a trusted root CA, also after their removal. A demoted node
// deletes the key, but the leader cannot verify that, and a dead node deletes nothing.

import type { FormerManager } from "../../../proto/gen/objects.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { targetRoot, trustedRoots } from "../../../proto/model/ca-rotation.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import type { ReadTx, WriteTx } from "./tx.ts";

/**
 * The limit on recorded removed nodes. Dropping the oldest is harmless, because one rotation of the root CA makes the
 * keys of all of them useless.
 */
const REMOVED_MAX = 20;

/** Returns the names of the demoted nodes and the removed ones. */
export function formerManagers(view: ReadTx): readonly string[] {
  const demoted = view.nodes.all().filter(({ role }) => role !== NodeRole.MANAGER);
  const records = [
    ...(view.clusters.all()[0]?.removedManagers?.nodes ?? []),
    ...demoted.map((node) => ({ name: nodeName(node), rootDigest: node.heldRootDigest ?? "" })),
  ];
  return records.filter((record) => isTrusted(view, record)).map(({ name }) => name);
}

/** Removes the node, and returns whether it had the key. */
export function removeNodeRecordingKey(tx: WriteTx, node: NormalizedNode): boolean {
  tx.nodes.remove(node.id);
  const [cluster] = tx.clusters.all();
  if (cluster === undefined) return false;
  const rootDigest = node.role === NodeRole.MANAGER ? targetRoot(cluster.rootCa).caDigest : (node.heldRootDigest ?? "");
  const record = { name: nodeName(node), rootDigest };
  if (!isTrusted(tx, record)) return false;
  const earlier = cluster.removedManagers?.nodes.filter((each) => isTrusted(tx, each)) ?? [];
  tx.clusters.update({ ...cluster, removedManagers: { nodes: [...earlier, record].slice(-REMOVED_MAX) } });
  return true;
}

function isTrusted(view: ReadTx, { rootDigest }: FormerManager): boolean {
  const roots = view.clusters.all().flatMap(({ rootCa }) => trustedRoots(rootCa));
  return rootDigest !== "" && roots.some(({ caDigest }) => caDigest === rootDigest);
}
