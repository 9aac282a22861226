// The kernel's counters of one kind of published ports. They have a table of their own, which is there while there are ports: the tables
// that lead packets are made anew at times, and counters would go with them.

import { isDeepStrictEqual } from "node:util";
import { type NetworkWorker, nftables, nftablesSets } from "../../../native/index.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Slots } from "../../../proto/base/slots.ts";
import type { PortConfig } from "../../../proto/gen/specs.ts";
import { type ProtocolName, protocolName } from "../../../proto/model/port.ts";
import { MeshSpace } from "../mesh/mesh-space.ts";
import { type TableName, dropTable, elementKey } from "../rule-parts.ts";
import { RULES, SETS, counterTable } from "./rules.ts";

export type PortOwner = { readonly containerId: string } | { readonly serviceId: string; readonly serviceName: string };

export interface CountedPort {
  readonly port: number;
  readonly protocol: ProtocolName;
  readonly owner: PortOwner;
}

export type PortCount = CountedPort & Readonly<Record<"connections" | "receivedBytes" | "sentBytes", number>>;

export function countedPort({ protocol, publishedPort }: PortConfig, owner: PortOwner): CountedPort {
  return { port: publishedPort, protocol: protocolName(protocol), owner };
}

const NEVER = new AbortController().signal;

export class PortCounters {
  readonly #table: TableName;
  readonly #space: MeshSpace;
  readonly #logger: Logger;
  readonly #turn = new Slots(1);
  /** By their keys in hex. Undefined: what an earlier daemon left is not looked at yet. */
  #ports: ReadonlyMap<string, CountedPort> | undefined;
  #isFailing = false;

  constructor(
    kind: "ingress" | "host" | "machine",
    options: { readonly worker: NetworkWorker; readonly logger: Logger },
  ) {
    this.#table = { family: nftables.FAMILY.INET, table: `tsswarm-count-${kind}` };
    this.#space = new MeshSpace({ worker: options.worker, path: "" });
    this.#logger = options.logger;
  }

  /** From now on these and no others. What the kernel refuses is logged: a port serves without its counters. */
  async count(list: readonly CountedPort[]): Promise<void> {
    const ports = new Map(list.map((port) => [elementKey(port).toString("hex"), port]));
    if (isDeepStrictEqual(this.#ports, ports)) return;
    this.#ports = ports;
    await this.mend();
  }

  /** Puts back what somebody else took away. */
  async mend(): Promise<void> {
    const ports = this.#ports;
    if (ports !== undefined) await this.#turn.run(() => this.#write(ports), NEVER);
  }

  /** Mends what it finds missing. */
  read(signal: AbortSignal): Promise<readonly PortCount[]> {
    const ports = this.#ports;
    if (ports === undefined || ports.size === 0) return Promise.resolve([]);
    return this.#turn.run(async () => {
      const sets = await this.#counters();
      if (sets.some(({ size }) => size !== ports.size) || (await this.#rules()) !== RULES.length)
        await this.#write(ports);
      const [connections, received, sent] = sets;
      return [...ports].map(([key, port]) => ({
        ...port,
        connections: connections?.get(key)?.packets ?? 0,
        receivedBytes: received?.get(key)?.bytes ?? 0,
        sentBytes: sent?.get(key)?.bytes ?? 0,
      }));
    }, signal);
  }

  async #write(ports: ReadonlyMap<string, CountedPort>): Promise<void> {
    const table = this.#table;
    const keys = (hex: readonly string[]): Buffer[] => hex.map((each) => Buffer.from(each, "hex"));
    try {
      const rules = await this.#rules();
      if (ports.size === 0) {
        if (rules > 0) await this.#space.nft("host", dropTable(table));
        return;
      }
      const sets = rules === RULES.length ? await this.#counters() : undefined;
      const changes = SETS.flatMap((set, at) => {
        const there = new Set(sets?.[at]?.keys());
        return [
          ...nftablesSets.deleteKeys({ ...table, set }, keys([...there].filter((key) => !ports.has(key)))),
          ...nftablesSets.addKeys({ ...table, set }, keys([...ports.keys()].filter((key) => !there.has(key)))),
        ];
      });
      await this.#space.nft("host", [...(sets === undefined ? counterTable(table) : []), ...changes]);
      this.#isFailing = false;
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      if (!this.#isFailing) this.#logger.warn("published ports cannot be counted", { error: error.message });
      this.#isFailing = true;
    }
  }

  async #rules(): Promise<number> {
    return nftables.rulesOf(await this.#space.nftList("host", nftables.dumpRules(this.#table))).length;
  }

  #counters(): Promise<readonly ReturnType<typeof nftablesSets.countersOf>[]> {
    const dumps = SETS.map((map) => this.#space.nftList("host", nftables.dumpElements({ ...this.#table, map })));
    return Promise.all(dumps.map(async (dump) => nftablesSets.countersOf(await dump)));
  }
}
