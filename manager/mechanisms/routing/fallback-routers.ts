// Chooses the routers that stay healthy while the overlay network of every router is down: those whose own node runs
// the most routed services. A router cannot tell whether it alone is cut off, so the leader decides.

import type { Clock } from "../../../proto/base/clock.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { isRedirect } from "../../../proto/model/routes/routes.ts";
import { isServing } from "../../../proto/model/task/state.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { isDraining, liveRoutes } from "./stored-routes.ts";

interface Options {
  readonly clock: Clock;
  readonly view: () => ReadTx;
  readonly liveRouters: () => readonly NormalizedNode[];
  readonly isIsolated: (nodeId: string) => boolean;
}

/** Without the cache, each heartbeat would read every task. */
const CACHE_MS = 1_000;

export class FallbackRouters {
  readonly #options: Options;
  #cached = { ids: new Set<string>(), untilMs: -Infinity };

  constructor(options: Options) {
    this.#options = options;
  }

  has(nodeId: string): boolean {
    if (!this.#options.isIsolated(nodeId)) return false;
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs >= this.#cached.untilMs) this.#cached = { ids: new Set(this.#choose()), untilMs: nowMs + CACHE_MS };
    return this.#cached.ids.has(nodeId);
  }

  #choose(): readonly string[] {
    const { isIsolated, liveRouters, view } = this.#options;
    const ids = liveRouters().flatMap((node) => (isDraining(node) ? [] : node.id));
    if (!ids.every(isIsolated)) return [];
    const byCount = Map.groupBy(ids, (id) => routedServiceCount(view(), id));
    return byCount.get(Math.max(1, ...byCount.keys())) ?? [];
  }
}

function routedServiceCount({ services, tasks }: ReadTx, nodeId: string): number {
  const routed = tasks
    .byNode(nodeId)
    .filter((task) => isServing(task) && !liveRoutes(services.get(task.serviceId)).every(isRedirect));
  return new Set(routed.map(({ serviceId }) => serviceId)).size;
}
