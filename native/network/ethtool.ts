// Ethtool netlink messages for the offload features of an interface. The generic netlink family ID is dynamic and must
// be looked up first. Pure. netlink.ts sends them.

import {
  FLAGS,
  type NetlinkMessage,
  type ReceivedMessage,
  attributeList,
  decodeAttributes,
  text,
} from "./netlink-bytes.ts";

const CONTROL = { TYPE: 0x10, GET_FAMILY: 3, FAMILY_ID: 1, FAMILY_NAME: 2 } as const;
const GET_FEATURES = 11;
const SET_FEATURES = 12;
const FEATURES = { HEADER: 1, WANTED: 3, ACTIVE: 4 } as const;
const HEADER_DEVICE_INDEX = 1;
const BITSET_BITS = 3;
const BITSET_BIT = 1;
const BIT_NAME = 2;
/** The generic netlink header: command, version and a reserved field. */
const HEADER_BYTES = 4;

export function getFamily(): NetlinkMessage {
  return {
    type: CONTROL.TYPE,
    flags: FLAGS.ACK,
    header: Buffer.from([CONTROL.GET_FAMILY, 1, 0, 0]),
    attributes: [[CONTROL.FAMILY_NAME, "ethtool"]],
  };
}

/** Returns undefined if the kernel has no ethtool netlink. */
export function familyOf(messages: readonly ReceivedMessage[]): number | undefined {
  const answer = messages.find(({ type }) => type === CONTROL.TYPE);
  if (answer === undefined) return undefined;
  return decodeAttributes(answer.payload.subarray(HEADER_BYTES)).get(CONTROL.FAMILY_ID)?.readUInt16LE(0);
}

/** `index` is the interface index. */
export function getFeatures({ family, index }: { readonly family: number; readonly index: number }): NetlinkMessage {
  return {
    type: family,
    flags: FLAGS.ACK,
    header: Buffer.from([GET_FEATURES, 1, 0, 0]),
    attributes: [[FEATURES.HEADER, [[HEADER_DEVICE_INDEX, index]]]],
  };
}

/** Disables a feature, given by its name in `ethtool -k`. Idempotent. */
export function switchOff(of: {
  readonly family: number;
  readonly index: number;
  readonly feature: string;
}): NetlinkMessage {
  const { family, index, feature } = of;
  return {
    type: family,
    flags: FLAGS.ACK,
    header: Buffer.from([SET_FEATURES, 1, 0, 0]),
    attributes: [
      [FEATURES.HEADER, [[HEADER_DEVICE_INDEX, index]]],
      // A bit that is named without a value is turned off. Other bits are unchanged.
      [FEATURES.WANTED, [[BITSET_BITS, [[BITSET_BIT, [[BIT_NAME, feature]]]]]]],
    ],
  };
}

/** Returns the enabled features by their names in `ethtool -k`. */
export function activeFeatures(messages: readonly ReceivedMessage[]): ReadonlySet<string> {
  const names = messages.flatMap(({ payload }) => {
    const active = decodeAttributes(payload.subarray(HEADER_BYTES)).get(FEATURES.ACTIVE);
    const bits = active === undefined ? undefined : decodeAttributes(active).get(BITSET_BITS);
    if (bits === undefined) return [];
    return attributeList(bits).map(([, bit]) => text(decodeAttributes(bit).get(BIT_NAME)));
  });
  return new Set(names);
}
