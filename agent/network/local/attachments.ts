// Resolves a container's requested attachments to local or cluster networks, and allocates and releases their
// addresses. Does not touch the kernel.

import { invalid, isSwarmError } from "../../../proto/base/errors.ts";
import { overlaps, stripPrefixLength, toIpRange } from "../../../proto/base/ip.ts";
import { NetworkPlace } from "../../../proto/gen/containers.ts";
import type { NetworkEntry } from "../../../proto/gen/networks.ts";
import { isId } from "../../../proto/model/ids.ts";
import { isValidAlias } from "../../../proto/model/network/driver.ts";
import type { DefaultBridge } from "../bridge/default-bridge.ts";
import { isMacvlan } from "../device/macvlan.ts";
import { macOf } from "../mesh/plan.ts";
import type { StandaloneNetworkRequest } from "../request.ts";
import { canonical, chooseAddress } from "./ipam.ts";
import type { Catalog } from "./catalog.ts";
import type { ClusterAttachments } from "./cluster-attachments.ts";
import type { Member, Members } from "./members.ts";
import { BRIDGE, entryOf, idOf } from "./network.ts";
import { type ResolvedAttachment, INTERFACE_OPTION, checkAttachments } from "./validate.ts";

export interface LocalAttachmentsOptions {
  readonly bridge: DefaultBridge;
  readonly catalog: Catalog;
  readonly cluster: ClusterAttachments;
  readonly members: Members;
}

export interface AttachmentsRequest {
  readonly containerId: string;
  readonly request: StandaloneNetworkRequest;
  /** The current attachments, which are reused if they are requested again. */
  readonly had: readonly Member[];
}

const ATTACHMENTS_MAX = 128;

export class LocalAttachments {
  readonly #options: LocalAttachmentsOptions;

  constructor(options: LocalAttachmentsOptions) {
    this.#options = options;
  }

