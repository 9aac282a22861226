// Messages of nf_tables beside those of nftables.ts: plain chains and chains of a device, sets, verdict maps, and maps without a name
// that live and die with their rule. Pure.

import {
  type Attribute,
  FLAGS,
  type NetlinkMessage,
  type ReceivedMessage,
  attributeList,
  decodeAttributes,
  text,
  u32be,
} from "./netlink-bytes.ts";
import { ANONYMOUS_MAP, verdictData } from "./nftables-statements.ts";
import type { ChainName, TableName } from "./nftables.ts";

const SUBSYSTEM = 10;
const MESSAGE = { NEWCHAIN: 3, DELCHAIN: 5, DELRULE: 8, NEWSET: 9, NEWSETELEM: 12, DELSETELEM: 14 } as const;
const SET_FLAG = { ANONYMOUS: 1, CONSTANT: 2, MAP: 8, TIMEOUT: 16, EVAL: 32 } as const;
const DATA_VERDICT = 0xffffff00;
/** An attribute holds at most 64 KiB, so many elements go in several messages. */
const ELEMENTS_MAX = 1_000;

/** The family of tables whose chains hang on one device. */
export const FAMILY_NETDEV = 5;
export const DEVICE_HOOK = { INGRESS: 0, EGRESS: 1 } as const;
/** Types of keys as `nft` names them: six bits a part. */
export const TYPE = { IPV4: 7, IPV6: 8, PROTOCOL: 12, SERVICE: 13, INTEGER: 4 } as const;

function message(
  kind: number,
  table: TableName,
  rest: { readonly flags?: number; readonly attributes: readonly Attribute[] },
): NetlinkMessage {
  return {
    type: (SUBSYSTEM << 8) | kind,
    flags: FLAGS.ACK | (rest.flags ?? 0),
    header: Buffer.from([table.family, 0, 0, 0]),
    attributes: [[1, table.table], ...rest.attributes],
  };
}

/** A chain that packets come to only from other chains. Makes it, or finds it there. */
export function addChain(name: ChainName): NetlinkMessage {
  return message(MESSAGE.NEWCHAIN, name, { flags: FLAGS.CREATE, attributes: [[3, name.chain]] });
}

/** Nothing may lead to it any more, and its rules go first. */
export function deleteChain(name: ChainName): NetlinkMessage {
  return message(MESSAGE.DELCHAIN, name, { attributes: [[3, name.chain]] });
}

/** Takes the rules of a chain away. */
export function flushChain(name: ChainName): NetlinkMessage {
  return message(MESSAGE.DELRULE, name, { attributes: [[2, name.chain]] });
}

/** A filter chain for what enters or leaves by one device (egress: Linux 5.16). */
export function addDeviceChain(
  name: ChainName,
  base: { readonly hook: number; readonly device: string },
): NetlinkMessage {
  return message(MESSAGE.NEWCHAIN, name, {
    flags: FLAGS.CREATE,
    attributes: [
      [3, name.chain],
      [
        4,
        [
          [1, u32be(base.hook)],
          [2, u32be(0)],
          [3, base.device],
        ],
      ],
      [7, "filter"],
    ],
  });
}

export interface SetName extends TableName {
  readonly set: string;
}

/** `type` and `length` of the key, each part padded to 4 bytes. */
export interface KeyKind {
  readonly type: number;
  readonly length: number;
}

export function addSet(name: SetName, key: KeyKind): NetlinkMessage {
  return message(MESSAGE.NEWSET, name, {
    flags: FLAGS.CREATE,
    attributes: setAttributes({ name: name.set, key, flags: 0 }),
  });
}

/** A set in which each element counts the packets that it was looked up for (Linux 5.7). */
export function addCountingSet(name: SetName, key: KeyKind): NetlinkMessage {
  return message(MESSAGE.NEWSET, name, {
    flags: FLAGS.CREATE,
    attributes: [...setAttributes({ name: name.set, key, flags: 0 }), [17, [[1, "counter"]]]],
  });
}

/** A set that rules may put keys into as well, and that forgets each after a time. */
export function addCache(
  name: SetName,
  key: KeyKind & { readonly forMs: number; readonly max: number },
): NetlinkMessage {
  const forMs = Buffer.alloc(8);
  forMs.writeBigUInt64BE(BigInt(key.forMs));
  const attributes = setAttributes({ name: name.set, key, flags: SET_FLAG.TIMEOUT | SET_FLAG.EVAL });
  return message(MESSAGE.NEWSET, name, {
    flags: FLAGS.CREATE,
    attributes: [...attributes, [9, [[1, u32be(key.max)]]], [11, forMs]],
  });
}

/** A map from keys to chains. */
export function addVerdictMap(name: SetName, key: KeyKind): NetlinkMessage {
  const attributes = setAttributes({ name: name.set, key, flags: SET_FLAG.MAP });
  return message(MESSAGE.NEWSET, name, {
    flags: FLAGS.CREATE,
    attributes: [...attributes, [6, u32be(DATA_VERDICT)], [7, u32be(0)]],
  });
}

export interface AnonymousMap {
  /** Chosen by the caller; no other set of the batch has it. */
  readonly id: number;
  readonly key: KeyKind;
  readonly data: KeyKind;
  readonly elements: readonly { readonly key: Uint8Array; readonly data: Uint8Array }[];
}

