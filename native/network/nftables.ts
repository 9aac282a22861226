// nftables messages for tables, base chains and rules, and the atomic batch that wraps them. Pure.
// netlink.ts sends them.

import { FLAGS, type NetlinkMessage, type ReceivedMessage, attributeList, text } from "./netlink-bytes.ts";
import {
  NFNL_SUBSYS_NFTABLES,
  NFTA,
  NFT_OBJECT_CT_TIMEOUT,
  decode,
  encode,
  message,
  repliesOf,
} from "./nftables-attributes.ts";
import { COMPARE, type Expression, META, VERDICT } from "./nftables-expressions.ts";

const BATCH_BEGIN = 16;
const BATCH_END = 17;

export const FAMILY = { UNSPEC: 0, INET: 1, IPV4: 2, BRIDGE: 7, IPV6: 10 } as const;
export const HOOK = { PREROUTING: 0, INPUT: 1, FORWARD: 2, OUTPUT: 3, POSTROUTING: 4 } as const;

export interface TableName {
  readonly family: number;
  readonly table: string;
}

export interface ChainName extends TableName {
  readonly chain: string;
}

/** Wraps the messages in one transaction. */
export function batch(messages: readonly NetlinkMessage[]): readonly NetlinkMessage[] {
  const header = Buffer.from([0, 0, 0, NFNL_SUBSYS_NFTABLES]);
  const edge = (type: number): NetlinkMessage => ({ type, flags: 0, header, attributes: [] });
  return [edge(BATCH_BEGIN), ...messages, edge(BATCH_END)];
}

/** Creates the table unless it exists. */
export function addTable({ family, table }: TableName): NetlinkMessage {
  return message("NEWTABLE", family, encode(NFTA.TABLE, { NAME: table, FLAGS: 0 }));
}

/** Lists the tables of all families. */
export function dumpTables(): NetlinkMessage {
  return message("GETTABLE", FAMILY.UNSPEC, []);
}

export interface KnownTable extends TableName {
  /** Other processes get EPERM when they change a table that is owned. */
  readonly isOwned: boolean;
  /** Differs after the table is recreated. */
  readonly handle: bigint | undefined;
}

/** Parses a dumpTables reply. */
export function tablesOf(messages: readonly ReceivedMessage[]): readonly KnownTable[] {
  const FLAG_OWNER = 2;
  return repliesOf(messages, "NEWTABLE").map(({ bytes, family }) => {
    const table = decode(NFTA.TABLE, bytes);
    const isOwned = ((table.FLAGS?.readUInt32BE() ?? 0) & FLAG_OWNER) !== 0;
    return { family, table: text(table.NAME), isOwned, handle: table.HANDLE?.readBigUInt64BE() };
  });
}

/** Requests a number that changes with every transaction in the network namespace. */
export function getGeneration(): NetlinkMessage {
  return { ...message("GETGEN", FAMILY.UNSPEC, []), flags: FLAGS.ACK };
}

export function generationOf(messages: readonly ReceivedMessage[]): number {
  return decode(NFTA.GEN, repliesOf(messages, "NEWGEN")[0]?.bytes).ID?.readUInt32BE() ?? 0;
}

export function deleteTable({ family, table }: TableName): NetlinkMessage {
  return message("DELTABLE", family, encode(NFTA.TABLE, { NAME: table }));
}

/** A new chain accepts by default. An existing one keeps its policy. */
export function addBaseChain(
  { chain, family, table }: ChainName,
  base: { readonly type: "nat" | "filter"; readonly hook: number; readonly priority: number; readonly device?: string },
): NetlinkMessage {
  const hook = encode(NFTA.HOOK, { HOOKNUM: base.hook, PRIORITY: base.priority, DEV: base.device });
  return message("NEWCHAIN", family, encode(NFTA.CHAIN, { TABLE: table, NAME: chain, HOOK: hook, TYPE: base.type }));
}

/** Creates a conntrack timeout policy for TCP. The other states keep the timeouts that the namespace has now. */
export function addTcpTimeouts(
  { family, table }: TableName,
  { name, synSentSeconds }: { readonly name: string; readonly synSentSeconds: number },
): NetlinkMessage {
  const TCP = 6;
  const CTA_TIMEOUT_TCP = { SYN_SENT: 1 };
  const timeouts = encode(CTA_TIMEOUT_TCP, { SYN_SENT: synSentSeconds });
  const policy = encode(NFTA.CT_TIMEOUT, { L4PROTO: Buffer.from([TCP]), DATA: timeouts });
  return message(
    "NEWOBJ",
    family,
    encode(NFTA.OBJ, { TABLE: table, NAME: name, TYPE: NFT_OBJECT_CT_TIMEOUT, DATA: policy }),
  );
}

export interface RuleOptions {
  readonly expressions: readonly Expression[];
  /** Stored with the rule and shown by `nft`. */
  readonly comment?: string;
  /** Insert at the top of the chain instead of appending. */
  readonly first?: boolean;
  /** Insert below the rule with this handle. It overrides `first`. */
  readonly after?: Uint8Array | undefined;
}

