// The cluster's objects as one user may see them, by ID.

import { type StoreChange, StoreChange_Action } from "../../../../proto/gen/control.ts";
import type { Deployment } from "../../../../proto/gen/stacks.ts";
import {
  type NormalizedFile,
  type NormalizedNetwork,
  type NormalizedNode,
  type NormalizedService,
  type NormalizedTask,
  normalizeFile,
  normalizeNetwork,
  normalizeNode,
  normalizeService,
  normalizeTask,
} from "../../../../proto/model/objects.ts";

export const WATCHED_KINDS: readonly string[] = [
  "node",
  "service",
  "task",
  "network",
  "secret",
  "config",
  "deployment",
];

export interface Snapshot {
  readonly nodes: ReadonlyMap<string, NormalizedNode>;
  readonly services: ReadonlyMap<string, NormalizedService>;
  readonly tasks: ReadonlyMap<string, NormalizedTask>;
  readonly networks: ReadonlyMap<string, NormalizedNetwork>;
  readonly secrets: ReadonlyMap<string, NormalizedFile>;
  readonly configs: ReadonlyMap<string, NormalizedFile>;
  /** Empty for a past time. */
  readonly deployments: ReadonlyMap<string, Deployment>;
  tasksOf(serviceId: string): readonly NormalizedTask[];
  tasksOn(nodeId: string): readonly NormalizedTask[];
}

type Index = ReadonlyMap<string, readonly NormalizedTask[]>;

export class Replica implements Snapshot {
  readonly nodes: Map<string, NormalizedNode> = new Map();
  readonly services: Map<string, NormalizedService> = new Map();
  readonly tasks: Map<string, NormalizedTask> = new Map();
  readonly networks: Map<string, NormalizedNetwork> = new Map();
  readonly secrets: Map<string, NormalizedFile> = new Map();
  readonly configs: Map<string, NormalizedFile> = new Map();
  readonly deployments: Map<string, Deployment> = new Map();
  #byService: Index | undefined;
  #byNode: Index | undefined;

  tasksOf(serviceId: string): readonly NormalizedTask[] {
    return (this.#byService ??= Map.groupBy(this.tasks.values(), (task) => task.serviceId)).get(serviceId) ?? [];
  }

  tasksOn(nodeId: string): readonly NormalizedTask[] {
    return (this.#byNode ??= Map.groupBy(this.tasks.values(), (task) => task.nodeId)).get(nodeId) ?? [];
  }

  apply({ action, object }: StoreChange): void {
    const put = <T extends { readonly id: string }>(table: Map<string, T>, value: T): void => {
      if (action === StoreChange_Action.REMOVE) table.delete(value.id);
      else table.set(value.id, value);
    };
    if (object?.$case === "node") put(this.nodes, normalizeNode(object.value));
    else if (object?.$case === "service") put(this.services, normalizeService(object.value));
    else if (object?.$case === "network") put(this.networks, normalizeNetwork(object.value));
    else if (object?.$case === "secret") put(this.secrets, normalizeFile(object.value));
    else if (object?.$case === "config") put(this.configs, normalizeFile(object.value));
    else if (object?.$case === "deployment") put(this.deployments, object.value);
    else if (object?.$case === "task") {
      put(this.tasks, normalizeTask(object.value));
      this.#byService = this.#byNode = undefined;
    }
  }
}
