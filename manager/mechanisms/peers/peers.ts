// A pool of connections to other managers, one per address, opened on first use.

import { BoundedMap } from "../../../proto/base/bounded-map.ts";
import type { Client, Service } from "../../../proto/rpc/methods.ts";

/** A connection to one manager. */
export interface ManagerLink {
  client<S extends Service>(service: S): Client<S>;
  /** Resolves when the connection is ready. Rejects with a SwarmError on timeout, or with the signal's reason. */
  ready(options: { readonly timeoutMs: number; readonly signal: AbortSignal }): Promise<void>;
  close(): void;
}

/** Pool size. A cluster has only a few managers. */
const LINKS_MAX = 32;

export class Peers {
  readonly #connect: (addr: string) => ManagerLink;
  /** By address, least recently used first. */
  readonly #links = new BoundedMap<string, ManagerLink>(LINKS_MAX, (link) => link.close());

  constructor(connect: (addr: string) => ManagerLink) {
    this.#connect = connect;
  }

  to(addr: string): ManagerLink {
    const link = this.#links.get(addr) ?? this.#connect(addr);
    this.#links.set(addr, link);
    return link;
  }

  /** Later calls use new connections. Calls in progress finish on the old ones. */
  close(): void {
    for (const link of this.#links.values()) link.close();
    this.#links.clear();
  }
}
