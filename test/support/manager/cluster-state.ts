// An in-memory store, and helpers that add objects to it for manager tests.

import type { Clock } from "../../../proto/base/clock.ts";
import { StoreChanges } from "../../../proto/gen/control.ts";
import {
  Cluster,
  Node,
  NodeDescription,
  NodeStatus,
  NodeStatus_State,
  Service,
  Task,
  TaskStatus,
} from "../../../proto/gen/objects.ts";
import { ClusterSpec, ContainerSpec, NodeSpec, ServiceSpec, TaskSpec } from "../../../proto/gen/specs.ts";
import {
  normalizeCluster,
  normalizeNode,
  normalizeService,
  normalizeServiceSpec,
  normalizeTask,
  type NormalizedServiceSpec,
} from "../../../proto/model/objects.ts";
import type { FeatureFinder } from "../../../proto/model/feature-finder.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import type { LevelGate } from "../../../manager/persistence/store/level-gate.ts";
import { Store } from "../../../manager/persistence/store/store.ts";

/** Changes commit on the next tick, after an encoding round trip as in a real log. */
export function memoryStore(clock: Clock, gate?: LevelGate, features?: FeatureFinder): Store {
  let index = 0;
  const store = new Store({ now: () => clock.now(), ...(features && { features }) });
  store.attach(
    {
      propose: async (changes, onCommit) => {
        StoreChanges.decode(StoreChanges.encode(changes).finish());
        await Promise.resolve();
        index += 1;
        onCommit(index);
        return { kind: "committed", index };
      },
    },
    gate,
  );
  return store;
}

export async function addCluster(store: Store, spec: Partial<ClusterSpec> = {}): Promise<void> {
  const rootCa = {
    caKeyPem: Buffer.from("key"),
    caCertPem: Buffer.from("certificate"),
    caDigest: "sha256:00",
    joinTokenWorker: "worker-token",
    joinTokenManager: "manager-token",
  };
  const object = normalizeCluster({
    ...Cluster.create(),
    id: "c1",
    spec: { ...ClusterSpec.create(), name: "default", ...spec },
    rootCa,
  });
  await store.update((tx) => tx.clusters.create(object));
}

export async function addNode(store: Store, id: string, change: Partial<Node> = {}): Promise<void> {
  const object = normalizeNode({
    ...Node.create(),
    id,
    spec: NodeSpec.create(),
    description: { ...NodeDescription.create(), hostname: `host-${id}` },
    status: { ...NodeStatus.create(), state: NodeStatus_State.READY },
    ...change,
  });
  await store.update((tx) => tx.nodes.create(object));
}

export function webSpec(change: Partial<ContainerSpec> = {}): NormalizedServiceSpec {
  return normalizeServiceSpec({
    ...ServiceSpec.create(),
    name: "web",
    task: { ...TaskSpec.create(), container: { ...ContainerSpec.create(), image: "web:1", ...change } },
    mode: { $case: "replicated", value: { replicas: 3 } },
  });
}

export async function addService(store: Store, id: string, change: Partial<Service> = {}): Promise<void> {
  const object = normalizeService({ ...Service.create(), id, spec: webSpec(), specVersion: 1, ...change });
  await store.update((tx) => tx.services.create(object));
}

/** By default the task belongs to service s1 and is running on node n1. */
export async function addTask(
  store: Store,
  id: string,
  change: Partial<Task> & { readonly state?: TaskState } = {},
): Promise<void> {
  const { state = TaskState.RUNNING, ...rest } = change;
  const object = normalizeTask({
    ...Task.create(),
    id,
    spec: webSpec().task,
    serviceId: "s1",
    serviceName: "web",
    slot: 1,
    nodeId: "n1",
    desiredState: TaskState.RUNNING,
    status: { ...TaskStatus.create(), state },
    ...rest,
  });
  await store.update((tx) => tx.tasks.create(object));
}
