// Builds the nftables rules in a container's namespace that load-balance a service's virtual IP across its tasks, with
// one round-robin chain per address. Traffic to a removed task, or to a service without tasks, is rejected. Pure.

import { expressions, nftables, nftablesSets, statements } from "../../../native/index.ts";
import { familyOf, ipBytes } from "../../../proto/base/ip.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import { PROTOCOL_NUMBER } from "../../../proto/model/network/port.ts";
import type { AddressTarget } from "../direct/address-directory.ts";
import { rotated } from "../mesh/plan.ts";
import {
  DESTINATION,
  type Message,
  PRIORITY,
  R,
  SOURCE,
  type TableRule,
  asMessage,
  dropTable,
  hostU32,
  loadAddress,
  nat,
  ofFamily,
  ofProtocol,
  outside,
  ruleText,
  within,
} from "../rule-helpers.ts";
import { synTimeoutRule } from "../syn-timeout.ts";
import { callerFrameMessages, callerRules } from "./callers.ts";
import { type QueueKind, queueRules } from "./queue-rules.ts";

type SetName = nftablesSets.SetName;

const { TYPE } = nftablesSets;

export const VIP_TABLE: nftables.TableName = { family: nftables.FAMILY.INET, table: "tsswarm-services" };
const FAMILIES = ["v4", "v6"] as const;
type Family = (typeof FAMILIES)[number];
/** Maps virtual IPs to their chains. */
const VIP_MAPS: Readonly<Record<Family, SetName>> = {
  v4: { ...VIP_TABLE, set: "leads4" },
  v6: { ...VIP_TABLE, set: "leads6" },
};
/**
 * Addresses to reject: those of removed tasks, and virtual IPs, which are translated first if the service has tasks.
 */
const GONE: Readonly<Record<Family, SetName>> = {
  v4: { ...VIP_TABLE, set: "gone4" },
  v6: { ...VIP_TABLE, set: "gone6" },
};
/** Addresses of recently contacted tasks. Their packets bypass the queue until the element expires. */
const NEAR: Readonly<Record<Family, SetName>> = {
  v4: { ...VIP_TABLE, set: "near4" },
  v6: { ...VIP_TABLE, set: "near6" },
};
const NEAR_MS = 300_000;
const NEAR_MAX = 65_535;
/** Where the IDs of anonymous maps start. Named maps all use ID 1. */
const FIRST_MAP_ID = 1_000;

/** The services and removed tasks that a container's namespace has rules for, by address. */
export type VipTargets = ReadonlyMap<string, Exclude<AddressTarget, { readonly kind: "task" }>>;

export interface VipFrame {
  /** The subnets (CIDR) of the container's networks. */
  readonly subnets: readonly string[];
  /** How the kernel queues packets to unknown addresses. Undefined if it cannot. */
  readonly queue: QueueKind | undefined;
  /** As in NetworkSandbox. */
  readonly isForwarder?: boolean;
}

/** Returns the rules that do not depend on services. */
function frameRules({ isForwarder = false, queue, subnets }: VipFrame): readonly TableRule[] {
  const outgoing = FAMILIES.flatMap((family) => {
    const to = [...ofFamily(family), loadAddress(family, DESTINATION)];
    const isGone = [...to, statements.inSet({ name: GONE[family].set, from: R.A })];
    return [
      {
        chain: "lead",
        comment: `to a service, ${family}`,
        expressions: [...to, statements.verdictOfMap({ name: VIP_MAPS[family].set, from: R.A })],
      },
      {
        chain: "refuse",
        comment: `reset what leads to nobody, ${family}`,
        expressions: [...isGone, ...ofProtocol(PROTOCOL_NUMBER.tcp), statements.reject("tcpReset")],
      },
      {
        chain: "refuse",
        comment: `refuse what leads to nobody, ${family}`,
        expressions: [...isGone, statements.reject("unreachable")],
      },
    ];
  });
  const rules = [...outgoing, ...callerRules(), ...(isForwarder ? forwardingRules(subnets) : [])];
  if (queue === undefined) return rules;
  const sets = { gone: setsOf(GONE), near: setsOf(NEAR) };
  return [...rules, ...queueRules({ queue, subnets, ...sets })];
}

