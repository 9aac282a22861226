// Decides what is stored of the WireGuard keys that nodes report. WireGuard identifies a peer by its key, so a node
// that claimed another's key would take that node's place in every tunnel.

import type { NodeDescription } from "../../../../proto/gen/objects.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { hasRegistered } from "../../../../proto/model/registered.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";

/** Returns the node that already has one of the reported keys as its current or next key. */
export function keyOwner(view: ReadTx, nodeId: string, keys: readonly string[]): NormalizedNode | undefined {
  const reported = keys.filter((key) => key !== "");
  // A node that reconnects has its keys already, so no other node has them.
  const stored = keysOf(view.nodes.get(nodeId)?.description.tunnel);
  if (reported.every((key) => stored.includes(key))) return undefined;
  return view.nodes
    .all()
    .find(({ description: { tunnel }, id }) => id !== nodeId && keysOf(tunnel).some((key) => reported.includes(key)));
}

export function keysOf(tunnel: NodeDescription["tunnel"]): readonly string[] {
  return tunnel === undefined ? [] : [tunnel.publicKey, tunnel.nextPublicKey];
}

/** Drops the keys that are taken. The node still registers, so that its other tasks keep running. */
export function withOwnKeys(view: ReadTx, nodeId: string, description: NodeDescription): NodeDescription {
  const { tunnel } = description;
  if (tunnel === undefined) return description;
  const own = (key: string): string => (keyOwner(view, nodeId, [key]) === undefined ? key : "");
  const publicKey = own(tunnel.publicKey);
  const nextPublicKey = publicKey === "" || tunnel.nextPublicKey === publicKey ? "" : own(tunnel.nextPublicKey);
  return { ...description, tunnel: { ...tunnel, publicKey, nextPublicKey } };
}

/**
 * Returns the key generation to store with a new description. If the node had reported no key for a while, the key that
 * it reports now may be its old one, so that does not count as a rotation.
 */
export function keyGeneration(view: ReadTx, node: NormalizedNode, { tunnel }: NodeDescription): number | undefined {
  const [before, after] = [node.description.tunnel?.publicKey ?? "", tunnel?.publicKey ?? ""];
  const isNew = after !== "" && after !== before && (before !== "" || !hasRegistered(node));
  return isNew ? view.clusters.all()[0]?.tunnelKeyGeneration : node.tunnelKeyGeneration;
}