  async find(attachment: NetworkPlace, signal: AbortSignal): Promise<ResolvedAttachment> {
    const { catalog } = this.#options;
    const ref = attachment.network === "default" ? BRIDGE.id : attachment.network;
    const own = catalog.get(ref);
    if (own !== undefined && (own.id === ref || !(await this.#isClusterId(ref, signal))))
      return { place: attachment, network: entryOf(own), scope: "local" };
    const shared = await this.#inCluster(ref, signal);
    if (shared !== undefined) return { place: attachment, network: shared, scope: "swarm" };
    return { place: attachment, network: entryOf(catalog.byPrefix(ref)), scope: "local" };
  }

  async check(attachments: readonly NetworkPlace[], signal: AbortSignal): Promise<readonly ResolvedAttachment[]> {
    if (attachments.length > ATTACHMENTS_MAX)
      throw invalid(`a container can be attached to at most ${ATTACHMENTS_MAX} networks`);
    const found = await Promise.all(attachments.map((attachment) => this.find(attachment, signal)));
    checkAttachments(found);
    checkNoOverlap(found);
    return found;
  }

  /** Allocates all attachments or none. The caller must still release the ones that are no longer requested. */
  async take(requested: AttachmentsRequest, signal: AbortSignal): Promise<readonly Member[]> {
    const found = await this.check(requested.request.places, signal);
    const bridge = NetworkPlace.create({ network: BRIDGE.id });
    const hidden = needsDefaultBridge(found, requested.request) ? [await this.find(bridge, signal)] : [];
    const taken: Member[] = [];
    try {
      for (const each of [...hidden, ...found])
        taken.push(await this.#join({ ...each, isHidden: hidden.includes(each) }, requested, signal));
    } catch (error) {
      await this.settle({ from: taken, to: requested.had }, signal);
      throw error;
    }
    return taken;
  }

  /** Releases the attachments that are in `from` but not in `to`. */
  async settle({ from, to }: Change, signal: AbortSignal): Promise<void> {
    const { cluster, members } = this.#options;
    const gone = leaving({ from, to });
    for (const member of to) members.put(member);
    for (const member of gone) members.drop(member);
    await Promise.all(gone.filter(({ scope }) => scope === "swarm").map(({ id }) => cluster.release(id, signal)));
  }

  async #inCluster(ref: string, signal: AbortSignal): Promise<NetworkEntry | undefined> {
    const { cluster, members } = this.#options;
    return members.on(ref)[0]?.network ?? (await cluster.find(ref, signal));
  }

  /** A full ID beats a local name. */
  async #isClusterId(ref: string, signal: AbortSignal): Promise<boolean> {
    try {
      return isId(ref) && (await this.#inCluster(ref, signal))?.id === ref;
    } catch (error) {
      // Local networks stay usable while the cluster has no leader.
      if (isSwarmError(error, "Unavailable", "NotLeader", "DeadlineExceeded")) return false;
      throw error;
    }
  }

  async #join(
    found: ResolvedAttachment & { readonly isHidden: boolean },
    requested: AttachmentsRequest,
    signal: AbortSignal,
  ): Promise<Member> {
    const { isHidden, network, place: attachment, scope } = found;
    const { containerId, had, request } = requested;
    const id = idOf(containerId, network.id);
    const old = had.find((each) => each.id === id);
    const names = [
      ...new Set([request.name, ...attachment.aliases, containerId.slice(0, 12), request.hostname]),
    ].filter(isValidAlias);
    const device = attachment.driverOptions[INTERFACE_OPTION] ?? "";
    const fields = {
      id,
      containerId,
      network,
      scope,
      names,
      links: attachment.links,
      device,
      priority: attachment.gatewayPriority,
      isHidden,
    };
    let addresses = old?.addresses ?? [attachment.address, attachment.addressV6].filter((each) => each !== "");
    if (scope === "swarm" && old?.names.join() !== names.join())
      addresses = await this.#options.cluster.take({ ...fields, addresses, mac: "" }, signal);
    // Chosen and recorded in the same tick, so that no two containers get the same address.
    else if (old === undefined) addresses = this.#choose(found);
    const requestedMac = scope === "swarm" ? "" : attachment.mac.toLowerCase();
    const mac = addresses[0] === undefined ? "" : requestedMac || macOf(stripPrefixLength(addresses[0]));
    const member = { ...fields, addresses, mac: old?.mac ?? mac };
    this.#options.members.put(member);
    return member;
  }

  #choose({ network, place: attachment }: ResolvedAttachment): readonly string[] {
    const { bridge, catalog, members } = this.#options;
    if (network.id === BRIDGE.id) return [bridge.lend()];
    const { auxiliary, ipam } = catalog.byPrefix(network.id);
    const taken = new Map(Object.entries(auxiliary).map(([name, address]) => [canonical(address), name]));
    for (const { addresses, names } of members.on(network.id))
      for (const address of addresses) taken.set(stripPrefixLength(address), `container ${names[0] ?? ""}`);
    return ipam.map((config, at) =>
      chooseAddress(config, {
        network: network.name,
        taken,
        requested: at === 0 ? attachment.address : attachment.addressV6,
      }),
    );
  }
}

export interface Change {
  readonly from: readonly Member[];
  readonly to: readonly Member[];
}

export function leaving({ from, to }: Change): readonly Member[] {
  return from.filter(({ id }) => to.every((each) => each.id !== id));
}

/** As for tasks, an overlay has no gateway, and host ports do not forward into cluster networks. */
function needsDefaultBridge(attachments: readonly ResolvedAttachment[], { ports }: StandaloneNetworkRequest): boolean {
  const open = attachments.filter(({ network }) => !network.internal);
  if (open.length === 0 || open.some(({ scope }) => scope === "local")) return false;
  return ports.length > 0 || !open.some(({ network }) => isMacvlan(network));
}

/** Overlaps are possible because a node does not know every cluster subnet when it creates a local network. */
function checkNoOverlap(attachments: readonly ResolvedAttachment[]): void {
  const all = attachments.flatMap(({ network: { name, subnets } }) =>
    subnets.map((subnet) => ({ title: `${name} (${subnet})`, range: toIpRange(subnet) })),
  );
  for (const one of all) {
    const other = all.find((each) => each !== one && overlaps(each.range, one.range));
    if (other !== undefined)
      throw invalid(`networks ${one.title} and ${other.title} overlap: a container cannot be attached to both`);
  }
}