/**
 * Lets a VPN's clients reach the services. Under Compose, its rule that masquerades on eth0 also covers its network,
 * which is another interface here. Traffic between two of its networks keeps its source.
 */
function forwardingRules(subnets: readonly string[]): readonly TableRule[] {
  return FAMILIES.flatMap((family) => {
    const own = subnets.filter((subnet) => familyOf(subnet) === family);
    const fromOutside = own.flatMap((subnet) => outside(subnet, SOURCE));
    const toService = statements.verdictOfMap({ name: VIP_MAPS[family].set, from: R.A });
    return [
      {
        chain: "forwarded",
        comment: `to a service, ${family}`,
        expressions: [...ofFamily(family), loadAddress(family, DESTINATION), toService],
      },
      ...own.map((subnet) => ({
        chain: "masquerading",
        comment: `into ${subnet}`,
        expressions: [...ofFamily(family), ...within(subnet, DESTINATION), ...fromOutside, expressions.masquerade()],
      })),
    ];
  });
}

/** Returns the rules that `synTimeoutMessages` adds to the table. */
export function vipSynTimeoutRules({ isForwarder = false }: VipFrame): readonly TableRule[] {
  return (isForwarder ? ["lead", "forwarded"] : ["lead"]).flatMap((chain) =>
    FAMILIES.map((family) =>
      synTimeoutRule(chain, `connections to a service, ${family}`, [
        ...ofFamily(family),
        loadAddress(family, DESTINATION),
        statements.inSet({ name: GONE[family].set, from: R.A }),
      ]),
    ),
  );
}

function setsOf(names: Readonly<Record<Family, SetName>>): Readonly<Record<Family, string>> {
  return { v4: names.v4.set, v6: names.v6.set };
}

/**
 * Returns one transaction that recreates the table. See vipChangeMessages for `turn`. `isBare` means that no table exists
 * yet.
 */
export function vipMessages(
  frame: VipFrame,
  { leads, turn, isBare = false }: { readonly leads: VipTargets; readonly turn: number; readonly isBare?: boolean },
): readonly Message[] {
  const { HOOK } = nftables;
  const chain = (name: string): nftables.ChainName => ({ ...VIP_TABLE, chain: name });
  const keys = { v4: { type: TYPE.IPV4, length: 4 }, v6: { type: TYPE.IPV6, length: 16 } };
  return [
    ...(isBare ? [] : dropTable(VIP_TABLE)),
    nftables.addTable(VIP_TABLE),
    ...FAMILIES.flatMap((family) => [
      nftablesSets.addVerdictMap(VIP_MAPS[family], keys[family]),
      nftablesSets.addSet(GONE[family], keys[family]),
      nftablesSets.addCache(NEAR[family], { ...keys[family], forMs: NEAR_MS, max: NEAR_MAX }),
    ]),
    // Runs before DNAT, so that a queued packet sees the rules that were added for it.
    nftables.addBaseChain(chain("ask"), { type: "filter", hook: HOOK.OUTPUT, priority: PRIORITY.DSTNAT - 1 }),
    nftables.addBaseChain(chain("lead"), { type: "nat", hook: HOOK.OUTPUT, priority: PRIORITY.DSTNAT }),
    nftables.addBaseChain(chain("refuse"), { type: "filter", hook: HOOK.OUTPUT, priority: PRIORITY.FILTER }),
    nftables.addBaseChain(chain("hear"), { type: "filter", hook: HOOK.INPUT, priority: PRIORITY.FILTER }),
    // The container's own rules come first.
    ...(frame.isForwarder === true
      ? [
          nftables.addBaseChain(chain("forwarded"), {
            type: "nat",
            hook: HOOK.PREROUTING,
            priority: PRIORITY.DSTNAT + 1,
          }),
          nftables.addBaseChain(chain("masquerading"), {
            type: "nat",
            hook: HOOK.POSTROUTING,
            priority: PRIORITY.SRCNAT + 1,
          }),
        ]
      : []),
    ...callerFrameMessages(VIP_TABLE),
    ...frameRules(frame).map(asMessage(VIP_TABLE)),
    ...vipChangeMessages(
      [...leads].map(([address, after]) => ({ address, before: undefined, after })),
      turn,
    ),
  ];
}

