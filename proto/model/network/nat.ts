// Which nodes are behind NAT, and which node relays for them. Pure.

import { parseAddress } from "../../base/ip.ts";
import { NodeStatus_State } from "../../gen/objects.ts";
import type { NormalizedNode } from "../objects.ts";
import { hasWireGuard } from "./encryption.ts";

/**
 * Whether the node's session comes from an address that is neither its own nor one that it advertises. Other nodes may
 * still reach it, as behind 1:1 NAT, but cannot rely on that. An explicit data path address is taken to be reachable,
 * and so is a node that has reported no addresses.
 */
export function isBehindNat({ description, status }: Pick<NormalizedNode, "description" | "status">): boolean {
  const own = description.tunnel?.ownAddrs ?? [];
  if (own.length === 0 || (description.dataPath?.addr ?? "") !== "" || own.includes(status.addr)) return false;
  const source = parseAddress(status.addr);
  return source !== undefined && !own.map(parseAddress).some((each) => each?.address === source.address);
}

/** Whether the node's source address is certainly a router's, because another node has it too. */
export function sharesRouter(node: NormalizedNode, nodes: readonly NormalizedNode[]): boolean {
  return isBehindNat(node) && nodes.some(({ id, status }) => id !== node.id && status.addr === node.status.addr);
}

export interface RelayHints {
  /** The relay so far, which stays while it qualifies. */
  readonly current?: string | undefined;
  /** Whether the host of a node that has not yet registered with a new leader fails its probes. */
  readonly isGone?: (nodeId: string) => boolean;
}

/**
 * Returns the ID of the node that forwards between nodes that cannot reach each other, or undefined if none is needed
 * or available. The relay sees that traffic, so managers do not stand in for designated relays that are down.
 */
export function chooseRelay(
  nodes: readonly NormalizedNode[],
  { current, isGone }: RelayHints = {},
): string | undefined {
  if (!nodes.some((node) => hasWireGuard(node.description) && isBehindNat(node))) return undefined;
  const designated = nodes.filter(({ spec }) => spec.relay === true);
  const allowed = designated.length > 0 ? designated : nodes.filter(({ managerStatus }) => managerStatus !== undefined);
  // Every node is unknown to a new leader at first, which is no reason to move the relay.
  const isUp = ({ id, status: { state } }: NormalizedNode): boolean =>
    state === NodeStatus_State.READY || (state === NodeStatus_State.UNKNOWN && isGone?.(id) !== true);
  const ids = allowed
    .filter((node) => isUp(node) && hasWireGuard(node.description) && !isBehindNat(node))
    .map(({ id }) => id);
  return current !== undefined && ids.includes(current) ? current : ids.sort()[0];
}
