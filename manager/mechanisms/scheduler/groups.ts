// Groups pending tasks with identical requirements, so that one scheduling result applies to all. A group is dirty
// while it has unprocessed tasks, or after an event that may let it be placed.

import { followedNames } from "../../../proto/model/service/placement.ts";
import { isBoundPort } from "../../../proto/model/network/port.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { DRAIN_CAUSE } from "../../../proto/model/service/move-plan.ts";
import { isOnNode, isPerSlot } from "../../../proto/model/volume/storage.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { lacksStaticAddress, staticNetworks } from "../placement/standby.ts";

/** Groups with a lower turn are processed first. */
type Turn = 0 | 1 | 2 | 3;

export interface Group {
  readonly key: string;
  /** IDs of tasks to process. */
  readonly waiting: Set<string>;
  /** IDs of tasks that found no node and have the reason in their status. */
  readonly parked: Set<string>;
  /** The tasks have an affinity for other services, so any placement may unblock them. */
  readonly isAttracted: boolean;
  readonly turn: Turn;
}

export class Groups {
  readonly #groups = new Map<string, Group>();
  /** Groups with parked tasks. */
  readonly #parked = new Set<Group>();
  /** Parked groups with an affinity for other services, which are retried after every placement. */
  readonly #attracted = new Set<Group>();
  readonly #groupOf = new Map<string, Group>();
  /** Indexed by turn. */
  readonly #dirty = [new Set<Group>(), new Set<Group>(), new Set<Group>(), new Set<Group>()] as const;

  hasDirty(): boolean {
    return this.#dirty.some(({ size }) => size > 0);
  }

  /** Yields the dirty groups, skipping any that is cleaned during the iteration. */
  *dirty(): Generator<Group> {
    for (const groups of this.#dirty) yield* groups;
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
      const { affinities } = task.spec.placement;
      const follows = followedNames(task.serviceName, task.spec.placement);
      const isAttracted = follows.length > 0 || affinities.some((text) => !text.includes("!="));
      group = { key, waiting: new Set(), parked: new Set(), isAttracted, turn: turnOf(task, isAttracted) };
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
    this.#dirty[group.turn].delete(group);
  }

  #unparked(group: Group): void {
    this.#parked.delete(group);
    this.#attracted.delete(group);
  }

  #mark(group: Group): void {
    this.#dirty[group.turn].add(group);
  }
}

/**
 * A standby that is recreated with its static address, and then a task that returns to a local volume, need the room
 * that their slot has just released. Tasks that depend on other services come last.
 */
function turnOf(task: NormalizedTask, isAttracted: boolean): Turn {
  // An evicted task was stopped because its successor fits now, so no other task may take that room first
  // (orchestrator/evictions.ts).
  if (task.cause === DRAIN_CAUSE && task.replaces === "") return 0;
  if (task.replaces !== "" && staticNetworks(task).length > 0 && !lacksStaticAddress(task)) return 0;
  if (task.generation > 1 && task.spec.container.mounts.some(isOnNode)) return 1;
  return isAttracted ? 3 : 2;
}

/**
 * Tasks with per-slot mounts are grouped by slot. A possible standby is alone, because it may use its predecessor's
 * resources. So is an evicted task's successor, which has its own turn, and a task that prefers its slot's last node.
 */
function keyOf({
  id,
  cause,
  desiredState,
  replaces,
  serviceId,
  spec,
  specVersion,
  ports,
  slot,
  nodeId,
}: NormalizedTask): string {
  if (replaces === "" ? cause === DRAIN_CAUSE : desiredState === TaskState.READY) return id;
  if (ports.some(isBoundPort)) return id;
  const published = ports.map((port) => `${port.publishedPort}/${port.protocol}`).join();
  return `${serviceId}/${specVersion}/${published}/${slot === 0 ? nodeId : spec.container.mounts.some(isPerSlot) ? slot : ""}`;
}
