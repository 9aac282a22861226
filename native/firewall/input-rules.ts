// Reads the rules with which ufw or firewalld filters connections to the host, as the kernel has them. Their zones,
// services, profiles and address sets are already resolved there, so no configuration is parsed.

import { type NetlinkMessage, type ReceivedMessage, attributeList, text } from "../network/netlink-bytes.ts";
import { NFTA, decode, encode, message, repliesOf } from "../network/nftables-attributes.ts";
import { VERDICT } from "../network/nftables-expressions.ts";
import { dumpElements } from "../network/nftables-sets.ts";
import {
  type BaseChain,
  type KnownRule,
  baseChainsOf,
  dumpChains,
  dumpRules,
  rulesOf,
  type ChainName,
} from "../network/nftables.ts";

export type Dump = (request: NetlinkMessage) => Promise<readonly ReceivedMessage[]>;

export interface RuleExpression {
  readonly name: string;
  readonly data: Buffer | undefined;
  /** The whole expression, which the kernel accepts again. */
  readonly bytes: Buffer;
}

export interface InputRule extends KnownRule {
  readonly parts: readonly RuleExpression[];
}

export interface InputSet {
  readonly definition: Readonly<Record<keyof typeof NFTA.SET, Buffer | undefined>>;
  readonly elements: readonly Readonly<Record<keyof typeof NFTA.SET_ELEM, Buffer | undefined>>[];
}

export interface InputRules {
  readonly base: BaseChain;
  /** The base chain and all that it reaches, by name. */
  readonly chains: ReadonlyMap<string, readonly InputRule[]>;
  readonly sets: readonly InputSet[];
}

/** Undefined if the chain does not exist. */
export async function readInputRules(name: ChainName, dump: Dump): Promise<InputRules | undefined> {
  const { family, table } = name;
  const bases = baseChainsOf(await dump(dumpChains(family)));
  const base = bases.find((each) => each.table === table && each.chain === name.chain);
  if (base === undefined) return undefined;
  const all = Map.groupBy((await dump(dumpRules({ family, table }))).flatMap(inputRuleOf), ({ chain }) => chain);
  const chains = new Map<string, readonly InputRule[]>();
  const sets = new Map<string, InputSet>();
  const reached = new Set([base.chain]);
  for (const chain of reached) {
    const rules = all.get(chain) ?? [];
    chains.set(chain, rules);
    for (const { target, verdict } of rules) if (isJump(verdict)) reached.add(target);
    for (const set of rules.flatMap(({ parts }) => parts.flatMap(setNameOf))) {
      const found = sets.get(set) ?? (await readSet({ family, table, set }, dump));
      sets.set(set, found);
      for (const { DATA } of found.definition.DATA_LEN === undefined ? [] : found.elements) {
        const target = verdictChainOf(found, DATA);
        if (target !== "") reached.add(target);
      }
    }
  }
  return { base, chains, sets: [...sets.values()] };
}

export function isJump(verdict: number | undefined): boolean {
  return verdict === VERDICT.JUMP || verdict === VERDICT.GOTO;
}

function verdictChainOf({ definition }: InputSet, data: Buffer | undefined): string {
  const isVerdictMap = definition.DATA_TYPE?.readUInt32BE() === 0xff_ff_ff_00;
  return isVerdictMap ? text(decode(NFTA.VERDICT, decode(NFTA.DATA, data).VERDICT).CHAIN) : "";
}

function inputRuleOf(reply: ReceivedMessage): readonly InputRule[] {
  const parts = repliesOf([reply], "NEWRULE")
    .flatMap(({ bytes }) => attributeList(decode(NFTA.RULE, bytes).EXPRESSIONS ?? Buffer.alloc(0)))
    .map(([, bytes]) => {
      const { DATA, NAME } = decode(NFTA.EXPR, bytes);
      return { name: text(NAME), data: DATA, bytes };
    });
  return rulesOf([reply]).map((rule) => ({ ...rule, parts }));
}

function setNameOf({ data, name }: RuleExpression): readonly string[] {
  if (name === "lookup") return [text(decode(NFTA.LOOKUP, data).SET)];
  return name === "dynset" ? [text(decode(NFTA.DYNSET, data).SET_NAME)] : [];
}

async function readSet(name: Parameters<typeof dumpElements>[0], dump: Dump): Promise<InputSet> {
  const listed = await dump(message("GETSET", name.family, encode(NFTA.SET, { TABLE: name.table })));
  const definitions = repliesOf(listed, "NEWSET").map(({ bytes }) => decode(NFTA.SET, bytes));
  const elements = repliesOf(await dump(dumpElements(name)), "NEWSETELEM")
    .flatMap(({ bytes }) => attributeList(decode(NFTA.SET_ELEM_LIST, bytes).ELEMENTS ?? Buffer.alloc(0)))
    .map(([, each]) => decode(NFTA.SET_ELEM, each));
  const definition = definitions.find(({ NAME }) => text(NAME) === name.set) ?? decode(NFTA.SET, undefined);
  return { definition, elements };
}
