// Reads cluster and node settings from Docker's JSON. Settings that Docker has no field for are unchanged. Pure.

import {
  type AddressPool,
  type ClusterSpec,
  type LogConfig,
  NodeRole,
  type NodeSpec,
  NodeSpec_Availability,
} from "../../../../proto/gen/specs.ts";
import {
  type PoolRequest,
  SPECIFIED_POOL_SIZE,
  changedPools,
  initialPools,
} from "../../../../proto/model/network/pools.ts";
import { unlessDefault } from "../../../../proto/model/task/log-driver.ts";
import type { Fields } from "../fields.ts";
import { UINT32 } from "./read-values.ts";
import { readSwarmSettings } from "./swarm-settings.ts";

const { ACTIVE, DRAIN, PAUSE } = NodeSpec_Availability;
const AVAILABILITIES = { active: ACTIVE, pause: PAUSE, drain: DRAIN };

export function readClusterSpec(spec: Fields, before: ClusterSpec): ClusterSpec {
  const orchestration = spec.object("Orchestration");
  const limit = "TaskHistoryRetentionLimit";
  return {
    ...before,
    ...readSwarmSettings(spec, before),
    name: spec.string("Name") || before.name,
    // Docker cannot change the pools. They are accepted here under the keys of an init request.
    addressPools: changedPools(before, readPoolRequest(spec)),
    taskHistoryLimit: orchestration.has(limit) ? orchestration.integer(limit, UINT32) : before.taskHistoryLimit,
    heartbeatPeriodMs: spec.object("Dispatcher").durationMs("HeartbeatPeriod") || before.heartbeatPeriodMs,
    nodeCertExpiryMs: spec.object("CAConfig").durationMs("NodeCertExpiry") || before.nodeCertExpiryMs,
    defaultLog: spec.has("TaskDefaults") ? readDefaultLog(spec.object("TaskDefaults"), before) : before.defaultLog,
  };
}

/** An empty config removes the stored one. */
function readDefaultLog(defaults: Fields, before: ClusterSpec): LogConfig | undefined {
  const log = defaults.object("LogDriver");
  const config = { driver: log.string("Name"), options: log.stringMap("Options") };
  return before.defaultLog === undefined ? unlessDefault(config) : config;
}

/** Reads the address pools of an init request. An empty result means the default pools. */
export function readPools(init: Fields): readonly AddressPool[] {
  const request = readPoolRequest(init);
  // The Docker CLI sends its default size even if the user specified nothing.
  return initialPools(request.size === SPECIFIED_POOL_SIZE ? { ...request, size: undefined } : request);
}

function readPoolRequest(body: Fields): PoolRequest {
  return { bases: body.strings("DefaultAddrPool"), size: body.integer("SubnetSize", { min: 0, max: 29 }) || undefined };
}

/** For an init or join request. */
export function readAvailability(request: Fields): NodeSpec_Availability {
  return request.choice("Availability", { "": ACTIVE, ...AVAILABILITIES }, { ignoreCase: true });
}

export function readNodeSpec(spec: Fields, before: NodeSpec): NodeSpec {
  const availability = spec.choice("Availability", AVAILABILITIES, { ignoreCase: true });
  return {
    name: spec.string("Name"),
    labels: spec.stringMap("Labels"),
    role: spec.choice("Role", { worker: NodeRole.WORKER, manager: NodeRole.MANAGER }, { ignoreCase: true }),
    availability,
    drainForce: before.drainForce && availability === DRAIN,
  };
}
