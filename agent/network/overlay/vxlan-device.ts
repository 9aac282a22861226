// Creates a network's VXLAN device, or adopts an existing one. The kernel allows one device per VNI and port across all
// namespaces, so on a conflict the error names the existing device.

import { readdir } from "node:fs/promises";
import { join } from "node:path";

import {
  type NetworkWorker,
  rtnetlink,
  rtnetlinkLinks,
  rtnetlinkNamespaces,
  rtnetlinkNeighbours,
} from "../../../native/index.ts";
import { SwarmError, hasErrno, isSwarmError } from "../../../proto/base/errors.ts";
import type { NamespaceClient, NamespaceRef } from "../mesh/namespace-client.ts";
import { type LocalDataPath, vxlanSource } from "../path/source-address.ts";

/** Where Docker pins its network namespaces, each named after its network. */
const DOCKER = "/run/docker/netns";
const NAMESPACES_MAX = 1_000;

export interface VxlanSettings extends Omit<rtnetlinkLinks.KnownVxlan, "index"> {
  /** Whether the device's socket is in the tunnel namespace instead of the host's. It cannot move. */
  readonly isTunnelled: boolean;
}

export type FoundVxlan = VxlanSettings & { readonly index: number };

/** Returns the settings that depend on what carries the network's packets. */
export async function underlaySettings(
  { dataPath, worker }: { readonly worker: NetworkWorker; readonly dataPath: LocalDataPath },
  { encrypted = false }: { readonly encrypted?: boolean },
): Promise<Omit<VxlanSettings, "mac" | "vni">> {
  // The tunnel namespace has only one address, or none while the tunnel is down.
  const local = encrypted ? "0.0.0.0" : await vxlanSource(worker, dataPath);
  return { local, port: dataPath.port, isTunnelled: encrypted };
}

/** Finds the device in the pinned namespace. */
export async function findVxlanDevice(space: NamespaceClient, name: string): Promise<FoundVxlan | undefined> {
  const list = await space.list("ingress", rtnetlink.dumpLinks());
  const link = rtnetlink.linksOf(list).find((each) => each.name === name);
  const known = rtnetlinkLinks.vxlansOf(list).find(({ index }) => index === link?.index);
  if (known === undefined) return undefined;
  const origin = rtnetlinkLinks.linkNamespaceOf(list, known.index);
  const host = rtnetlinkNamespaces.namespacesOf(
    await space.list("ingress", rtnetlinkNamespaces.getNamespace(process.pid)),
  );
  return { ...known, isTunnelled: origin !== undefined && !host.includes(origin) };
}

export function sameVxlan(known: VxlanSettings, wanted: VxlanSettings): boolean {
  const local = wanted.local === "0.0.0.0" || wanted.local === "::" ? "" : wanted.local;
  const fields = ["vni", "mac", "port", "isTunnelled"] as const;
  return known.local === local && fields.every((field) => known[field] === wanted[field]);
}

/**
 * Returns whether the existing device can stay. A different source address is changed in place, because deleting the
 * device would delete the containers' interfaces. The caller must then add the forwarding entries again.
 */
export async function adoptVxlanDevice(
  space: NamespaceClient,
  known: FoundVxlan | undefined,
  wanted: VxlanSettings,
): Promise<boolean> {
  if (known === undefined || !sameVxlan(known, { ...wanted, local: known.local })) return false;
  if (sameVxlan(known, wanted)) return true;
  const { index } = known;
  try {
    await space.route("ingress", [rtnetlinkLinks.setVxlanLocal({ index, local: wanted.local })]);
  } catch (error) {
    if (hasErrno(error, "EOPNOTSUPP")) return false;
    throw error;
  }
  // Each forwarding entry caches the source address that it last used.
  const forwards = rtnetlinkNeighbours.forwardsOf(await space.list("ingress", rtnetlinkNeighbours.dumpForwards()));
  await space.drop("ingress", forwards.filter((each) => each.index === index).map(rtnetlinkNeighbours.deleteForward));
  return true;
}

export interface NewVxlan extends rtnetlinkLinks.VxlanOptions, VxlanSettings {
  /** The network's name, for messages. */
  readonly network: string;
  /** Where the tunnel namespace is pinned. */
  readonly tunnel: string;
}

/** Creates the device in the pinned namespace. Throws AlreadyExists naming the device that has the VNI. */
export async function createVxlanDevice(
  space: NamespaceClient,
  { network, tunnel, ...device }: NewVxlan,
): Promise<void> {
  try {
    const message = rtnetlinkLinks.makeVxlan({ ...device, name: rtnetlinkLinks.namePattern(device.name) });
    await space.makeInside(message, device.isTunnelled ? tunnel : undefined);
  } catch (error) {
    if (!isSwarmError(error) || !hasErrno(error, "EEXIST")) throw error;
    // The ingress network is created with the cluster.
    const way =
      network === "ingress"
        ? "initialize the other cluster with a different --data-path-port"
        : `recreate network ${network} to get a different VXLAN ID`;
    const holder = (await holderOf(space, device)) ?? "a device in another network namespace";
    throw new SwarmError(
      "AlreadyExists",
      `cannot create network ${network} on this node: ${holder} already uses VXLAN ID ${device.vni} on port ${device.port}; remove that device, or ${way}`,
      { cause: error, details: error.details },
    );
  }
}

async function holderOf(
  space: NamespaceClient,
  { port, vni }: Pick<rtnetlinkLinks.VxlanOptions, "port" | "vni">,
): Promise<string | undefined> {
  const find = async (where: NamespaceRef): Promise<string | undefined> => {
    const list = await space.list(where, rtnetlink.dumpLinks());
    const known = rtnetlinkLinks.vxlansOf(list).find((each) => each.vni === vni && each.port === port);
    return rtnetlink.linksOf(list).find(({ index }) => index === known?.index)?.name;
  };
  const onHost = await find("host");
  if (onHost !== undefined) return `device ${onHost}`;
  const withoutDocker = (): readonly string[] => [];
  for (const name of (await readdir(DOCKER).catch(withoutDocker)).slice(0, NAMESPACES_MAX)) {
    const path = join(DOCKER, name);
    // The Docker network may have been removed since the listing.
    const found = await find({ path }).catch(() => undefined);
    if (found !== undefined) return `Docker's device ${found} in ${path}`;
  }
  return undefined;
}
