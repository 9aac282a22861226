// A node's capacity and its tasks' usage. Every assigned task counts until it exits, even one that is stopping, because
// it still holds its memory and ports.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { GenericResource, PortConfig } from "../../../proto/gen/specs.ts";
import { type Affinity, affinityMatches, parseAffinity } from "../../../proto/model/service/affinity.ts";
import type { NormalizedNode, NormalizedTask } from "../../../proto/model/objects.ts";
import { isFixedPort, portsCollide } from "../../../proto/model/network/port.ts";
import { TaskState, isTerminal, isFailed, wantsToRun } from "../../../proto/model/task/state.ts";
import { GenericLoad } from "./generic-load.ts";

/** A node on which a service failed this often within this window is its last choice, as in SwarmKit. */
const FAILURES_MAX = 5;
const FAILURES_WINDOW_MS = 300_000;

interface ServiceLoad {
  /** Tasks that should run. */
  tasks: number;
  /** The newest task, which supplies the service's name and labels. */
  sample: NormalizedTask;
  /** Failure times on this node, keyed by task ID. Only the short retained history is covered. */
  failedAtMs: Map<string, UnixMs> | undefined;
}

/** The total and unreserved amount of a resource. */
export interface Capacity {
  readonly total: number;
  readonly free: number;
}

export class NodeLoad {
  readonly node: NormalizedNode;
  /**
   * Counted tasks, keyed by ID.
   * Invariant: every sum below covers exactly these.
   */
  readonly #counted = new Map<string, NormalizedTask>();
  readonly #services = new Map<string, ServiceLoad>();
  /** Maps each host port and protocol ("8080/0") to the tasks that hold it, normally one. */
  readonly #ports = new Map<string, Set<string>>();
  readonly #generic: GenericLoad;
  /** The anti-affinities of the node's tasks, and how many tasks have each. */
  readonly #repelled = new Map<string, { readonly affinity: Affinity; tasks: number }>();
  #tasks = 0;
  #nanoCpus = 0;
  #memoryBytes = 0;

  constructor(node: NormalizedNode, tasks: readonly NormalizedTask[]) {
    this.node = node;
    this.#generic = new GenericLoad(node.description.resources?.generic ?? []);
    for (const task of tasks) this.put(task);
  }

  /** Tasks that should run. */
  get tasks(): number {
    return this.#tasks;
  }

