// Recreates a firewall's input rules in another table of the same family, where they can be used at another hook. Pure.

import { createHash } from "node:crypto";
import { inBatches } from "../../proto/base/arrays.ts";
import { type Attribute, type NetlinkMessage, encodeAttributes, text } from "../network/netlink-bytes.ts";
import { NFTA, decode, encode, message } from "../network/nftables-attributes.ts";
import { VERDICT, verdict } from "../network/nftables-expressions.ts";
import { addChain } from "../network/nftables-sets.ts";
import { type TableName, addRule } from "../network/nftables.ts";
import type { InputRule, InputRules, InputSet } from "./input-rules.ts";
import { protocolOf } from "./rule-matches.ts";

/** Neither decides a packet's fate. Counters would also make each copy differ, and objects are not copied. */
const SKIPPED: ReadonlySet<string> = new Set(["counter", "objref"]);
const ANONYMOUS_AND_CONSTANT = 3;
const ELEMENTS_MAX = 256;

/** The chains keep their names, but none is a base chain. */
export function copyMessages({ chains, sets }: InputRules, to: TableName): readonly NetlinkMessage[] {
  return [
    ...chains.keys().map((chain) => addChain({ ...to, chain })),
    ...sets.flatMap((set) => setMessages(set, to)),
    ...[...chains.values()].flat().flatMap((rule) => ruleMessage(rule, to)),
  ];
}

/** Changes when the copy would decide differently. */
export function digestOf({ base, chains, sets }: InputRules): string {
  const hash = createHash("sha256").update(`${base.policy}`);
  for (const rule of [...chains.values()].flat()) hash.update(rule.chain).update(encodeAttributes(expressionsOf(rule)));
  for (const { DATA, FLAGS, KEY, KEY_END } of sets.flatMap(({ elements }) => elements))
    hash.update(encodeAttributes(encode(NFTA.SET_ELEM, { KEY, KEY_END, DATA, FLAGS })));
  return hash.digest("hex");
}

function expressionsOf({ parts, target }: InputRule): readonly Attribute[] {
  return parts
    .filter(({ name }) => !SKIPPED.has(name))
    .map(({ bytes, name }) =>
      // iptables' REJECT is valid only in the table "filter".
      name === "target" && target === "REJECT" ? verdict(VERDICT.DROP) : [NFTA.LIST.ELEM, bytes],
    );
}

function ruleMessage(rule: InputRule, to: TableName): readonly NetlinkMessage[] {
  const expressions = expressionsOf(rule);
  if (expressions.length === 0) return [];
  const added = addRule({ ...to, chain: rule.chain }, { expressions });
  // iptables' matches check the rule's protocol when they are added, and the kernel does not list it.
  const compat = encode(NFTA.RULE_COMPAT, { PROTO: protocolOf(rule) ?? 0, FLAGS: 0 });
  return [{ ...added, attributes: [...added.attributes, ...encode(NFTA.RULE, { COMPAT: compat })] }];
}

/** An anonymous set becomes a named one, so that its rule needs no change. */
function setMessages({ definition, elements }: InputSet, { family, table }: TableName): readonly NetlinkMessage[] {
  const { CONCAT } = decode(NFTA.SET_DESC, definition.DESC);
  const set = encode(NFTA.SET, {
    ...definition,
    TABLE: table,
    ID: 1,
    FLAGS: (definition.FLAGS?.readUInt32BE() ?? 0) & ~ANONYMOUS_AND_CONSTANT,
    DESC: CONCAT && encode(NFTA.SET_DESC, { CONCAT }),
  });
  // The kernel checks intervals for overlaps as they arrive, so each must end before the next begins.
  const none = Buffer.alloc(0);
  const list = elements
    .toSorted((a, b) => (a.KEY ?? none).compare(b.KEY ?? none) || (b.FLAGS ?? none).compare(a.FLAGS ?? none))
    .map(({ DATA, EXPIRATION, FLAGS, KEY, KEY_END }): Attribute => [
      NFTA.LIST.ELEM,
      encode(NFTA.SET_ELEM, { KEY, KEY_END, DATA, FLAGS, TIMEOUT: EXPIRATION }),
    ]);
  const name = { TABLE: table, SET: text(definition.NAME) };
  return [
    message("NEWSET", family, set),
    ...Array.from(inBatches(list, ELEMENTS_MAX), (ELEMENTS) =>
      message("NEWSETELEM", family, encode(NFTA.SET_ELEM_LIST, { ...name, ELEMENTS })),
    ),
  ];
}
