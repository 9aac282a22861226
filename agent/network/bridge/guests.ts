// What the node's bridge knows of the containers that people make on this machine, which share it with tasks and wire themselves.

/** Their veths' names begin so. */
export const GUEST_VETH = "tsveth";

export interface BridgeGuests {
  /** Bare; those that they have on the bridge. */
  addresses(): readonly string[];
  /** CIDR form; of their other networks, which may have no routes yet. */
  subnets(): readonly string[];
}