export interface VipChange {
  readonly address: string;
  readonly before: AddressTarget | undefined;
  readonly after: AddressTarget | undefined;
}

/**
 * Returns one transaction that applies the changes. `turn` offsets the round-robin order, so that containers do not all
 * send their first connection to the same task.
 */
export function vipChangeMessages(changes: readonly VipChange[], turn: number): readonly Message[] {
  const messages: Message[] = [];
  let id = FIRST_MAP_ID;
  for (const { address, before, after } of changes) {
    const family = familyOf(address);
    const key = [ipBytes(address)];
    const name = chainOf(address);
    const chain = { ...VIP_TABLE, chain: name };
    const [was, is] = [before?.kind === "service", after?.kind === "service"];
    if (was && !is) {
      messages.push(...nftablesSets.deleteKeys(VIP_MAPS[family], key));
      messages.push(nftablesSets.flushChain(chain), nftablesSets.deleteChain(chain));
    }
    if (after?.kind === "service") {
      const { backends } = after;
      messages.push(was ? nftablesSets.flushChain(chain) : nftablesSets.addChain(chain));
      id += 1;
      if (backends.length > 0) messages.push(...roundRobinMessages({ address, backends: rotated(backends, turn), id }));
      if (!was) messages.push(...nftablesSets.addVerdicts(VIP_MAPS[family], [{ key: ipBytes(address), chain: name }]));
    }
    if (isRejected(before) && !isRejected(after)) messages.push(...nftablesSets.deleteKeys(GONE[family], key));
    if (!isRejected(before) && isRejected(after)) messages.push(...nftablesSets.addKeys(GONE[family], key));
    if (after?.kind === "task") messages.push(...nftablesSets.addKeys(NEAR[family], key));
  }
  return messages;
}

/** Returns the desired keys of each set and map, in hex. */
export function vipKeys(leads: VipTargets): readonly (readonly [SetName, ReadonlySet<string>])[] {
  const hex = (addresses: readonly string[], family: Family): ReadonlySet<string> =>
    new Set(addresses.filter((each) => familyOf(each) === family).map((each) => ipBytes(each).toString("hex")));
  const all = [...leads.keys()];
  const services = all.filter((address) => leads.get(address)?.kind === "service");
  return FAMILIES.flatMap((family) => [
    [VIP_MAPS[family], hex(services, family)] as const,
    [GONE[family], hex(all, family)] as const,
  ]);
}

/** Returns the identity (chain and comment) of each rule. */
export function vipTexts(frame: VipFrame, leads: VipTargets): readonly string[] {
  const texts = frameRules(frame).map(ruleText);
  const turns = [...leads].flatMap(([address, meaning]) =>
    meaning.kind === "service" && meaning.backends.length > 0
      ? [`${chainOf(address)}: ${roundRobinComment(meaning.backends)}`]
      : [],
  );
  return [...texts, ...turns];
}

function roundRobinMessages(lead: {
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
    comment: roundRobinComment([...backends].sort()),
    expressions: [
      ...ofFamily(familyOf(address)),
      statements.numberIncrement(backends.length, R.A),
      statements.lookupAnonymous({ id, from: R.A, to: R.A }),
      nat("destination", familyOf(address)),
    ],
  };
  return [...nftablesSets.addAnonymousMap(VIP_TABLE, map), asMessage(VIP_TABLE)(rule)];
}

/** Whether untranslated packets to the address are rejected. */
function isRejected(meaning: AddressTarget | undefined): boolean {
  return meaning?.kind === "service" || meaning?.kind === "gone";
}

function roundRobinComment(backends: readonly string[]): string {
  const digest = sha256Hex(backends.join()).slice(0, 16);
  return `${backends.length} tasks by turns, ${digest}`;
}

/** Names the chain of a virtual IP. */
export function chainOf(address: string): string {
  return `s-${ipBytes(address).toString("hex")}`;
}
