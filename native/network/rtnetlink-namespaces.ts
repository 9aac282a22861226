// rtnetlink messages that address other network namespaces by ID (nsid). An ID stays valid as long as anything holds
// the namespace, even without processes. Pure. netlink.ts sends them.

import { FLAGS, type NetlinkMessage, type ReceivedMessage, decodeAttributes } from "./netlink-bytes.ts";
import { dumpLinks, linkHeader } from "./rtnetlink.ts";

const RTM = { DELLINK: 17, NEWNSID: 88, GETNSID: 90 } as const;
const NETNSA = { NSID: 1, PID: 2 } as const;
const IFLA_TARGET_NETNSID = 46;
/** In a request, the kernel chooses the ID. In a reply, no ID is assigned. */
const ANY = -1;
const FAMILY = Buffer.alloc(4);

/**
 * Assigns an ID to a process's namespace, valid in the namespace where the message is sent. Fails with EEXIST if it has
 * one.
 */
export function assignNamespaceId(pid: number): NetlinkMessage {
  const attributes = [
    [NETNSA.NSID, ANY],
    [NETNSA.PID, pid],
  ] as const;
  return { type: RTM.NEWNSID, flags: FLAGS.ACK, header: FAMILY, attributes };
}

export function getNamespace(pid: number): NetlinkMessage {
  return { type: RTM.GETNSID, flags: FLAGS.ACK, header: FAMILY, attributes: [[NETNSA.PID, pid]] };
}

export function dumpNamespaces(): NetlinkMessage {
  return { type: RTM.GETNSID, flags: FLAGS.DUMP, header: FAMILY, attributes: [] };
}

/** Parses the IDs from a getNamespace or dumpNamespaces reply. */
export function namespacesOf(messages: readonly ReceivedMessage[]): readonly number[] {
  return messages
    .filter(({ type }) => type === RTM.NEWNSID)
    .map(({ payload }) => decodeAttributes(payload.subarray(FAMILY.length)).get(NETNSA.NSID)?.readInt32LE(0) ?? ANY)
    .filter((id) => id !== ANY);
}

/** Lists the links of a namespace by ID. Fails with EINVAL if the namespace no longer exists. */
export function dumpLinksIn(namespace: number): NetlinkMessage {
  return { ...dumpLinks(), attributes: [[IFLA_TARGET_NETNSID, namespace]] };
}

export function deleteLinkIn(namespace: number, index: number): NetlinkMessage {
  const header = linkHeader({ index });
  return { type: RTM.DELLINK, flags: FLAGS.ACK, header, attributes: [[IFLA_TARGET_NETNSID, namespace]] };
}
