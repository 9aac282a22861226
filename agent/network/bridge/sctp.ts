// Detects whether this node's kernel can DNAT SCTP to containers.

import { existsSync } from "node:fs";

export const NO_SCTP =
  "SCTP ports cannot be published on this node: its kernel does not track SCTP connections; constrain the service to nodes with CONFIG_NF_CT_PROTO_SCTP, or use tcp or udp";

/**
 * Conntrack translates SCTP ports only with CONFIG_NF_CT_PROTO_SCTP, which also provides this sysctl. Without it, a
 * packet would arrive on the published port instead of the target port, or not at all. SCTP sockets are not needed.
 * Call this after the node's tables exist, since they load conntrack.
 */
export function supportsSctpNat(): boolean {
  return existsSync("/proc/sys/net/netfilter/nf_conntrack_sctp_timeout_established");
}
