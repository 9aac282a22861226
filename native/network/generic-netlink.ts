// Looks up the ID of a generic netlink family, which the kernel assigns dynamically. Pure. netlink.ts sends the message.

import { FLAGS, type NetlinkMessage, type ReceivedMessage, decodeAttributes } from "./netlink-bytes.ts";

const CONTROL = { TYPE: 0x10, GET_FAMILY: 3, FAMILY_ID: 1, FAMILY_NAME: 2 } as const;
/** The generic netlink header: command, version and a reserved field. */
export const HEADER_BYTES = 4;

/** The kernel loads the family's module if necessary, and fails with ENOENT if it has none. */
export function lookUpFamily(name: string): NetlinkMessage {
  return {
    type: CONTROL.TYPE,
    flags: FLAGS.ACK,
    header: Buffer.from([CONTROL.GET_FAMILY, 1, 0, 0]),
    attributes: [[CONTROL.FAMILY_NAME, name]],
  };
}

/** Parses a lookUpFamily reply. */
export function familyOf(messages: readonly ReceivedMessage[]): number | undefined {
  const answer = messages.find(({ type }) => type === CONTROL.TYPE);
  if (answer === undefined) return undefined;
  return decodeAttributes(answer.payload.subarray(HEADER_BYTES)).get(CONTROL.FAMILY_ID)?.readUInt16LE(0);
}
