// The routers that owe a report of their routes after a restore. A hold asks every node for one, but a restore can also
// be applied before a router returns, or have no hold at all.

import type { Clock } from "../../../proto/base/clock.ts";
import { isDown } from "../../../proto/model/node.ts";
import { routerConfigOf } from "../../routing/entries.ts";
import { isRouter } from "../../routing/stored-routes.ts";
import type { ReadTx } from "../../store/tx.ts";

/** A router that returns later could bring back protection that a user has ended since. */
const WAIT_MS = 3_600_000;

export class ReturningRouters {
  /** When the term began. */
  readonly sinceMs: number;
  readonly #clock: Clock;
  readonly #untilMs: number;
  readonly #nodeIds: Set<string>;
  #hasReport = false;

  /** Call it when a term begins. A restore leaves one manager, and marks every other node until it connects. */
  constructor(view: ReadTx, clock: Clock) {
    this.sinceMs = clock.now();
    this.#clock = clock;
    this.#untilMs = clock.monotonicMs() + WAIT_MS;
    const { constraints, dashboard } = routerConfigOf(view);
    const away = view.nodes.all().filter(({ mayRejoin }) => mayRejoin === true);
    const isRestored = away.length > 0 && away.length >= view.nodes.count() - 1;
    const hasRoutes = isRestored && (dashboard !== undefined || view.services.byState("routed").length > 0);
    this.#nodeIds = new Set(hasRoutes ? away.filter((node) => isRouter(node, constraints)).map(({ id }) => id) : []);
  }

  has(nodeId: string): boolean {
    return this.#nodeIds.has(nodeId) && this.#clock.monotonicMs() < this.#untilMs;
  }

  /** Until one router has reported, any node would serve the backup's routes without their later protection. */
  withholdsTable(view: ReadTx, nodeId: string): boolean {
    const isAwaited = (id: string): boolean => {
      const node = view.nodes.get(id);
      return this.has(id) && node !== undefined && !isDown(node);
    };
    return this.has(nodeId) || (!this.#hasReport && this.#nodeIds.values().some(isAwaited));
  }

  noteReport(nodeId: string): void {
    if (this.#nodeIds.delete(nodeId)) this.#hasReport = true;
  }
}
