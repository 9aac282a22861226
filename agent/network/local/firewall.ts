// Keeps the nftables rules in sync with the local networks and published ports. rules.ts defines the rules.

import { nftables, nftablesSets } from "../../../native/index.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { NetworkEntry } from "../../../proto/gen/networks.ts";
import type { DefaultBridge } from "../bridge/default-bridge.ts";
import { elementText } from "../bridge/kernel.ts";
import type { Family } from "../bridge/rules.ts";
import { countedPort } from "../counters/port-counters.ts";
import { isFamilySupported } from "../device/container-interface.ts";
import type { ContainerPort } from "../flows/port-flows.ts";
import type { NamespaceClient } from "../mesh/namespace-client.ts";
import { ruleText, sameTexts } from "../rule-helpers.ts";
import { MAPS, type PortElement, portElements, portMessages } from "../bridge/port-maps.ts";
import type { BoundPort } from "./host-ports.ts";
import { LOCAL_TABLES, localRules, localTable } from "./rules.ts";

const FAMILIES: readonly Family[] = isFamilySupported("::") ? ["v4", "v6"] : ["v4"];

export interface Published {
  readonly ports: readonly BoundPort[];
  /** The container's addresses, without prefix lengths. If empty, its ports are not forwarded. */
  readonly addresses: readonly string[];
}

type Host = Pick<DefaultBridge, "counters" | "gate" | "redirectFlows">;

/**
 * Invariant: messages are sent in the same tick in which they are computed, so the kernel receives changes in order.
 */
export class Firewall {
  readonly #space: NamespaceClient;
  readonly #host: Host;
  /** Keyed by container ID. */
  readonly #published = new Map<string, Published>();
  /** The ports that are published or about to be. */
  readonly #guarded = new Map<string, readonly BoundPort[]>();
  #networks: readonly NetworkEntry[] = [];

  constructor(space: NamespaceClient, host: Host) {
    this.#host = host;
    this.#space = space;
  }

  /** Adopts ports published by a previous daemon, so that `write` keeps them. */
  adopt(containerId: string, published: Published): void {
    this.#published.set(containerId, published);
    this.#guarded.set(containerId, published.ports);
  }

  async write(networks: readonly NetworkEntry[]): Promise<void> {
    this.#networks = networks;
    await this.#guard();
    await this.#host.gate.check();
    const tables = FAMILIES.flatMap((family) => localTable(family, this.#networks));
    await this.#space.nft("host", [...tables, ...portMessages(LOCAL_TABLES, "add", this.#mappings())]);
    await this.#host.counters.repair();
    await this.#count();
    await this.#host.redirectFlows([...this.#published.values()].flatMap(containerPorts));
  }

  async publish(containerId: string, { addresses, ports }: Published): Promise<void> {
    if (addresses.length > 0 && ports.length > 0) {
      this.#guarded.set(containerId, ports);
      await this.#guard();
      if (!this.#published.has(containerId)) await this.#host.gate.admit(ports.map(({ port }) => port));
    }
    const before = this.#published.get(containerId)?.addresses ?? [];
    if (addresses.length === 0) this.#published.delete(containerId);
    else this.#published.set(containerId, { addresses, ports });
    if (before.join() === addresses.join()) return this.#unguard(containerId);
    try {
      const old = portMessages(
        LOCAL_TABLES,
        "delete",
        containerPorts({ addresses: before, ports }).flatMap(portElements),
      );
      await this.#space.nft("host", [
        ...old,
        ...portMessages(LOCAL_TABLES, "add", this.#elementsOf({ addresses, ports })),
      ]);
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      // The table was modified externally.
      await this.write(this.#networks);
    }
    if (ports.length > 0) await this.#count();
    await this.#unguard(containerId);
    await this.#host.redirectFlows(containerPorts({ addresses, ports }));
  }

  async isIntact(): Promise<boolean> {
    for (const family of FAMILIES) {
      const table = LOCAL_TABLES[family];
      const rules = nftables.rulesOf(await this.#space.nftList("host", nftables.dumpRules(table)));
      if (!sameTexts(rules.map(ruleText), localRules(family, this.#networks).map(ruleText))) return false;
      for (const map of MAPS) {
        const wanted = this.#mappings().filter((mapping) => mapping.family === family && mapping.map === map);
        const found = nftablesSets.elementsOf(
          await this.#space.nftList("host", nftablesSets.dumpElements({ ...table, set: map })),
        );
        if (!sameTexts(found.map(elementText), wanted.map(elementText))) return false;
      }
    }
    return true;
  }

  async #unguard(containerId: string): Promise<void> {
    if (!this.#published.has(containerId) && this.#guarded.delete(containerId)) await this.#guard();
  }

  #guard(): Promise<void> {
    return this.#host.gate.guard(
      "machine",
      [...this.#guarded.values()].flat().map(({ port }) => port),
    );
  }

  #count(): Promise<void> {
    return this.#host.counters.count(
      "machine",
      [...this.#published].flatMap(([containerId, { ports }]) =>
        ports.map(({ port }) => countedPort(port, { containerId })),
      ),
    );
  }

  #mappings(): readonly PortElement[] {
    return [...this.#published.values()].flatMap((published) => this.#elementsOf(published));
  }

  #elementsOf(published: Published): readonly PortElement[] {
    return containerPorts(published)
      .filter(({ port }) => !this.#host.gate.withholds("machine", port))
      .flatMap(portElements);
  }
}

function containerPorts({ addresses, ports }: Published): readonly ContainerPort[] {
  return ports.map(({ hostIp, port }) => ({ port, hostIp, addresses }));
}
