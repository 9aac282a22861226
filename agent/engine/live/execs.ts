// This node's execs, in memory. They are removed with their container. At the limit, the oldest one that is not running
// is evicted.

import { notFound } from "../../../proto/base/errors.ts";
import type { EngineExec } from "../types.ts";

export const EXECS_RETAINED = 4_096;

export class Execs {
  /** Oldest first. */
  readonly #byId = new Map<string, EngineExec>();
  readonly #byContainer = new Map<string, Set<EngineExec>>();

  add(exec: EngineExec): void {
    const old =
      this.#byId.size < EXECS_RETAINED ? undefined : this.#byId.values().find((each) => !each.view().isRunning);
    if (old !== undefined) {
      this.#byId.delete(old.id);
      this.#byContainer.get(old.containerId)?.delete(old);
    }
    this.#byId.set(exec.id, exec);
    this.#byContainer.set(exec.containerId, (this.#byContainer.get(exec.containerId) ?? new Set()).add(exec));
  }

  find(id: string): EngineExec {
    const exec = this.#byId.get(id);
    if (exec === undefined) throw notFound(`No such exec instance: ${id}`);
    return exec;
  }

  /** The IDs of execs that have not exited. */
  idsOf(containerId: string): readonly string[] {
    const execs = [...(this.#byContainer.get(containerId) ?? [])];
    return execs.filter((exec) => exec.view().exitCode === undefined).map(({ id }) => id);
  }

  forget(containerId: string): void {
    for (const { id } of this.#byContainer.get(containerId) ?? []) this.#byId.delete(id);
    this.#byContainer.delete(containerId);
  }
}
