// Tracks each standalone container's network resources from before it starts until it exits. They are saved for the
// next daemon in a directory that a reboot clears.

import { defined } from "../../../proto/base/assert.ts";
import { invalid, preconditionError } from "../../../proto/base/errors.ts";
import { KeyedLock } from "../../../proto/base/keyed-lock.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { ClusterNetworks } from "../cluster-networks.ts";
import { hasProcessExited } from "../component.ts";
import type { NetworkAttachRequest, StandaloneNetworkRequest, NetworkRequest, Reservation } from "../request.ts";
import { isEverywhere } from "../bridge/port-maps.ts";
import type { HostPorts } from "./host-ports.ts";
import { type Member, hasNames } from "./members.ts";
import { HOST, NONE, OPTION } from "./network.ts";
import type { LocalAttachments } from "./attachments.ts";
import { Records } from "./records.ts";
import { hostNetworkChangeError } from "./validate.ts";
import { type NetworkAllocation, type Sandboxes, isClusterScoped } from "./sandboxes.ts";

export interface NetworkAllocationsOptions {
  readonly dir: string;
  readonly node: ClusterNetworks;
  readonly attachments: LocalAttachments;
  readonly ports: HostPorts;
  readonly sandboxes: Sandboxes;
  readonly logger: Logger;
}

const SHARES = "container:";

export class NetworkAllocations {
  readonly #options: NetworkAllocationsOptions;
  readonly #records: Records<NetworkAllocation>;
  readonly #all = new Map<string, NetworkAllocation>();
  readonly #lock = new KeyedLock();

  constructor(options: NetworkAllocationsOptions) {
    this.#options = options;
    this.#records = new Records(options);
  }

  /** Keyed by container ID. */
  get all(): ReadonlyMap<string, NetworkAllocation> {
    return this.#all;
  }

  /** Loads the previous daemon's records of containers that are still running. */
  load(): void {
    for (const holding of this.#records.read()) {
      if (hasProcessExited(holding.pid)) this.#records.remove(holding.id);
      else this.#all.set(holding.id, holding);
    }
  }

