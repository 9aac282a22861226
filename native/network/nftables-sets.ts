// nftables messages that complement nftables.ts: regular and device chains, sets, maps, and anonymous maps that
// belong to a single rule. Pure.

import { inBatches } from "../../proto/base/arrays.ts";
import { type Attribute, type NetlinkMessage, type ReceivedMessage, attributeList, text } from "./netlink-bytes.ts";
import { NFTA, type Values, dataValue, decode, encode, message, repliesOf } from "./nftables-attributes.ts";
import { VERDICT, verdictData } from "./nftables-expressions.ts";
import { ANONYMOUS_MAP } from "./nftables-statements.ts";
import { type ChainName, type TableName, addBaseChain } from "./nftables.ts";

const SET_FLAG = { ANONYMOUS: 1, CONSTANT: 2, MAP: 8, TIMEOUT: 16, EVAL: 32 } as const;
const DATA_VERDICT = 0xffffff00;
/** Elements per message. The widest takes 64 bytes, so they fill at most 64,000 of an attribute's 65,535 bytes. */
const ELEMENTS_MAX = 1_000;

/** The table family for chains attached to one interface. */
export const FAMILY_NETDEV = 5;
/** Tests set TSSWARM_TEST_NO_EGRESS_HOOK to request a hook that no kernel has, which fails as egress does on Linux 5.15. */
export const DEVICE_HOOK: { readonly INGRESS: number; readonly EGRESS: number } = {
  INGRESS: 0,
  EGRESS: process.env["TSSWARM_TEST_NO_EGRESS_HOOK"] === "1" ? 31 : 1,
};
/** nft's key type numbers. Each part of a concatenation takes six bits. */
export const TYPE = { IPV4: 7, IPV6: 8, PROTOCOL: 12, SERVICE: 13, INTEGER: 4 } as const;

/** Creates a regular chain, which is only reached from other chains, unless it exists. */
export function addChain(name: ChainName): NetlinkMessage {
  return message("NEWCHAIN", name.family, encode(NFTA.CHAIN, { TABLE: name.table, NAME: name.chain }));
}

/** The chain must be empty and unreferenced. */
export function deleteChain(name: ChainName): NetlinkMessage {
  return message("DELCHAIN", name.family, encode(NFTA.CHAIN, { TABLE: name.table, NAME: name.chain }));
}

/** Deletes all rules of a chain. */
export function flushChain(name: ChainName): NetlinkMessage {
  return message("DELRULE", name.family, encode(NFTA.RULE, { TABLE: name.table, CHAIN: name.chain }));
}

/** Creates a filter chain on one interface's ingress or egress hook. Egress needs Linux 5.16. */
export function addDeviceChain(
  name: ChainName,
  base: { readonly hook: number; readonly device: string },
): NetlinkMessage {
  return addBaseChain(name, { ...base, type: "filter", priority: 0 });
}

export interface SetName extends TableName {
  readonly set: string;
  /** Identifies an anonymous map within its batch. */
  readonly id?: number;
}

/** A key's type and length, with each part padded to 4 bytes. */
export interface KeyKind {
  readonly type: number;
  readonly length: number;
}

export function addSet(name: SetName, key: KeyKind): NetlinkMessage {
  return newSet(name, key, {});
}

/** Creates a set with a packet and byte counter per element. Needs Linux 5.7. */
export function addCountingSet(name: SetName, key: KeyKind): NetlinkMessage {
  return newSet(name, key, { EXPR: encode(NFTA.EXPR, { NAME: "counter" }) });
}

/** Creates a dynamic set, which rules can add to and whose elements expire. */
export function addCache(
  name: SetName,
  key: KeyKind & { readonly forMs: number; readonly max: number },
): NetlinkMessage {
  const forMs = Buffer.alloc(8);
  forMs.writeBigUInt64BE(BigInt(key.forMs));
  const size = encode(NFTA.SET_DESC, { SIZE: key.max });
  return newSet(name, key, { FLAGS: SET_FLAG.TIMEOUT | SET_FLAG.EVAL, DESC: size, TIMEOUT: forMs });
}

export function addMap(name: SetName, { data, key }: Pick<AnonymousMap, "key" | "data">): NetlinkMessage {
  return newSet(name, key, { FLAGS: SET_FLAG.MAP, DATA_TYPE: data.type, DATA_LEN: data.length });
}

/** Creates a map from keys to chains. */
export function addVerdictMap(name: SetName, key: KeyKind): NetlinkMessage {
  return addMap(name, { key, data: { type: DATA_VERDICT, length: 0 } });
}

export interface MapElement {
  readonly key: Uint8Array;
  readonly data: Uint8Array;
}

export interface AnonymousMap {
  /** Chosen by the caller and unique within the batch. */
  readonly id: number;
  readonly key: KeyKind;
  readonly data: KeyKind;
  readonly elements: readonly MapElement[];
}

