// What each request would store, for calls that gained fields after their first release. An older peer drops such fields
// without an error, whereas it rejects a call that it does not know. Every command loads this file, so it imports no code.

import type { ControlService, UpdateClusterRequest, UpdateServiceRequest } from "../gen/control.ts";
import type { LocalService } from "../gen/local.ts";
import type { SetRedisRequest } from "../gen/redis.ts";
import type { DeployStackRequest, StackRequest } from "../gen/stacks.ts";

export type CallName = keyof ControlService | keyof LocalService;

/** The kind of an object, and the parts of it that a request sets. */
type Stored = readonly [kind: string, parts: { readonly spec?: object | undefined } & Record<string, unknown>];

const EXPIRY: Stored = ["expiration", {}];

const one =
  (kind: string) =>
  (request: Stored[1]): Stored[] => [[kind, request]];

function service({ spec, trafficCanary }: Pick<UpdateServiceRequest, "spec" | "trafficCanary">): Stored[] {
  return [["service", { spec, updateStatus: { trafficCanary } }]];
}

function cluster({ rotateRoot, rotateTunnelKeys, rotateUnlockKey, spec }: UpdateClusterRequest): Stored[] {
  const keys = { tunnelKeyGeneration: rotateTunnelKeys || undefined, autolock: rotateUnlockKey || undefined };
  return [["cluster", { spec, rootCa: { rotation: rotateRoot }, ...keys }]];
}

export const REQUEST_OBJECTS: Readonly<Partial<Record<CallName, (request: never) => readonly Stored[]>>> = {
  createService: service,
  updateService: service,
  planService: service,
  removeStack: ({ expire }: StackRequest) => (expire === true ? [EXPIRY] : []),
  deployStack: ({ options, part }: DeployStackRequest) => [
    ...((options?.expiresMs ?? 0) > 0 ? [EXPIRY] : []),
    ...(part?.services ?? []).flatMap(service),
    ...(part?.networks ?? []).map((spec): Stored => ["network", { spec }]),
  ],
  createNetwork: one("network"),
  createUser: one("user"),
  updateUser: one("user"),
  updateNode: one("node"),
  swarmInit: one("cluster"),
  updateCluster: cluster,
  setBackupSchedule: (request) => [["backupDestination", { schedules: [request] }]],
  restoreVolume: one("volumeRestore"),
  addBackupDestination: one("backupDestination"),
  updateBackupDestination: one("backupDestination"),
  fetchClusterState: one("backupDestination"),
  setRedis: ({ workerUrl }: SetRedisRequest) => [["redisSetting", { workerUrl: workerUrl || undefined }]],
};
