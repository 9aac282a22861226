// Compares the mesh's kernel state with the desired state and describes the differences.

import {
  type MapElement,
  nftables,
  nftablesSets,
  rtnetlink,
  rtnetlinkNeighbours,
  rtnetlinkRouting,
} from "../../../native/index.ts";
import { stripPrefixLength } from "../../../proto/base/ip.ts";
import { type VxlanSettings, findVxlanDevice, sameVxlan } from "../overlay/vxlan-device.ts";
import { type MeshConstants, type SpaceConstants, hostSettings, ingressSettings } from "./static-config.ts";
import { type MeshEntry, entryText } from "./entries.ts";
import { EGRESS_TABLE, INGRESS_TABLE, type LocalTask, egressRules, ingressRules, localSets } from "./ingress-rules.ts";
import { MESH } from "./constants.ts";
import type { MeshPlan } from "./plan.ts";
import {
  HOST_TABLE,
  type HostOptions,
  PORTS,
  type SetName,
  hostRules,
  hostSynTimeoutRule,
  hostSets,
  portElements,
  portRuleTexts,
} from "./host-rules.ts";
import { ruleText, sameTexts } from "../rule-helpers.ts";
import type { NamespaceClient } from "./namespace-client.ts";

type Received = Awaited<ReturnType<NamespaceClient["list"]>>;
type TableName = Parameters<typeof nftables.addTable>[0];
type MeshNamespace = "host" | "ingress";

export interface DesiredMesh {
  readonly plan: MeshPlan;
  readonly devices: { readonly host: number; readonly ingress: number; readonly vxlan: number };
  readonly constants: MeshConstants;
  readonly host: HostOptions;
  readonly hasSynTimeout: boolean;
  readonly entries: ReadonlyMap<string, MeshEntry>;
  /** Tasks of this node. */
  readonly local: readonly LocalTask[];
  readonly mtu: number;
  readonly vxlan: VxlanSettings;
}

const FAMILIES = [rtnetlink.AF.INET, rtnetlink.AF.INET6] as const;
const MAIN_TABLE = 254;
const UNREACHABLE = 7;
const NAMES: Readonly<Record<MeshNamespace, string>> = { host: "on this node", ingress: "in the ingress namespace" };

export async function meshDrift(space: NamespaceClient, wanted: DesiredMesh): Promise<string[]> {
  return [
    ...(await deviceDrift(space, wanted)),
    ...(await constantDrift(space, "host", wanted.constants.host)),
    ...(await constantDrift(space, "ingress", wanted.constants.ingress)),
    ...(await space.set("host", hostSettings())),
    ...(await space.set("ingress", ingressSettings())),
    ...(await entryDrift(space, wanted)),
    ...(await ruleDrift(space, wanted)),
    ...(await setDrift(space, wanted)),
  ];
}

async function deviceDrift(space: NamespaceClient, { devices, mtu, vxlan }: DesiredMesh): Promise<readonly string[]> {
  const inside = await space.list("ingress", rtnetlink.dumpLinks());
  const links = {
    host: rtnetlink.linksOf(await space.list("host", rtnetlink.dumpLinks())),
    ingress: rtnetlink.linksOf(inside),
  };
  const known = await findVxlanDevice(space, MESH.vxlan);
  const isSame = known !== undefined && sameVxlan(known, vxlan);
  const wanted = [
    { namespace: "host", name: MESH.hostDevice, index: devices.host },
    { namespace: "ingress", name: MESH.ingressDevice, index: devices.ingress },
    { namespace: "ingress", name: MESH.vxlan, index: devices.vxlan },
  ] as const;
  return wanted
    .filter(({ namespace, name, index }) => {
      const link = links[namespace].find((each) => each.name === name);
      return link?.index !== index || !link.up || link.mtu !== mtu || (name === MESH.vxlan && !isSame);
    })
    .map(({ name }) => `the interface ${name}`);
}

async function constantDrift(
  space: NamespaceClient,
  namespace: MeshNamespace,
  wanted: SpaceConstants,
): Promise<readonly string[]> {
  const addresses = new Set<string>();
  const routes = new Set<string>();
  const rules = new Set<string>();
  for (const family of FAMILIES) {
    for (const { index, address, prefix } of rtnetlink.addressesOf(
      await space.list(namespace, rtnetlink.dumpAddresses(family)),
    ))
      addresses.add(`${index} ${address}/${prefix}`);
    for (const route of rtnetlinkRouting.routesOf(await space.list(namespace, rtnetlinkRouting.dumpRoutes(family))))
      routes.add(routeText(route));
    for (const rule of rtnetlinkRouting.rulesOf(await space.list(namespace, rtnetlinkRouting.dumpRules(family))))
      rules.add(`${family} ${rule.priority} ${rule.table} ${rule.mark}`);
  }
  const neighbours = new Set(
    rtnetlinkNeighbours
      .neighboursOf(await space.list(namespace, rtnetlinkNeighbours.dumpNeighbours(0)))
      .map(({ index, address, mac }) => `${index} ${address} ${mac}`),
  );
  return [
    ...wanted.addresses
      .filter(({ index, address, prefix }) => !addresses.has(`${index} ${address}/${prefix}`))
      .map(({ address }) => `the address ${address}`),
    ...wanted.routes
      .filter(
        (route) =>
          !routes.has(routeText({ ...route, via: route.via, type: route.type === "unreachable" ? UNREACHABLE : 1 })),
      )
      .map(({ to }) => `the route to ${to} ${NAMES[namespace]}`),
    ...wanted.rules
      .filter(({ family, priority, table, mark }) => !rules.has(`${family} ${priority} ${table} ${mark}`))
      .map(() => "the policy routing rule for replies"),
    ...wanted.neighbours
      .filter(({ index, address, mac }) => !neighbours.has(`${index} ${address} ${mac}`))
      .map(({ address }) => `the neighbour ${address}`),
  ];
}

