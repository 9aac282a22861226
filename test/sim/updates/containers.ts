// Records which containers the workers of `--updates` really ran, and for how long. Agents write here before they
// report to a manager.

import type { Task } from "../../../proto/gen/objects.ts";
import { TaskState, isTerminal } from "../../../proto/model/task/state.ts";
import type { HostRecord } from "../agent.ts";

export interface Moment {
  readonly atMs: number;
  /** Elections so far. Each leader uses its own clock, so durations across an election are not exact. */
  readonly elections: number;
}

interface Container {
  readonly nodeId: string;
  state: TaskState;
  wasPrepared: boolean;
  started?: Moment;
  ended?: Moment;
}

export class Containers implements HostRecord {
  /** By task id. */
  readonly #all = new Map<string, Container>();
  readonly #live = new Map<string, Container>();
  readonly #now: () => Moment;

  constructor(now: () => Moment) {
    this.#now = now;
  }

  stateOf(taskId: string): TaskState {
    return this.#all.get(taskId)?.state ?? TaskState.NEW;
  }

  step(nodeId: string, { id }: Pick<Task, "id">, state: TaskState): void {
    if (state <= this.stateOf(id)) return;
    const container = this.#all.get(id) ?? { nodeId, state, wasPrepared: false };
    this.#all.set(id, container);
    this.#live.set(id, container);
    container.state = state;
    if (state === TaskState.READY) container.wasPrepared = true;
    if (state === TaskState.RUNNING) container.started = this.#now();
    if (!isTerminal(state)) return;
    container.ended = this.#now();
    this.#live.delete(id);
  }

  keepOnly(nodeId: string, isAssigned: (taskId: string) => boolean): void {
    for (const [id, container] of this.#live)
      if (container.nodeId === nodeId && !isAssigned(id)) this.step(nodeId, { id }, TaskState.SHUTDOWN);
  }

  /** Ids of the tasks that run on the node. */
  runningOn(nodeId: string): readonly string[] {
    return [...this.#live].flatMap(([id, each]) =>
      each.nodeId === nodeId && each.state === TaskState.RUNNING ? [id] : [],
    );
  }

  wasPrepared(taskId: string): boolean {
    return this.#all.get(taskId)?.wasPrepared === true;
  }

  /** Could a leader have seen the task run for so long? */
  mayHaveRunFor(taskId: string, ms: number): boolean {
    const { started, ended = this.#now() } = this.#all.get(taskId) ?? {};
    return started !== undefined && (ended.atMs - started.atMs >= ms || this.#now().elections > started.elections);
  }
}
