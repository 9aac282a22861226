// The rules in a container's own namespace that lead a service's virtual address to its tasks, as messages: one chain an address, each
// client's next connection to the next task. What leads to a task that is gone, or to a service without tasks, is refused. Pure.

import { createHash } from "node:crypto";
import { expressions, nftables, nftablesSets, statements } from "../../../native/index.ts";
import { ipBytes } from "../../../proto/base/ip.ts";
import { PROTOCOL_NUMBER } from "../../../proto/model/port.ts";
import type { Meaning } from "../direct/directory.ts";
import { rotated } from "../mesh/mesh-plan.ts";
import { DESTINATION, type TableRule, type Message, PRIORITY, R, asMessage, dropTable } from "../rule-parts.ts";
import { hostU32, lengthOf, ofFamily } from "../rule-parts.ts";
import { type QueueKind, askRules } from "./vip-ask-rules.ts";

type SetName = Parameters<typeof nftablesSets.addSet>[0];

const { TYPE } = nftablesSets;
const { NF_FAMILY } = statements;
const { META, compare, meta, payload } = expressions;

export const VIP_TABLE: Parameters<typeof nftables.addTable>[0] = {
  family: nftables.FAMILY.INET,
  table: "tsswarm-services",
};
const FAMILIES = ["v4", "v6"] as const;
type Family = (typeof FAMILIES)[number];
/** From virtual addresses to their chains. */
const LEADS: Readonly<Record<Family, SetName>> = {
  v4: { ...VIP_TABLE, set: "leads4" },
  v6: { ...VIP_TABLE, set: "leads6" },
};
/** Addresses that nobody has: of tasks that are gone, and virtual ones, which are translated where there are tasks. */
const GONE: Readonly<Record<Family, SetName>> = {
  v4: { ...VIP_TABLE, set: "gone4" },
  v6: { ...VIP_TABLE, set: "gone6" },
};
/** Addresses of tasks that were met: packets go there as they are, and nobody need be asked for some time. */
const NEAR: Readonly<Record<Family, SetName>> = {
  v4: { ...VIP_TABLE, set: "near4" },
  v6: { ...VIP_TABLE, set: "near6" },
};
const NEAR_MS = 300_000;
const NEAR_MAX = 65_535;
/** Numbers of maps without a name; those with one are all number 1. */
const FIRST_MAP_ID = 1_000;

/** What a container's namespace is to know of addresses; those of tasks are not here. */
export type Leads = ReadonlyMap<string, Exclude<Meaning, { readonly kind: "task" }>>;

export interface VipFrame {
  /** CIDR form, of the networks that the container is on. */
  readonly subnets: readonly string[];
  /** How the kernel hands over packets to addresses that it does not know yet; undefined: it cannot. */
  readonly queue: QueueKind | undefined;
}

/** The rules that are the same whatever services there are. */
function frameRules({ queue, subnets }: VipFrame): readonly TableRule[] {
  const rules = FAMILIES.flatMap((family) => {
    const to = [...ofFamily(family), payload({ base: 1, offset: DESTINATION[family], length: lengthOf(family) }, R.A)];
    const isGone = [...to, statements.inSet({ name: GONE[family].set, from: R.A })];
    return [
      {
        chain: "lead",
        comment: `to a service, ${family}`,
        expressions: [...to, statements.verdictOfMap({ name: LEADS[family].set, from: R.A })],
      },
      {
        chain: "refuse",
        comment: `reset what leads to nobody, ${family}`,
        expressions: [
          ...isGone,
          meta(META.L4PROTO, R.A),
          compare(R.A, Buffer.from([PROTOCOL_NUMBER.tcp])),
          statements.reject("tcpReset"),
        ],
      },
      {
        chain: "refuse",
        comment: `refuse what leads to nobody, ${family}`,
        expressions: [...isGone, statements.reject("unreachable")],
      },
    ];
  });
  if (queue === undefined) return rules;
  const sets = { gone: setsOf(GONE), near: setsOf(NEAR) };
  return [...rules, ...askRules({ queue, subnets, ...sets })];
}

function setsOf(names: Readonly<Record<Family, SetName>>): Readonly<Record<Family, string>> {
  return { v4: names.v4.set, v6: names.v6.set };
}

/** The whole table, made anew whatever there was; for one transaction. `turn`: see leadMessages. `isBare`: there was none. */
export function vipMessages(
  frame: VipFrame,
  { leads, turn, isBare = false }: { readonly leads: Leads; readonly turn: number; readonly isBare?: boolean },
): readonly Message[] {
  const { HOOK } = nftables;
  const chain = (name: string): Parameters<typeof nftables.addBaseChain>[0] => ({ ...VIP_TABLE, chain: name });
  const keys = { v4: { type: TYPE.IPV4, length: 4 }, v6: { type: TYPE.IPV6, length: 16 } };
  return [
    ...(isBare ? [] : dropTable(VIP_TABLE)),
    nftables.addTable(VIP_TABLE),
    ...FAMILIES.flatMap((family) => [
      nftablesSets.addVerdictMap(LEADS[family], keys[family]),
      nftablesSets.addSet(GONE[family], keys[family]),
      nftablesSets.addCache(NEAR[family], { ...keys[family], forMs: NEAR_MS, max: NEAR_MAX }),
    ]),
    // Before the translation, so that a packet that waited meets the rules that were made for it.
    nftables.addBaseChain(chain("ask"), { type: "filter", hook: HOOK.OUTPUT, priority: PRIORITY.DSTNAT - 1 }),
    nftables.addBaseChain(chain("lead"), { type: "nat", hook: HOOK.OUTPUT, priority: PRIORITY.DSTNAT }),
    nftables.addBaseChain(chain("refuse"), { type: "filter", hook: HOOK.OUTPUT, priority: PRIORITY.FILTER }),
    nftables.addBaseChain(chain("hear"), { type: "filter", hook: HOOK.INPUT, priority: PRIORITY.FILTER }),
    ...frameRules(frame).map(asMessage(VIP_TABLE)),
    ...leadMessages(
      [...leads].map(([address, after]) => ({ address, before: undefined, after })),
      turn,
    ),
  ];
}

