// Holds the daemon's orders for its keeper, and publishes them. The next daemon continues with the published ones.

import type { Random } from "../../../../proto/base/random.ts";
import { newId } from "../../../../proto/model/ids.ts";
import type { Board, Orders, StandbyOrder } from "./types.ts";

/** How often to publish, which also shows the keeper that the daemon runs. */
export const PUBLISH_MS = 250;
const SECRET_BYTES = 32;

export interface OrderBookDeps {
  readonly board: Board;
  readonly homes: () => Orders["homes"];
  readonly bootMs: () => number;
  readonly random: Random;
}

export class OrderBook {
  /** By lease ID. */
  readonly standbys: Map<string, StandbyOrder>;
  /** The daemon is stopping on purpose. */
  isStopped = false;
  readonly #deps: OrderBookDeps;
  readonly #identity: Pick<Orders, "clockId" | "secret">;

  constructor(deps: OrderBookDeps) {
    const { board, random } = deps;
    const found = board.orders.read();
    this.#deps = deps;
    this.#identity = {
      clockId: found?.clockId ?? newId(random),
      secret: found?.secret ?? Buffer.from(random.bytes(SECRET_BYTES)).toString("hex"),
    };
    // The job that asked for an expiry may have been removed meanwhile. If not, it asks again.
    const adopted = Object.values(found?.standbys ?? {}).map((order) =>
      order.end === "drop" ? order : { ...order, end: undefined },
    );
    this.standbys = new Map(adopted.map((order) => [order.id, order]));
  }

  get leaseIds(): readonly string[] {
    return [...this.standbys.keys(), ...Object.keys(this.#deps.homes())];
  }

  get isEmpty(): boolean {
    return this.leaseIds.length === 0;
  }

  publish(): void {
    const { board, bootMs, homes } = this.#deps;
    const standbys = Object.fromEntries(this.standbys);
    board.orders.write({ ...this.#identity, seenMs: bootMs(), isStopped: this.isStopped, homes: homes(), standbys });
  }
}
