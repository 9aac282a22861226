// The two latest measurements of each task's CPU and memory. They exist only in the leader's memory.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { Usage } from "../../../proto/gen/figures.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { taskName } from "../../../proto/model/task/name.ts";

/** A node that has not responded for this long is silent. */
const FRESH_MS = 5_000;

export type Amounts = Pick<Usage, "cpus" | "memoryBytes">;

interface NodeUsage {
  readonly atMs: UnixMs;
  /** By task name. */
  readonly latest: ReadonlyMap<string, Amounts>;
  readonly previous: ReadonlyMap<string, Amounts> | undefined;
}

export class TaskUsage {
  /** By node ID. */
  readonly #nodes = new Map<string, NodeUsage>();

  add(nodeId: string, tasks: readonly (Amounts & Pick<Usage, "name">)[], now: UnixMs): void {
    const latest = new Map<string, Amounts>();
    for (const { cpus, memoryBytes, name } of tasks) {
      if (![cpus, memoryBytes].every((amount) => Number.isFinite(amount) && amount >= 0)) continue;
      // A task and its replacement have the same name. The one that is starting must not add replicas, so the lower
      // amounts count.
      const other = latest.get(name) ?? { cpus, memoryBytes };
      latest.set(name, { cpus: Math.min(cpus, other.cpus), memoryBytes: Math.min(memoryBytes, other.memoryBytes) });
    }
    this.#nodes.set(nodeId, { atMs: now, latest, previous: this.#fresh(nodeId, now)?.latest });
  }

  /** Undefined if the task's node is silent or did not measure it. */
  of(
    task: NormalizedTask,
    now: UnixMs,
  ): { readonly latest: Amounts; readonly previous: Amounts | undefined } | undefined {
    const node = this.#fresh(task.nodeId, now);
    const name = taskName(task);
    const latest = node?.latest.get(name);
    return latest && { latest, previous: node?.previous?.get(name) };
  }

  /** Drops silent nodes. */
  prune(now: UnixMs): void {
    for (const nodeId of this.#nodes.keys()) if (this.#fresh(nodeId, now) === undefined) this.#nodes.delete(nodeId);
  }

  #fresh(nodeId: string, now: UnixMs): NodeUsage | undefined {
    const node = this.#nodes.get(nodeId);
    return node !== undefined && Math.abs(now - node.atMs) <= FRESH_MS ? node : undefined;
  }
}
