// The nodes, networks, services and status reports of the scale simulation.

import { hash } from "node:crypto";
import {
  ContainerStatus,
  Network,
  Node,
  NodeDescription,
  NodeStatus,
  NodeStatus_State,
  Service,
} from "../../../proto/gen/objects.ts";
import { NetworkSpec, NodeSpec, type Placement, ServiceSpec } from "../../../proto/gen/specs.ts";
import { OVERLAY_DRIVER } from "../../../proto/model/network/driver.ts";
import { withIpamDefaults } from "../../../proto/model/network/ipam.ts";
import {
  type NormalizedNetwork,
  type NormalizedNode,
  type NormalizedService,
  type NormalizedTask,
  normalizeNetwork,
  normalizeNode,
  normalizeService,
} from "../../../proto/model/objects.ts";
import { TaskState, wantsToRun } from "../../../proto/model/task/state.ts";

const ZONES = 5;
const VNI_FIRST = 5_000;

export function nodeOf(id: string, index: number): NormalizedNode {
  const spec = NodeSpec.create({ labels: { zone: `z${index % ZONES}` } });
  const description = NodeDescription.create({
    hostname: `host-${index}`,
    platform: { os: "linux", architecture: "amd64" },
    resources: { nanoCpus: 64e9, memoryBytes: 2 ** 38 },
  });
  const status = NodeStatus.create({ state: NodeStatus_State.READY, addr: `172.16.${index >> 8}.${index & 255}` });
  return normalizeNode(Node.create({ id, spec, description, status }));
}

export function overlayOf(id: string, index: number): NormalizedNetwork {
  const spec = NetworkSpec.create({ name: `overlay-${index}`, driver: OVERLAY_DRIVER });
  const ipam = [withIpamDefaults({ subnet: `10.${100 + (index >> 8)}.${index & 255}.0/24`, ipRange: "", gateway: "" })];
  return normalizeNetwork({ ...Network.create({ id, spec, vni: VNI_FIRST + index }), ipam });
}

export interface ServiceShape {
  readonly index: number;
  readonly replicas: number;
  readonly networkId: string;
  readonly placement: Partial<Placement>;
}

export function serviceOf(id: string, { index, networkId, placement, replicas }: ServiceShape): NormalizedService {
  const name = `service-${index}`;
  const env: readonly string[] = ["A=1", "B=2"];
  const networks: readonly { readonly target: string }[] = [{ target: networkId }];
  const spec = ServiceSpec.create({
    name,
    labels: { team: "web" },
    mode: { $case: "replicated", value: { replicas } },
    task: {
      container: { image: `registry.example/team/${name}:1`, env },
      reservations: { nanoCpus: 1e8, memoryBytes: 2 ** 26 },
      networks,
      placement,
    },
  });
  return normalizeService(Service.create({ id, spec, specVersion: 1 }));
}

/** The task after a healthy agent has started or stopped it. */
export function reported(task: NormalizedTask, atMs: number): NormalizedTask {
  if (!wantsToRun(task.desiredState))
    return { ...task, endedAtMs: atMs, status: { ...task.status, state: TaskState.SHUTDOWN, atMs } };
  const container = ContainerStatus.create({ containerId: hash("sha256", task.id), pid: 4_711 });
  const status = { ...task.status, state: TaskState.RUNNING, atMs, message: "started", container };
  return { ...task, runningAtMs: atMs, status };
}
