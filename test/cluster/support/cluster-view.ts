// Tables built from a manager's watch stream, so that tests can wait for a state without polling.

import { StoreChange_Action, type ControlService, type StoreChange } from "../../../proto/gen/control.ts";
import type { VolumeMove } from "../../../proto/gen/volume-moves.ts";
import type { VolumeCopy } from "../../../proto/gen/volumes.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { systemClock } from "../../../proto/base/clock.ts";
import {
  type NormalizedNode,
  type NormalizedService,
  type NormalizedTask,
  normalizeNode,
  normalizeService,
  normalizeTask,
} from "../../../proto/model/objects.ts";
import { TaskState, taskStateName, wantsToRun } from "../../../proto/model/task/state.ts";
import type { Client } from "../../../proto/rpc/methods.ts";
import { BOUND_MS, bound } from "./timeouts.ts";

const RECONNECT_MS = 50;

export class ClusterView {
  readonly #nodes = new Map<string, NormalizedNode>();
  readonly #services = new Map<string, NormalizedService>();
  readonly #tasks = new Map<string, NormalizedTask>();
  readonly #moves = new Map<string, VolumeMove>();
  readonly #volumes = new Map<string, VolumeCopy>();

  /** A service's tasks in creation order. */
  tasks(service: string): readonly NormalizedTask[] {
    return [...this.#tasks.values()]
      .filter((task) => task.serviceName === service)
      .sort((a, b) => a.slot - b.slot || a.generation - b.generation);
  }

  /** The tasks that are meant to run. */
  wanted(service: string): readonly NormalizedTask[] {
    return this.tasks(service).filter((task) => wantsToRun(task.desiredState));
  }

  /** Names of services with a running task. */
  running(): ReadonlySet<string> {
    const tasks = [...this.#tasks.values()].filter(({ status }) => status.state === TaskState.RUNNING);
    return new Set(tasks.map(({ serviceName }) => serviceName));
  }

  task(id: string): NormalizedTask | undefined {
    return this.#tasks.get(id);
  }

  service(name: string): NormalizedService | undefined {
    return [...this.#services.values()].find((service) => service.spec.name === name);
  }

  /** Finds a node by hostname. Returns the newest if the host joined twice. */
  node(hostname: string): NormalizedNode | undefined {
    return this.nodes()
      .filter((node) => node.description.hostname === hostname)
      .sort((a, b) => b.meta.createdAtMs - a.meta.createdAtMs)[0];
  }

  nodes(): readonly NormalizedNode[] {
    return [...this.#nodes.values()];
  }

  /** The copies of a volume. */
  volumes(name: string): readonly VolumeCopy[] {
    return [...this.#volumes.values()].filter((copy) => copy.name === name);
  }

  moves(): readonly VolumeMove[] {
    return [...this.#moves.values()];
  }

  apply({ action, object }: StoreChange): void {
    const gone = action === StoreChange_Action.REMOVE;
    const put = <T extends { readonly id: string }>(table: Map<string, T>, value: T): void => {
      if (gone) table.delete(value.id);
      else table.set(value.id, value);
    };
    if (object?.$case === "node") put(this.#nodes, normalizeNode(object.value));
    else if (object?.$case === "service") put(this.#services, normalizeService(object.value));
    else if (object?.$case === "task") put(this.#tasks, normalizeTask(object.value));
    else if (object?.$case === "volumeMove") put(this.#moves, object.value);
    else if (object?.$case === "volume") put(this.#volumes, object.value);
  }

  /** One line per object, for failure messages. */
  describe(): string {
    const nodes = this.nodes().map(
      (node) => `node ${node.description.hostname}: state ${node.status.state} ${node.status.message}`,
    );
    const tasks = [...this.#tasks.values()].map((task) => {
      const { state, error, message } = task.status;
      const node = this.#nodes.get(task.nodeId)?.description.hostname ?? "-";
      return `task ${task.serviceName}.${task.slot} (${task.generation}) on ${node}: ${taskStateName(state)}, wanted ${taskStateName(task.desiredState)}; ${error === "" ? message : error}`;
    });
    return [...nodes, ...tasks].join("\n");
  }
}

/** Watches the cluster until `pick` returns a value. Reconnects if the manager goes away. */
export async function untilView<T>(
  control: Client<typeof ControlService>,
  pick: (view: ClusterView) => T | undefined,
): Promise<T> {
  const signal = bound();
  let view = new ClusterView();
  for (;;) {
    try {
      view = new ClusterView();
      let complete = false;
      const request = { kinds: [], serviceId: "", includePresent: true };
      for await (const { changes } of control.watch(request, { signal })) {
        for (const change of changes) view.apply(change);
        // An empty message ends the initial snapshot.
        complete ||= changes.length === 0;
        const picked = complete ? pick(view) : undefined;
        if (picked !== undefined) return picked;
      }
    } catch (error) {
      if (signal.aborted)
        throw new Error(`not reached in ${BOUND_MS / 1000} s: ${String(pick)}\n${view.describe()}`, { cause: error });
      if (!isSwarmError(error, "Unavailable", "FailedPrecondition")) throw error;
    }
    await systemClock.sleep(RECONNECT_MS, signal);
  }
}
