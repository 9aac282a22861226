// Assigns routes to backends. HAProxy cannot add a backend without a reload, so its configuration has spares.

import { backendName, isRouteBackend } from "../config/config-file.ts";
import { parseRoute } from "../config/maps.ts";
import type { WorkerState } from "./state.ts";

const SPARES_MIN = 64;

export class BackendAssignment {
  readonly #assigned = new Map<string, string>();
  readonly #taken: Set<string>;
  #next = 0;

  /** A backend is free once no route, server or open request refers to it, so no request reaches another route's tasks. */
  constructor(state: Pick<WorkerState, "maps" | "servers"> | undefined, busy: Iterable<string>) {
    for (const value of state?.maps.routes.values() ?? []) {
      const { backend, identity } = parseRoute(value);
      if (isRouteBackend(backend)) this.#assigned.set(identity, backend);
    }
    this.#taken = new Set([...this.#assigned.values(), ...(state?.servers.keys() ?? []), ...busy]);
  }

  /** Returns undefined if a new route finds no free backend among the first `count`. */
  backendFor(identity: string, count: number = Infinity): string | undefined {
    const known = this.#assigned.get(identity);
    if (known !== undefined) return known;
    while (this.#taken.has(backendName(this.#next))) this.#next++;
    if (this.#next >= count) return undefined;
    const backend = backendName(this.#next++);
    this.#assigned.set(identity, backend);
    return backend;
  }

  /** Returns `present` if that many backends are enough, and otherwise a number that includes spares. */
  countFor(present: number): number {
    if (present > 0 && this.#next <= present) return present;
    return this.#next + Math.max(SPARES_MIN, Math.ceil(this.#next / 4));
  }
}