/** A map that belongs to the one rule that looks keys up in it, in the same batch. */
export function addAnonymousMap(
  table: TableName,
  { id, key, data, elements }: AnonymousMap,
): readonly NetlinkMessage[] {
  const flags = SET_FLAG.ANONYMOUS | SET_FLAG.CONSTANT | SET_FLAG.MAP;
  return [
    message(MESSAGE.NEWSET, table, {
      flags: FLAGS.CREATE,
      attributes: [
        ...setAttributes({ name: ANONYMOUS_MAP, key, flags }),
        [6, u32be(data.type)],
        [7, u32be(data.length)],
        [9, [[1, u32be(elements.length)]]],
        [10, u32be(id)],
      ],
    }),
    ...chunked(elements).map((part) =>
      message(MESSAGE.NEWSETELEM, table, {
        flags: FLAGS.CREATE,
        attributes: [
          [2, ANONYMOUS_MAP],
          [3, part.map((each) => element(each.key, [1, each.data]))],
          [4, u32be(id)],
        ],
      }),
    ),
  ];
}

/** Those that are there already stay. */
export function addKeys(name: SetName, keys: readonly Uint8Array[]): readonly NetlinkMessage[] {
  return chunked(keys).map((part) =>
    elementMessage(
      MESSAGE.NEWSETELEM,
      name,
      part.map((key) => element(key)),
    ),
  );
}

/** Of a set or a map; one that is not there fails the batch. */
export function deleteKeys(name: SetName, keys: readonly Uint8Array[]): readonly NetlinkMessage[] {
  return chunked(keys).map((part) =>
    elementMessage(
      MESSAGE.DELSETELEM,
      name,
      part.map((key) => element(key)),
    ),
  );
}

/** Takes every element of a set or map away. */
export function flushSet(name: SetName): NetlinkMessage {
  return message(MESSAGE.DELSETELEM, name, { attributes: [[2, name.set]] });
}

export interface VerdictElement {
  readonly key: Uint8Array;
  /** Where packets with this key go, never to come back. */
  readonly chain: string;
}

export function addVerdicts(name: SetName, elements: readonly VerdictElement[]): readonly NetlinkMessage[] {
  return chunked(elements).map((part) =>
    elementMessage(
      MESSAGE.NEWSETELEM,
      name,
      part.map(({ key, chain }) => element(key, verdictData("goto", chain))),
    ),
  );
}

/** What dumpElements brought of a set (chain: empty) or verdict map. */
export function verdictsOf(messages: readonly ReceivedMessage[]): readonly VerdictElement[] {
  return dumpedElements(messages).map((each) => ({
    key: Buffer.from(nested(each, [1, 1])),
    chain: text(nested(each, [2, 2, 2])),
  }));
}

/** What dumpElements brought of a counting set, by the keys in hex. */
export function countersOf(
  messages: readonly ReceivedMessage[],
): ReadonlyMap<string, Readonly<Record<"packets" | "bytes", number>>> {
  return new Map(
    dumpedElements(messages).map((each) => {
      const counter = decodeAttributes(nested(each, [7, 2]));
      const count = (type: number): number => Number(counter.get(type)?.readBigUInt64BE() ?? 0);
      return [nested(each, [1, 1]).toString("hex"), { bytes: count(1), packets: count(2) }];
    }),
  );
}

function dumpedElements(messages: readonly ReceivedMessage[]): readonly Buffer[] {
  return messages
    .filter(({ type }) => type === ((SUBSYSTEM << 8) | MESSAGE.NEWSETELEM))
    .flatMap(({ payload }) => attributeList(nested(payload.subarray(4), [3])).map(([, each]) => each));
}

/** The attribute within attributes; empty where there is none. */
function nested(bytes: Buffer, types: readonly number[]): Buffer {
  return types.reduce((outer, type) => decodeAttributes(outer).get(type) ?? Buffer.alloc(0), bytes);
}

function element(key: Uint8Array, data?: Attribute): Attribute {
  return [
    1,
    [
      [1, [[1, key]]],
      [2, data === undefined ? undefined : [data]],
    ],
  ];
}

function elementMessage(kind: number, name: SetName, elements: readonly Attribute[]): NetlinkMessage {
  const flags = kind === MESSAGE.NEWSETELEM ? FLAGS.CREATE : 0;
  return message(kind, name, {
    flags,
    attributes: [
      [2, name.set],
      [3, elements],
    ],
  });
}

function setAttributes(set: {
  readonly name: string;
  readonly key: KeyKind;
  readonly flags: number;
}): readonly Attribute[] {
  return [
    [2, set.name],
    [3, u32be(set.flags)],
    [4, u32be(set.key.type)],
    [5, u32be(set.key.length)],
    ...(set.name === ANONYMOUS_MAP ? [] : [[10, u32be(1)] as const]),
  ];
}

function chunked<T>(items: readonly T[]): readonly (readonly T[])[] {
  const count = Math.ceil(items.length / ELEMENTS_MAX);
  return Array.from({ length: count }, (_, index) => items.slice(index * ELEMENTS_MAX, (index + 1) * ELEMENTS_MAX));
}
