// Services, tasks and nodes in the JSON shape of Docker's Engine API. Pure.

import { capitalize } from "../../../proto/base/text.ts";
import {
  ManagerStatus_Reachability,
  type Meta,
  NodeStatus_State,
  UpdateStatus_State,
} from "../../../proto/gen/objects.ts";
import { type ClusterSpec, NodeRole, NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import type { TunnelEntry } from "../../../proto/gen/tunnel.ts";
import { implementationName } from "../../../proto/model/network/encryption.ts";
import { effectivePolicy } from "../../../proto/model/service/effective-policy.ts";
import type { NormalizedNode, NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { taskStateName } from "../../../proto/model/task/state.ts";
import { updateStateName } from "../../../proto/model/service/update-plan.ts";
import { healthName } from "./health.ts";
import { attachmentsJson, endpointJson } from "./network.ts";
import { jobStatusJson } from "./mode.ts";
import { type Json, compact, isoTime } from "./value.ts";
import { genericJson, portJson, serviceSpecJson, taskSpecJson } from "./spec.ts";

const NODE_STATE: Readonly<Record<NodeStatus_State, string>> = {
  [NodeStatus_State.UNKNOWN]: "unknown",
  [NodeStatus_State.DOWN]: "down",
  [NodeStatus_State.READY]: "ready",
};

const AVAILABILITY: Readonly<Record<NodeSpec_Availability, string>> = {
  [NodeSpec_Availability.ACTIVE]: "active",
  [NodeSpec_Availability.PAUSE]: "pause",
  [NodeSpec_Availability.DRAIN]: "drain",
};

const REACHABILITY: Readonly<Record<ManagerStatus_Reachability, string>> = {
  [ManagerStatus_Reachability.UNKNOWN]: "unknown",
  [ManagerStatus_Reachability.UNREACHABLE]: "unreachable",
  [ManagerStatus_Reachability.REACHABLE]: "reachable",
};

export function nodeStateName(state: NodeStatus_State): string {
  return NODE_STATE[state];
}

export function availabilityName(availability: NodeSpec_Availability): string {
  return AVAILABILITY[availability];
}

export function roleName(role: NodeRole): string {
  return role === NodeRole.MANAGER ? "manager" : "worker";
}

/** "Leader", "Reachable", "Unreachable", "Locked", or "" for a worker. */
export function managerStatusName({ managerStatus, status }: NormalizedNode): string {
  if (status.locked === true) return "Locked";
  if (managerStatus === undefined) return "";
  if (managerStatus.leader) return "Leader";
  const name = REACHABILITY[managerStatus.reachability];
  return capitalize(name);
}

export function metaFields(meta: Meta): Record<string, Json> {
  return {
    Version: { Index: meta.version },
    CreatedAt: isoTime(meta.createdAtMs),
    UpdatedAt: isoTime(meta.updatedAtMs),
  };
}

export function serviceJson(service: NormalizedService, specJson: typeof serviceSpecJson = serviceSpecJson): Json {
  const { updateStatus } = service;
  return {
    ID: service.id,
    ...metaFields(service.meta),
    Spec: specJson(service.spec),
    ...(service.previousSpec === undefined ? {} : { PreviousSpec: specJson(service.previousSpec) }),
    ...(service.jobStatus === undefined ? {} : { JobStatus: jobStatusJson(service.jobStatus) }),
    Endpoint: endpointJson(service.spec.endpoint, service.endpoint),
    ...(updateStatus === undefined || updateStatus.state === UpdateStatus_State.UNKNOWN
      ? {}
      : {
          UpdateStatus: compact({
            State: updateStateName(updateStatus.state),
            StartedAt: isoTime(updateStatus.startedAtMs),
            CompletedAt: isoTime(updateStatus.completedAtMs),
            Message: updateStatus.message,
          }),
        }),
  };
}

/** The effective settings of an inspected service. InForce is a tsswarm extension. */
export function effectiveSettingsJson({ spec }: NormalizedService, cluster: ClusterSpec | undefined): Json {
  const { drainOrder, rollbackOrder, updateOrder, volumePolicy } = effectivePolicy(spec, cluster);
  return {
    InForce: compact({
      UpdateOrder: updateOrder,
      RollbackOrder: rollbackOrder,
      DrainOrder: drainOrder,
      OnVolumeUnavailable: volumePolicy,
    }),
  };
}

export function taskJson(task: NormalizedTask, specJson: typeof taskSpecJson = taskSpecJson): Json {
  const { container } = task.status;
  return {
    ID: task.id,
    ...metaFields(task.meta),
    Spec: specJson(task.spec),
    ServiceID: task.serviceId,
    Slot: task.slot,
    NodeID: task.nodeId,
    Status: compact({
      Timestamp: isoTime(task.status.atMs),
      State: taskStateName(task.status.state),
      Message: task.status.message,
      Err: task.status.error,
      ContainerStatus:
        container === undefined
          ? undefined
          : {
              ContainerID: container.containerId,
              PID: container.pid,
              ExitCode: container.exitCode ?? 0,
              ...(compact({
                OOMKilled: container.oomKilled,
                Health: healthName(container.health),
                Addresses: container.addresses,
              }) as Record<string, Json>),
            },
      PortStatus: compact({ Ports: task.status.ports.map(portJson) }),
    }),
    DesiredState: taskStateName(task.desiredState),
    ...(task.volumes?.warning ? { VolumeWarning: task.volumes.warning } : {}),
    ...(task.networks.length === 0 ? {} : { NetworksAttachments: attachmentsJson(task.networks) }),
    ...(task.jobIteration === 0 ? {} : { JobIteration: { Index: task.jobIteration } }),
    ...(task.generic.length === 0 ? {} : { GenericResources: genericJson(task.generic) }),
  };
}

/** `entry` is the node's end of the tunnel, while that is in use. */
export function nodeJson(node: NormalizedNode, entry?: TunnelEntry): Json {
  const { description, status, managerStatus } = node;
  return {
    ID: node.id,
    ...metaFields(node.meta),
    Spec: {
      ...(node.spec.name === "" ? {} : { Name: node.spec.name }),
      Labels: node.spec.labels,
      Role: roleName(node.spec.role),
      Availability: availabilityName(node.spec.availability),
      ...(node.spec.relay === true && { Relay: true }),
    },
    Description: {
      Hostname: description.hostname,
      Platform: { Architecture: description.platform?.architecture ?? "", OS: description.platform?.os ?? "" },
      Resources: {
        NanoCPUs: description.resources?.nanoCpus ?? 0,
        MemoryBytes: description.resources?.memoryBytes ?? 0,
        ...(description.resources === undefined || description.resources.generic.length === 0
          ? {}
          : { GenericResources: genericJson(description.resources.generic) }),
      },
      Engine: compact({ EngineVersion: description.engineVersion, Labels: description.engineLabels }),
    },
    ...(description.tunnel !== undefined && {
      Tunnel: {
        WireGuard: implementationName(description.tunnel),
        PublicKey: description.tunnel.publicKey,
        ...(entry && { BehindNAT: entry.behindNat, Relay: entry.relay }),
      },
    }),
    Status: compact({ State: nodeStateName(status.state), Message: status.message, Addr: status.addr }),
    ...(managerStatus === undefined
      ? {}
      : {
          ManagerStatus: compact({
            Leader: managerStatus.leader,
            Reachability: REACHABILITY[managerStatus.reachability],
            Addr: managerStatus.addr,
          }),
        }),
  };
}