  reserve(id: string, network: NetworkRequest, signal: AbortSignal): Promise<Reservation> {
    return this.#lock.run(id, async () => {
      await this.#release(id, signal);
      const holding = await this.#take(id, network, signal);
      this.#all.set(id, holding);
      return reservationOf(holding);
    });
  }

  attach({ containerId: id, pid }: NetworkAttachRequest, signal: AbortSignal): Promise<void> {
    return this.#lock.run(id, async () => {
      const holding = { ...this.#of(id), pid };
      this.#note(holding);
      await this.#options.sandboxes.change(holding, [], signal);
    });
  }

  resume(id: string, signal: AbortSignal): Promise<void> {
    return this.#lock.run(id, () => this.#options.sandboxes.resume(this.#of(id), signal));
  }

  change({ containerId, network }: NetworkAttachRequest, signal: AbortSignal): Promise<Reservation> {
    return this.#lock.run(containerId, async () => {
      const [before, request] = [this.#of(containerId), requestOf(network)];
      if (before.shared !== undefined && request.places.length > 0)
        throw invalid(
          "container sharing network namespace with another container or host cannot be connected to any other network",
        );
      await this.#move(
        before,
        await this.#options.attachments.take({ containerId, request, had: before.members }, signal),
        signal,
      );
      return reservationOf(this.#of(containerId));
    });
  }

  detach(id: string, signal: AbortSignal): Promise<void> {
    return this.#lock.run(id, () => this.#release(id, signal));
  }

  /** Drops cluster attachments after the node has left the cluster. The containers keep running. */
  async leaveCluster(signal: AbortSignal): Promise<void> {
    for (const id of [...this.#all.keys()])
      await this.#lock.run(id, async () => {
        const holding = this.#all.get(id);
        if (holding?.members.some(isClusterScoped) !== true) return;
        const members = holding.members.filter((each) => !isClusterScoped(each));
        this.#note({ ...holding, members });
        await this.#options.attachments.settle({ from: holding.members, to: members }, signal);
      });
  }

  async #move(before: NetworkAllocation, members: readonly Member[], signal: AbortSignal): Promise<void> {
    const { attachments, sandboxes } = this.#options;
    const after = { ...before, members };
    // The host's namespace must never be reconfigured.
    const isAllowed = isOn(before.members, HOST) === isOn(members, HOST);
    try {
      if (!isAllowed) throw hostNetworkChangeError();
      await sandboxes.change(after, before.members, signal);
      this.#note(after);
    } catch (error) {
      await attachments.settle({ from: members, to: before.members }, signal);
      if (isAllowed) await sandboxes.change(before, members, signal);
      throw error;
    }
    await attachments.settle({ from: before.members, to: members }, signal);
  }

  async #take(id: string, network: NetworkRequest, signal: AbortSignal): Promise<NetworkAllocation> {
    const { attachments, ports } = this.#options;
    const request = requestOf(network);
    const empty = { id, pid: 0, members: [], ports: [], dnsServers: network.dnsServers };
    if (request.mode.startsWith(SHARES))
      return { ...empty, shared: this.#shareWith(request.mode.slice(SHARES.length)) };
    const members = await attachments.take({ containerId: id, request, had: [] }, signal);
    if (isOn(members, HOST) || isOn(members, NONE)) return { ...empty, members };
    const [usual = ""] = members
      .flatMap((each) => each.network.options[OPTION.hostIp] ?? [])
      .filter((each) => !isEverywhere(each));
    const requested = request.ports.map((port) => ({ ...port, hostIp: port.hostIp || usual }));
    try {
      return { ...empty, members, ports: await ports.take(id, requested) };
    } catch (error) {
      await ports.release(id);
      await attachments.settle({ from: members, to: [] }, signal);
      throw error;
    }
  }

  #shareWith(id: string): Reservation {
    const holding = this.#all.get(id);
    const other =
      holding === undefined ? this.#options.node.taskNetworkState(id) : { ...reservationOf(holding), pid: holding.pid };
    if (other === undefined || hasProcessExited(other.pid))
      throw preconditionError(
        `cannot join network namespace of a non running container: container ${id} is not running`,
      );
    const namespace = other.namespace === "host" ? "host" : { pid: other.pid };
    return { namespace, addresses: other.addresses, ports: [], hasNames: other.hasNames };
  }

  async #release(id: string, signal: AbortSignal): Promise<void> {
    const { attachments, ports, sandboxes } = this.#options;
    const holding = this.#all.get(id);
    if (holding === undefined) return;
    await sandboxes.end(holding, signal);
    await ports.release(id);
    this.#records.remove(id);
    this.#all.delete(id);
    await attachments.settle({ from: holding.members, to: [] }, signal);
  }

  #note(holding: NetworkAllocation): void {
    this.#records.writeUnsynced(holding);
    this.#all.set(holding.id, holding);
  }

  #of(id: string): NetworkAllocation {
    const holding = this.#all.get(id);
    if (holding === undefined) throw preconditionError(`container ${id} has no network state: restart it`);
    return holding;
  }
}

function requestOf({ standalone }: NetworkRequest): StandaloneNetworkRequest {
  return defined(standalone, "the network request of a standalone container");
}

function isOn(members: readonly Member[], { id }: { readonly id: string }): boolean {
  return members.some(({ network }) => network.id === id);
}

function reservationOf({ members, ports, shared }: NetworkAllocation): Reservation {
  if (shared !== undefined) return shared;
  return {
    namespace: isOn(members, HOST) ? "host" : isOn(members, NONE) ? "none" : "own",
    addresses: members.flatMap(({ addresses, isHidden }) => (isHidden ? [] : addresses)),
    ports: ports.map(({ port }) => port),
    hasNames: members.some(hasNames),
  };
}
