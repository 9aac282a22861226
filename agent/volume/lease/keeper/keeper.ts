// The keeper renews and grants a node's short leases, as its daemon has ordered. It runs in a process of its own, and
// never waits for the daemon, so a daemon that stalls or restarts freezes nothing. This part has no I/O of its own.

import { Granter } from "./granter.ts";
import { Renewer, type Route } from "./renewer.ts";
import type { Board, Marks, Orders, ShortGrant, ShortRenewal } from "./types.ts";

/** How often to call `follow`. */
export const FOLLOW_MS = 100;

export interface KeeperDeps {
  readonly board: Board;
  readonly marks: Pick<Marks, "write">;
  /** The guards' clock. */
  readonly bootMs: () => number;
}

export class Keeper {
  readonly #deps: KeeperDeps;
  /** These are by lease ID. */
  readonly #renewers = new Map<string, Renewer>();
  readonly #granters = new Map<string, Granter>();
  #orders: Orders | undefined;

  constructor(deps: KeeperDeps) {
    this.#deps = deps;
  }

  /** Reads the daemon's orders, carries them out and returns them. */
  follow(): Orders | undefined {
    const { board, bootMs, marks } = this.#deps;
    const orders = (this.#orders = board.orders.read());
    if (orders === undefined) return undefined;
    const { clockId, homes, standbys } = orders;
    for (const id of this.#renewers.keys()) if (!(id in homes) && this.#renewers.delete(id)) board.term(id).remove();
    for (const id of this.#granters.keys())
      if (!(id in standbys) && this.#granters.delete(id)) board.ledger(id).remove();
    for (const id of Object.keys(homes))
      this.#renewers.getOrInsertComputed(id, () => new Renewer({ term: board.term(id), clockId, bootMs }));
    for (const [id, order] of Object.entries(standbys)) {
      const create = (): Granter =>
        new Granter({ ledger: board.ledger(id), writeMark: (mark) => marks.write(id, mark), bootMs }, order);
      this.#granters.getOrInsertComputed(id, create).follow(order);
    }
    return orders;
  }

  /** Undefined unless this node is the lease's home. */
  renewal(leaseId: string, route: Route): ShortRenewal | undefined {
    const orders = this.#orders;
    const order = orders?.homes[leaseId];
    return order && this.#renewers.get(leaseId)?.renewal({ ...order, ...orders }, route);
  }

  take(leaseId: string, grant: ShortGrant): void {
    this.#renewers.get(leaseId)?.take(grant);
  }

  /** Undefined unless this node is the lease's standby. */
  granter(leaseId: string): Granter | undefined {
    return this.#granters.get(leaseId);
  }
}