export interface LeadChange {
  readonly address: string;
  readonly before: Meaning | undefined;
  readonly after: Meaning | undefined;
}

/**
 * What the changes come to, for one transaction. `turn`: where this container's first client of a service goes, so that the first ones of all
 * containers do not meet.
 */
export function leadMessages(changes: readonly LeadChange[], turn: number): readonly Message[] {
  const messages: Message[] = [];
  let id = FIRST_MAP_ID;
  for (const { address, before, after } of changes) {
    const family = familyOf(address);
    const key = [ipBytes(address)];
    const name = chainOf(address);
    const chain = { ...VIP_TABLE, chain: name };
    const [was, is] = [before?.kind === "service", after?.kind === "service"];
    if (was && !is) {
      messages.push(...nftablesSets.deleteKeys(LEADS[family], key));
      messages.push(nftablesSets.flushChain(chain), nftablesSets.deleteChain(chain));
    }
    if (after?.kind === "service") {
      const { backends } = after;
      messages.push(was ? nftablesSets.flushChain(chain) : nftablesSets.addChain(chain));
      id += 1;
      if (backends.length > 0) messages.push(...turnMessages({ address, backends: rotated(backends, turn), id }));
      if (!was) messages.push(...nftablesSets.addVerdicts(LEADS[family], [{ key: ipBytes(address), chain: name }]));
    }
    if (isNobody(before) && !isNobody(after)) messages.push(...nftablesSets.deleteKeys(GONE[family], key));
    if (!isNobody(before) && isNobody(after)) messages.push(...nftablesSets.addKeys(GONE[family], key));
    if (after?.kind === "task") messages.push(...nftablesSets.addKeys(NEAR[family], key));
  }
  return messages;
}

/** The sets and maps that rules look addresses up in, and what is to be in them, as hexadecimal bytes. */
export function vipKeys(leads: Leads): readonly (readonly [SetName, ReadonlySet<string>])[] {
  const hex = (addresses: readonly string[], family: Family): ReadonlySet<string> =>
    new Set(addresses.filter((each) => familyOf(each) === family).map((each) => ipBytes(each).toString("hex")));
  const all = [...leads.keys()];
  const services = all.filter((address) => leads.get(address)?.kind === "service");
  return FAMILIES.flatMap((family) => [
    [LEADS[family], hex(services, family)] as const,
    [GONE[family], hex(all, family)] as const,
  ]);
}

/** Rules as they are told apart: by chain and comment. */
export function vipTexts(frame: VipFrame, leads: Leads): readonly string[] {
  const texts = frameRules(frame).map(({ chain, comment }) => `${chain}: ${comment}`);
  const turns = [...leads].flatMap(([address, meaning]) =>
    meaning.kind === "service" && meaning.backends.length > 0
      ? [`${chainOf(address)}: ${turnText(meaning.backends)}`]
      : [],
  );
  return [...texts, ...turns];
}

function turnMessages(lead: {
  readonly address: string;
  readonly backends: readonly string[];
  readonly id: number;
}): readonly Message[] {
  const { address, backends, id } = lead;
  const isV4 = familyOf(address) === "v4";
  const map = {
    id,
    key: { type: TYPE.INTEGER, length: 4 },
    data: { type: isV4 ? TYPE.IPV4 : TYPE.IPV6, length: isV4 ? 4 : 16 },
    elements: backends.map((each, index) => ({ key: hostU32(index), data: ipBytes(each) })),
  };
  const rule: TableRule = {
    chain: chainOf(address),
    comment: turnText([...backends].sort()),
    expressions: [
      ...ofFamily(familyOf(address)),
      statements.numberIncrement(backends.length, R.A),
      statements.lookupAnonymous({ id, from: R.A, to: R.A }),
      statements.translate({
        to: "destination",
        family: isV4 ? NF_FAMILY.IPV4 : NF_FAMILY.IPV6,
        address: R.A,
      }),
    ],
  };
  return [...nftablesSets.addAnonymousMap(VIP_TABLE, map), asMessage(VIP_TABLE)(rule)];
}

/** Whether packets to the address that are not translated are refused. */
function isNobody(meaning: Meaning | undefined): boolean {
  return meaning?.kind === "service" || meaning?.kind === "gone";
}

function turnText(backends: readonly string[]): string {
  const digest = createHash("sha256").update(backends.join()).digest("hex").slice(0, 16);
  return `${backends.length} tasks by turns, ${digest}`;
}

/** Of one virtual address. */
export function chainOf(address: string): string {
  return `s-${ipBytes(address).toString("hex")}`;
}

function familyOf(address: string): Family {
  return address.includes(":") ? "v6" : "v4";
}
