// Where a node is, as the leader sees it.

import type { NormalizedNode } from "../objects.ts";

/** Returns the node's VXLAN address: the one that it reports, or else the source address of its session. */
export function nodeAddress({ description, status }: NormalizedNode): string {
  const addr = description.dataPath?.addr ?? "";
  return addr === "" ? status.addr : addr;
}

/** Strips the port, which is the connection's ephemeral one. */
export function hostOf(addr: string): string {
  const colon = addr.lastIndexOf(":");
  const host = colon < 0 ? addr : addr.slice(0, colon);
  return host.replace(/^\[(.*)\]$/, "$1").replace(/^::ffff:(?=\d+\.)/, "");
}