  get cpus(): Capacity {
    return roomOf(this.node.description.resources?.nanoCpus, this.#nanoCpus);
  }

  get memory(): Capacity {
    return roomOf(this.node.description.resources?.memoryBytes, this.#memoryBytes);
  }

  /** The larger of the reserved CPU and memory fractions, from 0 to 1. */
  get utilization(): number {
    const { resources } = this.node.description;
    return Math.max(
      shareOf(resources?.nanoCpus ?? 0, { reserved: this.#nanoCpus }),
      shareOf(resources?.memoryBytes ?? 0, { reserved: this.#memoryBytes }),
    );
  }

  generic(request: GenericResource): Capacity {
    return { total: this.#generic.total(request), free: this.#generic.free(request) };
  }

  /** Whether the node has desired or failed tasks of the service. */
  hasService(serviceId: string): boolean {
    return this.#services.has(serviceId);
  }

  serviceIds(): Iterable<string> {
    return this.#services.keys();
  }

  tasksOf(serviceId: string): number {
    return this.#services.get(serviceId)?.tasks ?? 0;
  }

  isFaulty(serviceId: string, now: UnixMs): boolean {
    const failed = this.#services.get(serviceId)?.failedAtMs;
    if (failed === undefined || failed.size < FAILURES_MAX) return false;
    return [...failed.values()].filter((at) => at > now - FAILURES_WINDOW_MS).length >= FAILURES_MAX;
  }

  /** Adds or updates a task of this node. Returns false if the load is known to be unchanged. */
  put(task: NormalizedTask): boolean {
    const before = this.#counted.get(task.id);
    if (before !== undefined) {
      if (countsLike(before, task)) {
        this.#counted.set(task.id, task);
        // The sample would otherwise keep the task's previous version in memory.
        const service = this.#services.get(task.serviceId);
        if (service?.sample === before) service.sample = task;
        return false;
      }
      this.drop(task.id);
    }
    if (task.status.state < TaskState.ASSIGNED) return before !== undefined;
    this.#counted.set(task.id, task);
    this.#count(task, 1);
    return true;
  }

  /** Removes a task. An unknown ID is ignored. */
  drop(id: string): void {
    const task = this.#counted.get(id);
    if (task === undefined) return;
    this.#counted.delete(id);
    this.#count(task, -1);
  }

  /** A node that reports no capacity has no room for reservations. */
  hasRoomFor({ spec: { reservations } }: NormalizedTask): boolean {
    const { nanoCpus, memoryBytes, generic } = reservations;
    return (
      (nanoCpus === 0 || nanoCpus <= this.cpus.free) &&
      (memoryBytes === 0 || memoryBytes <= this.memory.free) &&
      (generic.length === 0 || this.#generic.hasFree(generic))
    );
  }

  /** Chooses the generic resources that the task would get here. There must be room. */
  chooseGeneric({ spec: { reservations } }: NormalizedTask): readonly GenericResource[] {
    return reservations.generic.length === 0 ? reservations.generic : this.#generic.choose(reservations.generic);
  }

  hasPortsFor({ ports }: NormalizedTask): boolean {
    return !ports.some((port) => this.holderOf(port) !== undefined);
  }

  /** Returns the ID of the task that holds this fixed host port, if any. */
  holderOf(port: PortConfig): string | undefined {
    if (!isFixedPort(port)) return undefined;
    for (const id of this.#ports.get(portKey(port)) ?? [])
      if (this.task(id)?.ports.some((held) => portsCollide(held, port)) !== false) return id;
    return undefined;
  }

  all(): readonly NormalizedTask[] {
    return [...this.#counted.values()];
  }

  task(id: string): NormalizedTask | undefined {
    return this.#counted.get(id);
  }

  /** Returns a desired task on this node that matches the affinity. */
  companion(affinity: Affinity): NormalizedTask | undefined {
    for (const { tasks, sample } of this.#services.values())
      if (tasks > 0 && affinityMatches(affinity, sample)) return sample;
    return undefined;
  }

  /** Returns an anti-affinity of a task on this node that excludes the given task. */
  repelling(task: NormalizedTask): Affinity | undefined {
    for (const { affinity } of this.#repelled.values()) if (affinityMatches(affinity, task)) return affinity;
    return undefined;
  }

  #count(task: NormalizedTask, by: 1 | -1): void {
    const { state, atMs } = task.status;
    const service = this.#service(task);
    if (isTerminal(state)) {
      if (by < 0) service.failedAtMs?.delete(task.id);
      else if (isFailed(state)) (service.failedAtMs ??= new Map()).set(task.id, atMs);
    } else {
      this.#nanoCpus += by * task.spec.reservations.nanoCpus;
      this.#memoryBytes += by * task.spec.reservations.memoryBytes;
      this.#generic.count(task.generic, by);
      this.#countPorts(task, by);
      if (wantsToRun(task.desiredState)) {
        this.#tasks += by;
        service.tasks += by;
        this.#countRepelled(task, by);
      }
    }
    if (service.tasks === 0 && (service.failedAtMs?.size ?? 0) === 0) this.#services.delete(task.serviceId);
  }

  #countPorts({ id, ports }: NormalizedTask, by: 1 | -1): void {
    for (const port of ports) {
      if (!isFixedPort(port)) continue;
      const key = portKey(port);
      const holders = this.#ports.get(key) ?? new Set();
      if (by > 0) holders.add(id);
      else holders.delete(id);
      if (holders.size > 0) this.#ports.set(key, holders);
      else this.#ports.delete(key);
    }
  }

  #countRepelled({ spec: { placement } }: NormalizedTask, by: 1 | -1): void {
    for (const text of placement.affinities) {
      const known = this.#repelled.get(text);
      if (known !== undefined) {
        known.tasks += by;
        if (known.tasks === 0) this.#repelled.delete(text);
        continue;
      }
      const affinity = parseAffinity(text);
      if (!affinity.together) this.#repelled.set(text, { affinity, tasks: 1 });
    }
  }

  #service(task: NormalizedTask): ServiceLoad {
    const service = this.#services.get(task.serviceId);
    if (service !== undefined) {
      service.sample = task;
      return service;
    }
    const made = { tasks: 0, sample: task, failedAtMs: undefined };
    this.#services.set(task.serviceId, made);
    return made;
  }
}

/** Fast path for the common case of a live task whose counted properties are unchanged. */
function countsLike(before: NormalizedTask, after: NormalizedTask): boolean {
  return (
    wantsToRun(before.desiredState) === wantsToRun(after.desiredState) &&
    !isTerminal(before.status.state) &&
    !isTerminal(after.status.state) &&
    before.spec === after.spec &&
    before.ports === after.ports &&
    before.generic === after.generic
  );
}

function roomOf(total: number | undefined, reserved: number): Capacity {
  return { total: total ?? 0, free: Math.max(0, (total ?? 0) - reserved) };
}

/** Capped at 1, because a node's capacity may shrink below its tasks' reservations. */
function shareOf(total: number, { reserved }: { readonly reserved: number }): number {
  return total === 0 ? 0 : Math.min(1, reserved / total);
}

function portKey(port: PortConfig): string {
  return `${port.publishedPort}/${port.protocol}`;
}