export function addRule({ chain, family, table }: ChainName, options: RuleOptions): NetlinkMessage {
  const attributes = encode(NFTA.RULE, {
    TABLE: table,
    CHAIN: chain,
    EXPRESSIONS: options.expressions,
    POSITION: options.after,
    USERDATA: options.comment === undefined ? undefined : commentData(options.comment),
  });
  const rule = message("NEWRULE", family, attributes);
  return options.first === true && options.after === undefined ? rule : { ...rule, flags: rule.flags | FLAGS.APPEND };
}

export function deleteRule({ chain, family, table }: ChainName, handle: Uint8Array): NetlinkMessage {
  return message("DELRULE", family, encode(NFTA.RULE, { TABLE: table, CHAIN: chain, HANDLE: handle }));
}

/** Encodes a comment as nft does: type 0, length, NUL-terminated text. */
function commentData(comment: string): Buffer {
  const data = Buffer.from(`${comment}\0`);
  return Buffer.concat([Buffer.from([0, data.length]), data]);
}

export function dumpChains(family: number): NetlinkMessage {
  return message("GETCHAIN", family, []);
}

/** Lists the rules of one chain, or of the whole table. */
export function dumpRules({ family, table, chain }: TableName & { readonly chain?: string }): NetlinkMessage {
  return message("GETRULE", family, encode(NFTA.RULE, { TABLE: table, CHAIN: chain }));
}

/** Parses a dumpChains reply. */
export function chainsOf(messages: readonly ReceivedMessage[]): readonly ChainName[] {
  return repliesOf(messages, "NEWCHAIN").map(({ bytes, family }) => {
    const chain = decode(NFTA.CHAIN, bytes);
    return { family, table: text(chain.TABLE), chain: text(chain.NAME) };
  });
}

export interface BaseChain extends ChainName {
  readonly hook: number;
  readonly policy: number;
}

/** Parses the base chains from a dumpChains reply. */
export function baseChainsOf(messages: readonly ReceivedMessage[]): readonly BaseChain[] {
  return repliesOf(messages, "NEWCHAIN").flatMap(({ bytes, family }) => {
    const chain = decode(NFTA.CHAIN, bytes);
    if (chain.HOOK === undefined) return [];
    return {
      family,
      table: text(chain.TABLE),
      chain: text(chain.NAME),
      hook: decode(NFTA.HOOK, chain.HOOK).HOOKNUM?.readUInt32BE() ?? -1,
      policy: chain.POLICY?.readUInt32BE() ?? VERDICT.ACCEPT,
    };
  });
}

export interface KnownRule {
  readonly chain: string;
  readonly handle: Buffer;
  readonly comment: string;
  /** The names of its expressions in order, such as "meta", "cmp" and "immediate". */
  readonly expressions: readonly string[];
  /** The verdict code of its last expression, if that sets one. */
  readonly verdict: number | undefined;
  /** The chain that it jumps to, or an iptables target such as "REJECT". Empty if it has neither. */
  readonly target: string;
  /** The output interface that it matches by name, if any. */
  readonly outInterface: string | undefined;
}

export function rulesOf(messages: readonly ReceivedMessage[]): readonly KnownRule[] {
  return repliesOf(messages, "NEWRULE").flatMap(({ bytes }) => {
    const rule = decode(NFTA.RULE, bytes);
    if (rule.HANDLE === undefined) return [];
    const list = attributeList(rule.EXPRESSIONS ?? Buffer.alloc(0)).map(([, each]) => decode(NFTA.EXPR, each));
    const immediate = decode(NFTA.IMMEDIATE, dataOf(list.at(-1), "immediate"));
    const verdict = decode(NFTA.VERDICT, decode(NFTA.DATA, immediate.DATA).VERDICT);
    return {
      chain: text(rule.CHAIN),
      handle: Buffer.from(rule.HANDLE),
      comment: text(rule.USERDATA?.subarray(2)),
      expressions: list.map(({ NAME }) => text(NAME)),
      verdict: verdict.CODE?.readInt32BE(),
      target: text(verdict.CHAIN ?? decode(NFTA.TARGET, dataOf(list.at(-1), "target")).NAME),
      outInterface: outInterfaceOf(list),
    };
  });
}

type KnownExpression = Readonly<Record<keyof typeof NFTA.EXPR, Buffer | undefined>>;

/** Returns the expression's own attributes, if it has this name. */
function dataOf(known: KnownExpression | undefined, name: string): Buffer | undefined {
  return text(known?.NAME) === name ? known?.DATA : undefined;
}

function outInterfaceOf(list: readonly KnownExpression[]): string | undefined {
  const at = list.findIndex((each) => decode(NFTA.META, dataOf(each, "meta")).KEY?.readUInt32BE() === META.OIFNAME);
  const compared = decode(NFTA.CMP, at < 0 ? undefined : dataOf(list[at + 1], "cmp"));
  return compared.OP?.readUInt32BE() === COMPARE.EQ ? text(decode(NFTA.DATA, compared.DATA).VALUE) : undefined;
}
