// Groups pending tasks with identical requirements, so that one scheduling result applies to all. A group is dirty
// while it has unprocessed tasks, or after an event that may let it be placed.

import type { NormalizedTask } from "../../proto/model/objects.ts";
import { isPerSlot, storageKindOf } from "../../proto/model/volume/storage.ts";
import { TaskState } from "../../proto/model/task/state.ts";

export interface Group {
  readonly key: string;
  /** IDs of tasks to process. */
  readonly waiting: Set<string>;
  /** IDs of tasks that found no node and have the reason in their status. */
  readonly parked: Set<string>;
  /** The tasks have an affinity for other services, so any placement may unblock them. */
  readonly isAttracted: boolean;
  /** The tasks replace ones with a local volume, and may need the resources that those just released. */
  readonly isReturning: boolean;
}

export class Groups {
  readonly #groups = new Map<string, Group>();
  /** Groups with parked tasks. */
  readonly #parked = new Set<Group>();
  /** Parked groups with an affinity for other services, which are retried after every placement. */
  readonly #attracted = new Set<Group>();
  readonly #groupOf = new Map<string, Group>();
  /** Groups that return to their data are processed first. */
  readonly #dirtyFirst = new Set<Group>();
  readonly #dirty = new Set<Group>();
  /** Groups that depend on other services are processed last. */
  readonly #dirtyLast = new Set<Group>();

  hasDirty(): boolean {
    return this.#dirtyFirst.size > 0 || this.#dirty.size > 0 || this.#dirtyLast.size > 0;
  }

  /** Yields the dirty groups, skipping any that is cleaned during the iteration. */
  *dirty(): Generator<Group> {
    yield* this.#dirtyFirst;
    yield* this.#dirty;
    yield* this.#dirtyLast;
  }

  isParked({ id }: NormalizedTask): boolean {
    return this.#groupOf.get(id)?.parked.has(id) === true;
  }

  /** Queues the task for scheduling. */
  add(task: NormalizedTask): void {
    const key = keyOf(task);
    if (this.#groupOf.get(task.id)?.key !== key) this.forget(task.id);
    let group = this.#groups.get(key);
    if (group === undefined) {
      const isAttracted = task.spec.placement.affinities.some((text) => !text.includes("!="));
      const isReturning =
        task.generation > 1 && task.spec.container.mounts.some((mount) => storageKindOf(mount) === "local");
      group = { key, waiting: new Set(), parked: new Set(), isAttracted, isReturning };
      this.#groups.set(key, group);
    }
    this.#groupOf.set(task.id, group);
    group.parked.delete(task.id);
    group.waiting.add(task.id);
    this.#mark(group);
  }

  /** Removes a task that is no longer pending. */
  forget(id: string): void {
    const group = this.#groupOf.get(id);
    if (group === undefined) return;
    this.#groupOf.delete(id);
    group.waiting.delete(id);
    group.parked.delete(id);
    if (group.parked.size === 0) this.#unparked(group);
    if (group.waiting.size > 0 || group.parked.size > 0) return;
    this.#groups.delete(group.key);
    this.clean(group);
  }

  /** Parks a task that found no node. */
  park(group: Group, id: string): void {
    group.waiting.delete(id);
    group.parked.add(id);
    this.#parked.add(group);
    if (group.isAttracted) this.#attracted.add(group);
  }

  /** Queues all parked tasks of the group again. */
  unpark(group: Group): void {
    for (const id of group.parked) group.waiting.add(id);
    group.parked.clear();
    this.#unparked(group);
  }

  /** Marks parked groups dirty after an event that may let them be placed. */
  retry(which: "all" | "attracted"): void {
    for (const group of which === "all" ? this.#parked : this.#attracted) this.#mark(group);
  }

  clean(group: Group): void {
    this.#dirtyFirst.delete(group);
    this.#dirty.delete(group);
    this.#dirtyLast.delete(group);
  }

  #unparked(group: Group): void {
    this.#parked.delete(group);
    this.#attracted.delete(group);
  }

  #mark(group: Group): void {
    if (group.isReturning) this.#dirtyFirst.add(group);
    else (group.isAttracted ? this.#dirtyLast : this.#dirty).add(group);
  }
}

/**
 * Tasks with per-slot mounts are grouped by slot. A possible standby is alone, because it may use its predecessor's
 * resources.
 */
function keyOf({
  id,
  desiredState,
  replaces,
  serviceId,
  spec,
  specVersion,
  ports,
  slot,
  nodeId,
}: NormalizedTask): string {
  if (replaces !== "" && desiredState === TaskState.READY) return id;
  const published = ports.map((port) => `${port.publishedPort}/${port.protocol}`).join();
  return `${serviceId}/${specVersion}/${published}/${slot === 0 ? nodeId : spec.container.mounts.some(isPerSlot) ? slot : ""}`;
}
