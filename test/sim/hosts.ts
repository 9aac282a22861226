// The ground truth on the simulated workers: which containers run, and which node has the newest data of each volume.
// Every task start is checked here, without sharing any rule with the managers.

import type { Task } from "../../proto/gen/objects.ts";
import { TaskState, isTerminal } from "../../proto/model/task/state.ts";
import type { HostRecord } from "./agent.ts";

interface Container {
  readonly nodeId: string;
  readonly task: Task;
  /** An operator vouched for it, so a replacement on shared storage may overlap it. */
  isExempt: boolean;
}

interface Data {
  readonly name: string;
  readonly isShared: boolean;
  readonly options: Readonly<Record<string, string>>;
}

export class Hosts implements HostRecord {
  /** Counts starts on data that an earlier task wrote. A run without any proves nothing. */
  returns = 0;
  /** Counts first starts on data that no task wrote. */
  seededStarts = 0;
  readonly #seeded = new Set<string>();
  /** By task id. */
  readonly #running = new Map<string, Container>();
  readonly #states = new Map<string, TaskState>();
  /** By name of a local volume. */
  readonly #newest = new Map<string, string>();
  readonly #fail: (violation: string) => void;
  readonly #observer: Pick<HostRecord, "step"> | undefined;

  constructor(fail: (violation: string) => void, observer?: Pick<HostRecord, "step">) {
    this.#observer = observer;
    this.#fail = fail;
  }

  stateOf(taskId: string): TaskState {
    return this.#states.get(taskId) ?? TaskState.NEW;
  }

  step(nodeId: string, task: Task, state: TaskState): void {
    if (state <= this.stateOf(task.id)) return;
    this.#states.set(task.id, state);
    this.#observer?.step(nodeId, task, state);
    if (isTerminal(state)) this.#running.delete(task.id);
    else if (state === TaskState.STARTING) this.#start({ nodeId, task, isExempt: false });
  }

  keepOnly(nodeId: string, isAssigned: (taskId: string) => boolean): void {
    for (const { task } of this.#on(nodeId)) if (!isAssigned(task.id)) this.step(nodeId, task, TaskState.SHUTDOWN);
  }

  powerOff(nodeId: string): void {
    for (const { task } of this.#on(nodeId)) this.step(nodeId, task, TaskState.FAILED);
  }

  /** Something other than a task has filled a new volume. */
  seed({ name, nodeId }: { readonly name: string; readonly nodeId: string }): void {
    this.#newest.set(name, nodeId);
    this.#seeded.add(name);
  }

  exempt(nodeId: string): void {
    for (const container of this.#on(nodeId)) container.isExempt = true;
  }

  lastWrittenOn(volume: string): string | undefined {
    return this.#newest.get(volume);
  }

  tasks(): readonly Task[] {
    return [...this.#running.values()].map(({ task }) => task);
  }

  usersOf(volume: string): readonly Task[] {
    return this.tasks().filter((task) => dataOf(task).some(({ name }) => name === volume));
  }

  #on(nodeId: string): readonly Container[] {
    return [...this.#running.values()].filter((container) => container.nodeId === nodeId);
  }

  #start(container: Container): void {
    const { nodeId, task } = container;
    const title = `task ${task.id} of ${task.serviceName} starts on ${nodeId}`;
    // A service label lists the checks that the service is exempt from.
    const exemption = task.serviceLabels["exempt"];
    for (const { name, isShared } of isReader(task) ? [] : dataOf(task)) {
      const newest = this.#newest.get(name) ?? nodeId;
      if (!isShared && newest !== nodeId && exemption !== "empty")
        this.#fail(`${title}, but the data of volume ${name} is on ${newest}`);
      if (this.#seeded.delete(name)) this.seededStarts += 1;
      else if (this.#newest.has(name)) this.returns += 1;
      this.#newest.set(name, nodeId);
      const other = [...this.#running.values()].find((each) => {
        if (each.task.serviceName !== task.serviceName || !dataOf(each.task).some((data) => data.name === name))
          return false;
        return each.nodeId === nodeId || (isShared && !each.isExempt);
      });
      if (other !== undefined && exemption !== "start-first")
        this.#fail(`${title} while task ${other.task.id} on ${other.nodeId} writes to volume ${name}`);
    }
    this.#running.set(task.id, container);
  }
}

export function isReader({ spec }: Task): boolean {
  return spec?.container?.mounts.every(({ readOnly }) => readOnly) === true;
}

/** Leaves out anonymous volumes, which no other task can mount. */
export function dataOf({ slot, spec }: Task): readonly Data[] {
  const named = (spec?.container?.mounts ?? []).filter(({ source }) => source !== "");
  return named.map(({ source, volumeOptions }) => ({
    name: source.replace("{{.Task.Slot}}", String(slot)),
    isShared: "device" in volumeOptions,
    options: volumeOptions,
  }));
}