function routeText(route: {
  readonly to: string;
  readonly via?: string | undefined;
  readonly table?: number;
  readonly type: number;
}): string {
  return `${route.to} via ${route.via ?? "nothing"} in ${route.table ?? MAIN_TABLE} type ${route.type}`;
}

async function entryDrift(space: NamespaceClient, { devices, entries }: DesiredMesh): Promise<readonly string[]> {
  const known = await readKernelEntries(space, devices.vxlan);
  return [
    ...[...entries.keys()].filter((text) => !known.has(text)),
    ...[...known.keys()].filter((text) => !entries.has(text)).map((text) => `${text} (stale)`),
  ];
}

/** Reads the kernel's entries for other nodes and their tasks, keyed by their text. */
export async function readKernelEntries(
  space: NamespaceClient,
  vxlan: number,
): Promise<ReadonlyMap<string, MeshEntry>> {
  const entries: MeshEntry[] = [];
  for (const { index, mac, underlay } of rtnetlinkNeighbours.forwardsOf(
    await space.list("ingress", rtnetlinkNeighbours.dumpForwards()),
  ))
    if (index === vxlan) entries.push({ kind: "forward", mac, underlay });
  for (const { index, address, mac } of rtnetlinkNeighbours.neighboursOf(
    await space.list("ingress", rtnetlinkNeighbours.dumpNeighbours(0)),
  ))
    if (index === vxlan && mac !== MESH.wayBack.mac) entries.push({ kind: "neighbour", address, mac });
  for (const family of FAMILIES)
    for (const route of rtnetlinkRouting.routesOf(await space.list("ingress", rtnetlinkRouting.dumpRoutes(family))))
      if (route.index === vxlan && route.table === MAIN_TABLE && route.via !== undefined)
        entries.push({ kind: "route", to: stripPrefixLength(route.to), via: route.via });
  return new Map(entries.map((entry) => [entryText(entry), entry]));
}

async function ruleDrift(space: NamespaceClient, desired: DesiredMesh): Promise<readonly string[]> {
  const { devices, hasSynTimeout, host, plan } = desired;
  const fixed = [...hostRules(host), ...(hasSynTimeout ? [hostSynTimeoutRule(host)] : [])];
  const wanted: readonly (readonly [MeshNamespace, TableName, readonly string[], string])[] = [
    ["host", HOST_TABLE, [...fixed.map(ruleText), ...portRuleTexts(plan.ports)], "the rules on this node"],
    ["ingress", INGRESS_TABLE, ingressRules({ plan, devices }).map(ruleText), "the rules in the ingress namespace"],
    ["ingress", EGRESS_TABLE, egressRules(plan).map(ruleText), "the egress rule for other nodes"],
  ];
  const found: string[] = [];
  for (const [namespace, table, texts, words] of wanted) {
    const known = nftables.rulesOf(await space.nftList(namespace, nftables.dumpRules(table)));
    if (!sameTexts(known.map(ruleText), texts)) found.push(words);
  }
  return found;
}

async function setDrift(space: NamespaceClient, { plan, local }: DesiredMesh): Promise<readonly string[]> {
  const found: string[] = [];
  const elements = (namespace: MeshNamespace, name: SetName): Promise<Received> =>
    space.nftList(namespace, nftablesSets.dumpElements(name));
  const known = nftablesSets.verdictsOf(await elements("host", PORTS));
  if (!sameTexts(known.map(elementText), portElements(plan.ports).map(elementText))) found.push("the published ports");
  for (const [set, keys] of hostSets(plan)) {
    const has = nftablesSets.elementsOf(await elements("host", { ...HOST_TABLE, set }));
    if (
      !sameTexts(
        has.map(keyText),
        keys.map((key) => keyText({ key })),
      )
    )
      found.push(`the set ${set}`);
  }
  for (const [name, keys] of localSets(local)) {
    const has = nftablesSets.elementsOf(await elements("ingress", name));
    if (
      !sameTexts(
        has.map(keyText),
        keys.map((key) => keyText({ key })),
      )
    )
      found.push(`the set ${name.set} of this node's tasks`);
  }
  return found;
}

function keyText({ key }: Pick<MapElement, "key">): string {
  return Buffer.from(key).toString("hex");
}

function elementText({ key, chain }: nftablesSets.VerdictElement): string {
  return `${keyText({ key })} ${chain}`;
}
