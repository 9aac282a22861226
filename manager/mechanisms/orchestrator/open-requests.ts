// The routers' latest counts of open requests, by which a scale-down finds idle tasks. They exist only in the leader's
// memory.

import type { RouterReport } from "../../../proto/gen/routes.ts";

interface Measurement {
  readonly sequence: number;
  /** By task ID. */
  readonly open: ReadonlyMap<string, number>;
}

export class OpenRequests {
  readonly #routerIds: () => readonly string[];
  /** By node ID. */
  readonly #latest = new Map<string, Measurement>();
  #sequence = 0;

  /** `routerIds` lists the routers whose nodes are not down. */
  constructor(routerIds: () => readonly string[]) {
    this.#routerIds = routerIds;
  }

  /** Increases with each measurement. */
  get sequence(): number {
    return this.#sequence;
  }

  record(nodeId: string, { intervalMs, traffic }: Pick<RouterReport, "intervalMs" | "traffic">): void {
    if (intervalMs === 0) return;
    if (!this.#latest.has(nodeId)) this.#dropFormerRouters();
    const open = new Map(traffic.filter((each) => each.open > 0).map((each) => [each.taskId, each.open]));
    this.#latest.set(nodeId, { sequence: (this.#sequence += 1), open });
  }

  /** Whether every router has measured again. A new leader may not know any router yet. */
  isNewerThan(sequence: number): boolean {
    const ids = this.#routerIds();
    return ids.length > 0 && ids.every((id) => (this.#latest.get(id)?.sequence ?? 0) > sequence);
  }

  /** The total over all routers, by task ID. */
  countsOf(taskIds: readonly string[]): ReadonlyMap<string, number> {
    this.#dropFormerRouters();
    const total = (id: string): number => this.#latest.values().reduce((sum, { open }) => sum + (open.get(id) ?? 0), 0);
    return new Map(taskIds.map((id) => [id, total(id)]));
  }

  #dropFormerRouters(): void {
    const ids = new Set(this.#routerIds());
    for (const id of this.#latest.keys()) if (!ids.has(id)) this.#latest.delete(id);
  }
}
