// The attribute and message numbers of <linux/netfilter/nf_tables.h>, and their encoding by name. NFTA.RULE.CHAIN is the
// kernel's NFTA_RULE_CHAIN; a test compares them. Pure.

import {
  type Attribute,
  FLAGS,
  type NetlinkMessage,
  type ReceivedMessage,
  decodeAttributes,
  u32be,
} from "./netlink-bytes.ts";

export const NFTA = {
  TABLE: { NAME: 1, FLAGS: 2, HANDLE: 4 },
  CHAIN: { TABLE: 1, NAME: 3, HOOK: 4, POLICY: 5, TYPE: 7 },
  HOOK: { HOOKNUM: 1, PRIORITY: 2, DEV: 3 },
  RULE: { TABLE: 1, CHAIN: 2, HANDLE: 3, EXPRESSIONS: 4, COMPAT: 5, POSITION: 6, USERDATA: 7 },
  RULE_COMPAT: { PROTO: 1, FLAGS: 2 },
  SET: {
    TABLE: 1,
    NAME: 2,
    FLAGS: 3,
    KEY_TYPE: 4,
    KEY_LEN: 5,
    DATA_TYPE: 6,
    DATA_LEN: 7,
    DESC: 9,
    ID: 10,
    TIMEOUT: 11,
    USERDATA: 13,
    EXPR: 17,
  },
  SET_DESC: { SIZE: 1, CONCAT: 2 },
  SET_ELEM_LIST: { TABLE: 1, SET: 2, ELEMENTS: 3, SET_ID: 4 },
  SET_ELEM: { KEY: 1, DATA: 2, FLAGS: 3, TIMEOUT: 4, EXPIRATION: 5, EXPR: 7, KEY_END: 10 },
  OBJ: { TABLE: 1, NAME: 2, TYPE: 3, DATA: 4 },
  CT_TIMEOUT: { L4PROTO: 2, DATA: 3 },
  GEN: { ID: 1 },
  LIST: { ELEM: 1 },
  DATA: { VALUE: 1, VERDICT: 2 },
  VERDICT: { CODE: 1, CHAIN: 2 },
  EXPR: { NAME: 1, DATA: 2 },
  BITWISE: { SREG: 1, DREG: 2, LEN: 3, MASK: 4, XOR: 5 },
  CMP: { SREG: 1, OP: 2, DATA: 3 },
  COUNTER: { BYTES: 1, PACKETS: 2 },
  CT: { DREG: 1, KEY: 2, DIRECTION: 3, SREG: 4 },
  DYNSET: { SET_NAME: 1, OP: 3, SREG_KEY: 4 },
  FIB: { DREG: 1, RESULT: 2, FLAGS: 3 },
  IMMEDIATE: { DREG: 1, DATA: 2 },
  LOOKUP: { SET: 1, SREG: 2, DREG: 3, SET_ID: 4, FLAGS: 5 },
  SOCKET: { KEY: 1, DREG: 2 },
  MATCH: { NAME: 1, REV: 2, INFO: 3 },
  META: { DREG: 1, KEY: 2, SREG: 3 },
  NAT: { TYPE: 1, FAMILY: 2, REG_ADDR_MIN: 3, REG_PROTO_MIN: 5, FLAGS: 7 },
  NG: { DREG: 1, MODULUS: 2, TYPE: 3, OFFSET: 4 },
  OBJREF: { IMM_TYPE: 1, IMM_NAME: 2 },
  PAYLOAD: { DREG: 1, BASE: 2, OFFSET: 3, LEN: 4, SREG: 5, CSUM_TYPE: 6 },
  QUEUE: { NUM: 1, TOTAL: 2, FLAGS: 3 },
  RANGE: { FROM_DATA: 3, TO_DATA: 4 },
  REJECT: { TYPE: 1, ICMP_CODE: 2 },
  TARGET: { NAME: 1, REV: 2, INFO: 3 },
} as const;

export const NFT_MSG = {
  NEWTABLE: 0,
  GETTABLE: 1,
  DELTABLE: 2,
  NEWCHAIN: 3,
  GETCHAIN: 4,
  DELCHAIN: 5,
  NEWRULE: 6,
  GETRULE: 7,
  DELRULE: 8,
  NEWSET: 9,
  GETSET: 10,
  NEWSETELEM: 12,
  GETSETELEM: 13,
  DELSETELEM: 14,
  NEWGEN: 15,
  GETGEN: 16,
  NEWOBJ: 18,
} as const;

export const NFT_OBJECT_CT_TIMEOUT = 7;
export const NFNL_SUBSYS_NFTABLES = 10;
/** struct nfgenmsg: the family, a version and a resource ID. */
const HEADER_BYTES = 4;

type Numbers<Name extends string> = Readonly<Record<Name, number>>;
/** A number is sent as 32 bits in network byte order. */
export type Values<Name extends string> = { readonly [K in Name]?: Attribute[1] | number };

export function encode<Name extends string>(numbers: Numbers<Name>, values: Values<NoInfer<Name>>): Attribute[] {
  const given = (Object.keys(values) as Name[]).filter((name) => values[name] !== undefined);
  return given.map((name) => {
    const value: Attribute[1] | number = values[name];
    return [numbers[name], typeof value === "number" ? u32be(value) : value];
  });
}

export function decode<Name extends string>(
  numbers: Numbers<Name>,
  bytes: Buffer | undefined,
): Record<Name, Buffer | undefined> {
  const found = bytes && decodeAttributes(bytes);
  const entries = Object.entries<number>(numbers).map(([name, type]) => [name, found?.get(type)]);
  return Object.fromEntries(entries) as Record<Name, Buffer | undefined>;
}

/** Wraps the bytes of a key or a register. */
export function dataValue(bytes: Uint8Array): Attribute[] {
  return [[NFTA.DATA.VALUE, bytes]];
}

export function expression<Name extends string>(
  name: string,
  numbers: Numbers<Name>,
  values: Values<NoInfer<Name>>,
): Attribute {
  return [NFTA.LIST.ELEM, encode(NFTA.EXPR, { NAME: name, DATA: encode(numbers, values) })];
}

/** A NEW message creates its object unless it exists, and a GET message lists all that match. */
export function message(kind: keyof typeof NFT_MSG, family: number, attributes: readonly Attribute[]): NetlinkMessage {
  const flags = kind.startsWith("GET") ? FLAGS.DUMP : FLAGS.ACK | (kind.startsWith("NEW") ? FLAGS.CREATE : 0);
  return { type: typeOf(kind), flags, header: Buffer.from([family, 0, 0, 0]), attributes };
}

/** The family and the encoded attributes of each message of that kind. */
export function repliesOf(
  messages: readonly ReceivedMessage[],
  kind: keyof typeof NFT_MSG,
): readonly { readonly family: number; readonly bytes: Buffer }[] {
  return messages
    .filter(({ type }) => type === typeOf(kind))
    .map(({ payload }) => ({ family: payload[0] ?? 0, bytes: payload.subarray(HEADER_BYTES) }));
}

function typeOf(kind: keyof typeof NFT_MSG): number {
  return (NFNL_SUBSYS_NFTABLES << 8) | NFT_MSG[kind];
}
