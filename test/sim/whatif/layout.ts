// Draws the nodes and services of a cluster whose failures are predicted.

import type { Store } from "../../../manager/persistence/store/store.ts";
import { defined } from "../../../proto/base/assert.ts";
import type { Random } from "../../../proto/base/random.ts";
import { Node } from "../../../proto/gen/objects.ts";
import {
  DisconnectPolicy_Action,
  NodeSpec_Availability,
  PortConfig,
  PortConfig_PublishMode,
  VolumePolicy,
} from "../../../proto/gen/specs.ts";
import { type NormalizedServiceSpec, normalizeNode } from "../../../proto/model/objects.ts";
import { NFS, type SpecOptions, local, specOf } from "../../support/clusters/volume-cluster.ts";
import { pick } from "../updates/specs.ts";

const { ACTIVE, DRAIN, PAUSE } = NodeSpec_Availability;
const { KEEP, REPLACE } = DisconnectPolicy_Action;
export const REPLACE_AFTER_MS = 12_000;

export interface SimNode {
  readonly id: string;
  readonly isManager: boolean;
  readonly zone: string;
  readonly availability: NodeSpec_Availability;
}

export function drawNodes(random: Random): readonly SimNode[] {
  const zones = ["a", "b", "c"].slice(0, random.int(2, 4));
  const draw = (count: number, isManager: boolean): readonly SimNode[] =>
    Array.from({ length: count }, (_, index) => ({
      id: `${isManager ? "m" : "worker-"}${index + 1}`,
      isManager,
      zone: count === 1 ? "c" : pick(random, zones),
      availability: random.float() < (isManager ? 0.5 : 0.9) ? ACTIVE : pick(random, [DRAIN, PAUSE]),
    }));
  return [...draw(pick(random, [1, 1, 1, 1, 2, 3, 3, 3, 4, 5]), true), ...draw(random.int(3, 6), false)];
}

export async function storeNodes(store: Store, nodes: readonly SimNode[]): Promise<void> {
  await store.update((tx) => {
    for (const { availability, id, zone } of nodes) {
      if (tx.nodes.get(id) === undefined) tx.nodes.create(normalizeNode(Node.create({ id })));
      const node = defined(tx.nodes.get(id), id);
      tx.nodes.update({ ...node, spec: { ...node.spec, availability, labels: { zone } } });
    }
  });
}

export function drawServices(random: Random): readonly NormalizedServiceSpec[] {
  return Array.from({ length: random.int(5, 10) }, (_, index) => drawService(random, index));
}

function drawService(random: Random, index: number): NormalizedServiceSpec {
  const sometimes = <T>(...from: readonly T[]): readonly T[] => (random.float() < 0.25 ? [pick(random, from)] : []);
  const kind = pick(random, [
    "web",
    "web",
    "web",
    "global",
    "plain",
    "slots",
    "replicated",
    "replicated",
    "shared",
  ] as const);
  const name = `${kind}${index}`;
  const [onDisconnect] = sometimes(
    { action: KEEP, replaceAfterMs: 0 },
    { action: REPLACE, replaceAfterMs: REPLACE_AFTER_MS },
  );
  const ports = sometimes(8080, 8081).map((publishedPort) =>
    PortConfig.create({ publishedPort, targetPort: 80, publishMode: PortConfig_PublishMode.HOST }),
  );
  const options: SpecOptions = {
    // Nodes have 8 GB.
    memoryBytes: pick(random, [0, 0, 1e9, 2e9, 3e9, 5e9]),
    constraints: sometimes(
      "node.labels.zone==a",
      "node.labels.zone!=a",
      "node.role==worker",
      "node.hostname==worker-1",
    ),
    endpoint: { mode: 0, ports },
    onVolumeUnavailable: pick(random, [VolumePolicy.DEFAULT, VolumePolicy.WAIT, VolumePolicy.EMPTY]),
    labels: { exempt: "empty" },
    ...(onDisconnect && kind !== "global" && { onDisconnect }),
  };
  switch (kind) {
    case "web": {
      const spec = specOf(name, [], { ...options, replicas: random.int(1, 6) });
      const placement = { ...spec.task.placement, maxReplicasPerNode: pick(random, [0, 0, 1, 2]) };
      return { ...spec, task: { ...spec.task, placement } };
    }
    case "global":
      return specOf(name, [], { ...options, mode: { $case: "global", value: {} } });
    case "plain":
      return specOf(name, [local(name)], options);
    case "slots":
      return specOf(name, [local(`${name}-{{.Task.Slot}}`)], { ...options, replicas: random.int(2, 4) });
    case "replicated":
      return specOf(
        name,
        [local(name, { volumeOptions: { size: "1G", replicas: pick(random, ["2", "2", "3"]) } })],
        options,
      );
    case "shared":
      return specOf(name, [{ ...NFS, source: name, target: `/${name}`, volumeShared: random.float() < 0.5 }], options);
  }
}
