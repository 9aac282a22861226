// Attaches standalone containers to cluster networks by requesting addresses from the leader and releasing them. A lost
// request shows up as a difference in the leader's network table and is sent again.

import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import { stripPrefixLength } from "../../../proto/base/ip.ts";
import { KeyedLock } from "../../../proto/base/keyed-lock.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { NetworkEntry } from "../../../proto/gen/networks.ts";
import type { ClusterNetworks } from "../cluster-networks.ts";
import type { Member } from "./members.ts";

export class ClusterAttachments {
  readonly #node: ClusterNetworks;
  readonly #logger: Logger;
  /** Attachments by ID, with the addresses that the leader assigned. */
  readonly #held = new Map<string, Member>();
  /** Keeps the requests for each attachment in order. */
  readonly #lock = new KeyedLock();

  constructor(options: { readonly node: ClusterNetworks; readonly logger: Logger }) {
    this.#node = options.node;
    this.#logger = options.logger;
  }

  /** Returns undefined if the network does not exist or the node is not in a cluster. */
  async find(ref: string, signal: AbortSignal): Promise<NetworkEntry | undefined> {
    if (!this.#node.isInCluster()) return undefined;
    return (await this.#node.leader(signal)).find(ref, signal);
  }

  /** Adopts an attachment made by a previous daemon. */
  adopt(member: Member): void {
    this.#held.set(member.id, member);
  }

  /** `member.addresses` holds the requested addresses. Calling it again updates the names. */
  take(member: Member, signal: AbortSignal): Promise<readonly string[]> {
    return this.#lock.run(member.id, () => this.#attach(member, signal));
  }

  async release(id: string, signal: AbortSignal): Promise<void> {
    await this.#lock.run(id, () => Promise.resolve(this.#held.delete(id)));
    await this.#report(id, signal);
  }

  /** Reports to the leader wherever its table differs from the local attachments. */
  async compare(signal: AbortSignal): Promise<void> {
    const listed = this.#node.standaloneIds();
    for (const id of [...listed, ...this.#held.keys()])
      if (listed.has(id) !== this.#held.has(id)) await this.#report(id, signal);
  }

  #report(id: string, signal: AbortSignal): Promise<void> {
    return this.#lock.run(id, async () => {
      if (!this.#node.hasLeader()) return;
      const member = this.#held.get(id);
      try {
        if (member === undefined) await (await this.#node.leader(signal)).detach(id, signal);
        else await this.#attach(member, signal);
      } catch (error) {
        if (!isSwarmError(error) && !signal.aborted) throw error;
        this.#logger.warn("failed to report a network attachment to the leader; will retry", {
          error: errorText(error),
        });
      }
    });
  }

  async #attach(member: Member, signal: AbortSignal): Promise<readonly string[]> {
    const { id, names, network } = member;
    const leader = await this.#node.leader(signal);
    const addresses = await leader.attach(
      { id, networkId: network.id, names, asked: member.addresses.map(stripPrefixLength) },
      signal,
    );
    this.#held.set(id, { ...member, addresses });
    return addresses;
  }
}