/** Creates a map for the single rule that uses it, which must be in the same batch. */
export function addAnonymousMap(
  table: TableName,
  { id, key, data, elements }: AnonymousMap,
): readonly NetlinkMessage[] {
  const name = { ...table, set: ANONYMOUS_MAP, id };
  const map = newSet(name, key, {
    FLAGS: SET_FLAG.ANONYMOUS | SET_FLAG.CONSTANT | SET_FLAG.MAP,
    DATA_TYPE: data.type,
    DATA_LEN: data.length,
    DESC: encode(NFTA.SET_DESC, { SIZE: elements.length }),
  });
  return [map, ...addElements(name, elements)];
}

export function addElements(name: SetName, elements: readonly MapElement[]): readonly NetlinkMessage[] {
  const encoded = elements.map(({ data, key }) => element(key, dataValue(data)));
  return elementMessages("NEWSETELEM", name, encoded);
}

/** Existing keys are ignored. */
export function addKeys(name: SetName, keys: readonly Uint8Array[]): readonly NetlinkMessage[] {
  const encoded = keys.map((key) => element(key));
  return elementMessages("NEWSETELEM", name, encoded);
}

/** Deletes from a set or map. A missing key fails the batch. */
export function deleteKeys(name: SetName, keys: readonly Uint8Array[]): readonly NetlinkMessage[] {
  const encoded = keys.map((key) => element(key));
  return elementMessages("DELSETELEM", name, encoded);
}

export function dumpElements(name: SetName): NetlinkMessage {
  return message("GETSETELEM", name.family, elementList(name));
}

export interface VerdictElement {
  readonly key: Uint8Array;
  /** The goto target for packets with this key. */
  readonly chain: string;
}

export function addVerdicts(name: SetName, elements: readonly VerdictElement[]): readonly NetlinkMessage[] {
  const encoded = elements.map(({ chain, key }) => element(key, verdictData(VERDICT.GOTO, chain)));
  return elementMessages("NEWSETELEM", name, encoded);
}

/** Parses a dumpElements reply for a map. */
export function elementsOf(messages: readonly ReceivedMessage[]): readonly MapElement[] {
  return dumpedElements(messages).map(({ DATA, KEY }) => ({ key: valueOf(KEY), data: valueOf(DATA) }));
}

/** Parses a dumpElements reply for a verdict map, or for a set, in which case `chain` is empty. */
export function verdictsOf(messages: readonly ReceivedMessage[]): readonly VerdictElement[] {
  return dumpedElements(messages).map(({ DATA, KEY }) => ({
    key: valueOf(KEY),
    chain: text(decode(NFTA.VERDICT, decode(NFTA.DATA, DATA).VERDICT).CHAIN),
  }));
}

/** Parses a dumpElements reply for a counting set. Keys are in hex. */
export function countersOf(
  messages: readonly ReceivedMessage[],
): ReadonlyMap<string, Readonly<Record<"packets" | "bytes", number>>> {
  const count = (bytes: Buffer | undefined): number => Number(bytes?.readBigUInt64BE() ?? 0);
  return new Map(
    dumpedElements(messages).map(({ EXPR, KEY }) => {
      const { BYTES, PACKETS } = decode(NFTA.COUNTER, decode(NFTA.EXPR, EXPR).DATA);
      return [valueOf(KEY).toString("hex"), { bytes: count(BYTES), packets: count(PACKETS) }];
    }),
  );
}

function dumpedElements(
  messages: readonly ReceivedMessage[],
): readonly Record<keyof typeof NFTA.SET_ELEM, Buffer | undefined>[] {
  return repliesOf(messages, "NEWSETELEM")
    .flatMap(({ bytes }) => attributeList(decode(NFTA.SET_ELEM_LIST, bytes).ELEMENTS ?? Buffer.alloc(0)))
    .map(([, each]) => decode(NFTA.SET_ELEM, each));
}

function valueOf(data: Buffer | undefined): Buffer {
  return Buffer.from(decode(NFTA.DATA, data).VALUE ?? []);
}

function element(key: Uint8Array, data?: readonly Attribute[]): Attribute {
  return [NFTA.LIST.ELEM, encode(NFTA.SET_ELEM, { KEY: dataValue(key), DATA: data })];
}

function elementList({ id, set, table }: SetName, elements?: readonly Attribute[]): readonly Attribute[] {
  return encode(NFTA.SET_ELEM_LIST, { TABLE: table, SET: set, ELEMENTS: elements, SET_ID: id });
}

function elementMessages(
  kind: "NEWSETELEM" | "DELSETELEM",
  name: SetName,
  elements: readonly Attribute[],
): readonly NetlinkMessage[] {
  return Array.from(inBatches(elements, ELEMENTS_MAX), (part) => message(kind, name.family, elementList(name, part)));
}

/** The kernel requires an ID even for a set with a name. */
function newSet(
  { family, id = 1, set, table }: SetName,
  key: KeyKind,
  rest: Values<keyof typeof NFTA.SET>,
): NetlinkMessage {
  const values = { TABLE: table, NAME: set, FLAGS: 0, KEY_TYPE: key.type, KEY_LEN: key.length, ID: id, ...rest };
  return message("NEWSET", family, encode(NFTA.SET, values));
}
