// The cluster's objects as one user may see them, by ID.

import type { BackupState, VolumeRestore } from "../../../proto/gen/backups.ts";
import { type StoreChange, StoreChange_Action } from "../../../proto/gen/control.ts";
import type { RestoreTest } from "../../../proto/gen/restore-tests.ts";
import type { Deployment, StackExpiry } from "../../../proto/gen/stacks.ts";
import type { VolumeJob } from "../../../proto/gen/volume-jobs.ts";
import type { VolumeCopy } from "../../../proto/gen/volumes.ts";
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
} from "../../../proto/model/objects.ts";
import { DeploymentState, withMeta } from "../../../proto/model/service/stack.ts";
import type { NormalizedVolumeMove } from "../../../proto/model/volume/objects.ts";

export const WATCHED_KINDS: readonly string[] = [
  "node",
  "service",
  "task",
  "network",
  "secret",
  "config",
  "deployment",
  "expiration",
  "volume",
  "volumeMove",
  "volumeJob",
  "volumeRestore",
  "backupState",
  "restoreTest",
];

export interface Snapshot {
  readonly nodes: ReadonlyMap<string, NormalizedNode>;
  readonly services: ReadonlyMap<string, NormalizedService>;
  readonly tasks: ReadonlyMap<string, NormalizedTask>;
  readonly networks: ReadonlyMap<string, NormalizedNetwork>;
  readonly secrets: ReadonlyMap<string, NormalizedFile>;
  readonly configs: ReadonlyMap<string, NormalizedFile>;
  /** This and the following maps are empty for a past time. */
  readonly deployments: ReadonlyMap<string, Deployment>;
  readonly expiries: ReadonlyMap<string, StackExpiry>;
  readonly volumes: ReadonlyMap<string, VolumeCopy>;
  readonly volumeMoves: ReadonlyMap<string, NormalizedVolumeMove>;
  readonly volumeJobs: ReadonlyMap<string, VolumeJob>;
  readonly volumeRestores: ReadonlyMap<string, VolumeRestore>;
  readonly backupStates: ReadonlyMap<string, BackupState>;
  readonly restoreTests: ReadonlyMap<string, RestoreTest>;
  tasksOf(serviceId: string): readonly NormalizedTask[];
  tasksOn(nodeId: string): readonly NormalizedTask[];
}

/** Groups tasks by a key. A group's list is the same object until one of its tasks changes. */
class TaskIndex {
  readonly #groups = new Map<string, Map<string, NormalizedTask>>();
  readonly #lists = new Map<string, readonly NormalizedTask[]>();

  get(key: string): readonly NormalizedTask[] {
    const group = this.#groups.get(key);
    if (group === undefined) return NO_TASKS;
    const list = this.#lists.get(key) ?? [...group.values()];
    this.#lists.set(key, list);
    return list;
  }

  set(key: string, task: NormalizedTask): void {
    this.#groups.set(key, (this.#groups.get(key) ?? new Map<string, NormalizedTask>()).set(task.id, task));
    this.#lists.delete(key);
  }

  delete(key: string, task: NormalizedTask): void {
    const group = this.#groups.get(key);
    group?.delete(task.id);
    if (group?.size === 0) this.#groups.delete(key);
    this.#lists.delete(key);
  }
}

const NO_TASKS: readonly NormalizedTask[] = [];

/** Returns `normalized`, or an equal object that is already in memory. */
type Share = <T extends object>(object: NonNullable<StoreChange["object"]>, normalized: T) => T;

export class MutableSnapshot implements Snapshot {
  readonly nodes: Map<string, NormalizedNode> = new Map();
  readonly services: Map<string, NormalizedService> = new Map();
  readonly tasks: Map<string, NormalizedTask> = new Map();
  readonly networks: Map<string, NormalizedNetwork> = new Map();
  readonly secrets: Map<string, NormalizedFile> = new Map();
  readonly configs: Map<string, NormalizedFile> = new Map();
  readonly deployments: Map<string, Deployment> = new Map();
  readonly expiries: Map<string, StackExpiry> = new Map();
  readonly volumes: Map<string, VolumeCopy> = new Map();
  readonly volumeMoves: Map<string, NormalizedVolumeMove> = new Map();
  readonly volumeJobs: Map<string, VolumeJob> = new Map();
  readonly volumeRestores: Map<string, VolumeRestore> = new Map();
  readonly backupStates: Map<string, BackupState> = new Map();
  readonly restoreTests: Map<string, RestoreTest> = new Map();
  readonly #byService = new TaskIndex();
  readonly #byNode = new TaskIndex();
  readonly #share: Share;

  constructor(share: Share = (_, normalized) => normalized) {
    this.#share = share;
  }

  tasksOf(serviceId: string): readonly NormalizedTask[] {
    return this.#byService.get(serviceId);
  }

  tasksOn(nodeId: string): readonly NormalizedTask[] {
    return this.#byNode.get(nodeId);
  }

  apply({ action, object }: StoreChange): void {
    const put = <T extends { readonly id: string }>(table: Map<string, T>, value: T): void => {
      if (action === StoreChange_Action.REMOVE) table.delete(value.id);
      else if (object !== undefined) table.set(value.id, this.#share(object, value));
    };
    if (object?.$case === "node") put(this.nodes, normalizeNode(object.value));
    else if (object?.$case === "service") put(this.services, normalizeService(object.value));
    else if (object?.$case === "network") put(this.networks, normalizeNetwork(object.value));
    else if (object?.$case === "secret") put(this.secrets, normalizeFile(object.value));
    else if (object?.$case === "config") put(this.configs, normalizeFile(object.value));
    else if (object?.$case === "deployment") put(this.deployments, object.value);
    else if (object?.$case === "expiration") put(this.expiries, object.value);
    else if (object?.$case === "volume") put(this.volumes, object.value);
    else if (object?.$case === "volumeMove") put(this.volumeMoves, withMeta(object.value));
    else if (object?.$case === "volumeJob") put(this.volumeJobs, object.value);
    else if (object?.$case === "volumeRestore") put(this.volumeRestores, object.value);
    else if (object?.$case === "backupState") put(this.backupStates, object.value);
    else if (object?.$case === "restoreTest") put(this.restoreTests, object.value);
    else if (object?.$case === "task") this.#applyTask(action, this.#share(object, normalizeTask(object.value)));
  }

  #applyTask(action: StoreChange_Action, task: NormalizedTask): void {
    const old = this.tasks.get(task.id);
    const isRemoved = action === StoreChange_Action.REMOVE;
    if (old !== undefined && (isRemoved || old.nodeId !== task.nodeId)) this.#byNode.delete(old.nodeId, old);
    if (isRemoved) {
      this.tasks.delete(task.id);
      this.#byService.delete(task.serviceId, task);
      return;
    }
    this.tasks.set(task.id, task);
    this.#byService.set(task.serviceId, task);
    this.#byNode.set(task.nodeId, task);
  }
}

/** By stack. A deployment that is still being stored has changed nothing, and cannot be watched. */
export function latestDeployments({ deployments }: Snapshot): ReadonlyMap<string, Deployment> {
  const stored = [...deployments.values()].filter(({ state }) => state !== DeploymentState.STORING);
  return new Map(stored.sort((a, b) => a.number - b.number).map((each) => [each.stack, each]));
}
