// Kernel traffic counters for published ports. They have their own table, which exists only while ports are published,
// because recreating the NAT tables would reset them. Kernel errors are only logged, since a port works without its
// counters.

import { isDeepStrictEqual } from "node:util";
import { type NetworkWorker, nftables, nftablesSets } from "../../../native/index.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import type { PortConfig } from "../../../proto/gen/specs.ts";
import { PROTOCOL_NUMBER, type ProtocolName, protocolName } from "../../../proto/model/network/port.ts";
import { NamespaceClient } from "../mesh/namespace-client.ts";
import { dropTable, elementKey } from "../rule-helpers.ts";
import { KINDS, type PortKind, RULES, SETS, TABLE, counterTable } from "./rules.ts";

export type PortOwner = { readonly containerId: string } | { readonly serviceId: string; readonly serviceName: string };

export interface CountedPort {
  readonly port: number;
  readonly protocol: ProtocolName;
  readonly owner: PortOwner;
}

/** `owner` is undefined until a port left by a previous daemon is adopted. */
export type PortCount = Omit<CountedPort, "owner"> & { readonly owner: PortOwner | undefined } & Readonly<
    Record<"connections" | "receivedBytes" | "sentBytes", number>
  >;

export function countedPort({ protocol, publishedPort }: PortConfig, owner: PortOwner): CountedPort {
  return { port: publishedPort, protocol: protocolName(protocol), owner };
}

const NEVER = new AbortController().signal;
const PROTOCOLS = new Map<number, ProtocolName>(
  Object.entries(PROTOCOL_NUMBER).map(([name, number]) => [number, name as ProtocolName]),
);

export class PortCounters {
  readonly #space: NamespaceClient;
  readonly #logger: Logger;
  readonly #turn = new Semaphore(1);
  /** Ports by hex key. For a kind that is not set yet, the previous daemon's ports are kept. */
  readonly #wanted = new Map<PortKind, ReadonlyMap<string, PortOwner>>();
  /** The number of ports that the table should have. */
  #size = 0;
  #last: readonly PortCount[] = [];
  #isFailing = false;

  constructor(options: { readonly worker: NetworkWorker; readonly logger: Logger }) {
    this.#space = new NamespaceClient({ worker: options.worker, path: "" });
    this.#logger = options.logger;
  }

  /** Replaces the counted ports of this kind. */
  async count(kind: PortKind, list: readonly CountedPort[]): Promise<void> {
    const ports = new Map(list.map((port) => [elementKey(port).toString("hex"), port.owner]));
    if (isDeepStrictEqual(this.#wanted.get(kind), ports)) return;
    this.#wanted.set(kind, ports);
    await this.repair();
  }

  /** Restores anything that was removed externally. */
  repair(): Promise<void> {
    return this.#attempt(() => this.#write(), NEVER);
  }

  /** Reads the counters and repairs the table if needed. Returns the previous counts if the kernel request fails. */
  async read(signal: AbortSignal): Promise<readonly PortCount[]> {
    if (this.#size === 0 && !this.#isFailing) return [];
    await this.#attempt(async () => {
      this.#last = await this.#counts();
      if (!this.#isFailing && this.#last.length === this.#size && (await this.#rules()) === RULES.length) return;
      await this.#write();
      this.#last = await this.#counts();
    }, signal);
    return this.#last;
  }

  #attempt(action: () => Promise<void>, signal: AbortSignal): Promise<void> {
    return this.#turn.run(async () => {
      try {
        await action();
        this.#isFailing = false;
      } catch (error) {
        if (!isSwarmError(error)) throw error;
        if (!this.#isFailing) this.#logger.warn("failed to count traffic on published ports", { error: error.message });
        this.#isFailing = true;
      }
    }, signal);
  }

  async #write(): Promise<void> {
    const rules = await this.#rules();
    const isWhole = rules === RULES.length;
    const messages = isWhole ? [] : [...counterTable()];
    const keys = (hex: readonly string[]): Buffer[] => hex.map((each) => Buffer.from(each, "hex"));
    const fill = async (set: string, wanted: Iterable<string> | undefined): Promise<ReadonlySet<string>> => {
      const there = new Set(isWhole ? (await this.#elements(set)).keys() : []);
      const next = new Set(wanted ?? there);
      messages.push(
        ...nftablesSets.deleteKeys({ ...TABLE, set }, keys([...there].filter((key) => !next.has(key)))),
        ...nftablesSets.addKeys({ ...TABLE, set }, keys([...next].filter((key) => !there.has(key)))),
      );
      return next;
    };
    const all = new Set<string>();
    for (const kind of KINDS)
      for (const key of await fill(`${kind}_ports`, this.#wanted.get(kind)?.keys())) all.add(key);
    for (const set of SETS) await fill(set, all);
    this.#size = all.size;
    if (all.size > 0) await this.#space.nft("host", messages);
    else if (rules > 0) await this.#space.nft("host", dropTable(TABLE));
  }

  async #counts(): Promise<readonly PortCount[]> {
    const [begun = [], received, sent] = await Promise.all(SETS.map((set) => this.#elements(set)));
    return [...begun].flatMap(([hex, { packets: connections }]) => {
      const key = Buffer.from(hex, "hex");
      const protocol = PROTOCOLS.get(key.readUInt8());
      const [receivedBytes, sentBytes] = [received?.get(hex)?.bytes, sent?.get(hex)?.bytes];
      if (protocol === undefined || receivedBytes === undefined || sentBytes === undefined) return [];
      const [owner] = KINDS.flatMap((kind) => this.#wanted.get(kind)?.get(hex) ?? []);
      return { port: key.readUInt16BE(4), protocol, owner, connections, receivedBytes, sentBytes };
    });
  }

  async #rules(): Promise<number> {
    return nftables.rulesOf(await this.#space.nftList("host", nftables.dumpRules(TABLE))).length;
  }

  async #elements(map: string): Promise<ReturnType<typeof nftablesSets.countersOf>> {
    return nftablesSets.countersOf(
      await this.#space.nftList("host", nftablesSets.dumpElements({ ...TABLE, set: map })),
    );
  }
}
