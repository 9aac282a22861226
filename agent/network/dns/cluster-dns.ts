// Service discovery on cluster networks. Each container's DNS server answers from the current network table.

import { stripPrefixLength } from "../../../proto/base/ip.ts";
import {
  type NetworkComponent,
  type NetworkTable,
  type Resolver,
  type TableChanges,
  type NetworkSandbox,
  isInternalOnly,
} from "../component.ts";
import { NO_CHANGES } from "../table/change-tracker.ts";
import { NameIndex } from "./name-index.ts";
import { SERVICE_KINDS } from "./network-names.ts";
import { Resolvers, type ResolversOptions } from "./resolvers.ts";

export interface ClusterDnsOptions extends ResolversOptions {
  readonly nodeId: string;
  /**
   * Installs a container's load-balancing rules for these virtual IPs. If absent, the rules do not depend on DNS
   * queries.
   */
  readonly lead?: (containerId: string, addresses: readonly string[]) => Promise<readonly string[]>;
}

export class ClusterDns implements NetworkComponent {
  readonly name = "names";
  readonly #options: ClusterDnsOptions;
  readonly #resolvers: Resolvers;
  readonly #index: NameIndex;

  constructor(options: ClusterDnsOptions) {
    this.#options = options;
    this.#resolvers = new Resolvers(options);
    this.#index = new NameIndex(options.nodeId);
  }

  start(table: NetworkTable): Promise<void> {
    this.#options.handover?.saveNodeId(this.#options.nodeId);
    return this.apply(table, NO_CHANGES);
  }

  async attach(wiring: NetworkSandbox, table: NetworkTable, signal: AbortSignal): Promise<void> {
    this.#index.follow(table, NO_CHANGES);
    if (wiring.isStandalone === true || wiring.attachments.every(({ network }) => network.ingress)) return;
    signal.throwIfAborted();
    await this.#resolvers.serve(this.resolver(wiring));
  }

  detach(containerId: string): Promise<void> {
    this.#resolvers.close(containerId);
    return Promise.resolve();
  }

  apply(table: NetworkTable, changes: TableChanges): Promise<void> {
    this.#index.follow(table, changes);
    return Promise.resolve();
  }

  repair(_table: NetworkTable): Promise<readonly string[]> {
    return this.#resolvers.repair();
  }

  stop(): Promise<void> {
    this.#resolvers.closeAll();
    return Promise.resolve();
  }

  resolver(sandbox: NetworkSandbox): Resolver {
    const { attachments, containerId, dnsServers, pid, taskId } = sandbox;
    const networks = attachments.flatMap(({ network }) => (network.ingress ? [] : [network]));
    const own = attachments.flatMap(({ addresses }) => addresses.map(stripPrefixLength));
    return {
      containerId,
      title: `task ${taskId}`,
      pid,
      dnsServers,
      sandbox,
      isEnclosed: isInternalOnly(networks),
      isLoading: () => !this.#index.hasTable,
      find: (name) => this.#index.find(this.#index.linkTarget(name, sandbox), networks, own, { taskId }),
      findService: (name) => this.#index.find(name, networks, own, { kinds: SERVICE_KINDS }),
      reverse: (address) => this.#index.reverse(address, networks),
      lead: async (addresses) => this.#options.lead?.(containerId, addresses) ?? [],
    };
  }
}
