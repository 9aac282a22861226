// The event attributes of each kind of stored object. Events leave the cluster, so the only spec values in them are the
// name, the image and the replica count. Omitting a kind here is a compile error.

import { shortList } from "../../../proto/base/text.ts";
import { ContainerStatus_Health, NodeStatus_State, UpdateStatus_State } from "../../../proto/gen/objects.ts";
import { VolumeRestore_Phase } from "../../../proto/gen/backups.ts";
import { RootRotation_Phase } from "../../../proto/gen/ca-rotation.ts";
import { ManagerReplacement_State } from "../../../proto/gen/managers.ts";
import { backupErrorOf } from "../../../proto/model/volume/backup-health.ts";
import { VolumeJobStatus_State } from "../../../proto/gen/volume-jobs.ts";
import { VolumeMove_Phase } from "../../../proto/gen/volume-moves.ts";
import { RouteConfig_Tls } from "../../../proto/gen/route-specs.ts";
import { NodeRole, NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import {
  DeploymentStep_Action,
  DeploymentStep_Kind,
  DeploymentStep_State,
  Deployment_State,
} from "../../../proto/gen/stacks.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedFile } from "../../../proto/model/objects.ts";
import { imageWithDigest } from "../../../proto/model/image/service-image.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { taskStateName } from "../../../proto/model/task/state.ts";
import { errorOfTask } from "../../../proto/model/task/status.ts";
import { ROLE_NAMES } from "../../../proto/model/users/user.ts";
import { restoreTestStatusOf } from "../../../proto/model/volume/restore-test.ts";
import { type Note, noteOf } from "../../../proto/model/note.ts";
import type { Kind, Objects } from "../../persistence/store/kinds.ts";
import { expiryStatusOf, printLifetime } from "../../../proto/model/service/expiry.ts";
import { protectionState } from "../../../proto/model/volume/protection.ts";

/** Undefined and empty values are omitted. */
export type Attributes = Readonly<Record<string, string | number | Note | undefined>>;

export interface Outline {
  readonly type: string;
  /** Included in every event of the object. */
  readonly about: Attributes;
  /** Included when they change, as in "state.old" and "state.new". */
  readonly facts?: Readonly<Record<string, string | number | undefined>>;
  /** Included when the object is created and when its state changes. */
  readonly details?: Attributes;
}

/** Also finds objects that the same commit removed. */
export type Find = <K extends Kind>(kind: K, id: string) => Objects[K] | undefined;

export const OUTLINES: { readonly [K in Kind]: (object: Objects[K], find: Find) => Outline } = {
  cluster: ({ managers, rootCa: { caDigest, rotation }, spec }) => ({
    type: "cluster",
    about: { name: spec.name },
    facts: {
      replacement: managers?.replacement && enumValueName(ManagerReplacement_State, managers.replacement.state),
      root: caDigest,
      rotation: rotation === undefined ? "none" : enumValueName(RootRotation_Phase, rotation.phase),
    },
  }),
  node: ({ description, role, spec, status }) => ({
    type: "node",
    about: { name: description.hostname },
    facts: {
      availability: enumValueName(NodeSpec_Availability, spec.availability),
      role: enumValueName(NodeRole, role),
      desiredrole: enumValueName(NodeRole, spec.role),
      state: enumValueName(NodeStatus_State, status.state),
      disk: description.diskNearlyFull ? "nearly_full" : "ok",
    },
    details: { reason: status.message },
  }),
  joinToken: ({ revokedBy, role, uses }) => ({
    type: "token",
    about: { name: enumValueName(NodeRole, role) },
    facts: { uses, revoked: String(revokedBy !== "") },
  }),
  network: ({ spec }) => ({ type: "network", about: { name: spec.name, stack: spec.labels[STACK_LABEL] } }),
  secret: (file) => fileOutline("secret", file),
  config: (file) => fileOutline("config", file),
  fileVersion: ({ fileId, number }, find) => {
    const [secret, config] = [find("secret", fileId)?.spec.name, find("config", fileId)?.spec.name];
    return { type: "version", about: { name: secret ?? config, secret, config, number } };
  },
  attachment: ({ addresses, error, names, networkId, nodeId }, find) => ({
    type: "attachment",
    about: {
      name: names[0],
      network: find("network", networkId)?.spec.name,
      "network.id": networkId,
      ...onNode(nodeId, find),
      reason: error,
    },
    facts: { addresses: addresses.join(" ") },
  }),
  volume: ({ homeOf, hostname, missing, name, nodeId, protection, stale }) => ({
    // Docker reserves the type "volume" for the local node's volumes.
    type: "volume_copy",
    about: { name, node: hostname, "node.id": nodeId },
    facts: {
      home: homeOf.join(" "),
      state: missing ? "missing" : stale ? "stale" : "ok",
      failover: protection && protectionState(protection),
    },
    details: { home: homeOf.join(" ") },
  }),
  volumeMove: ({ error, phase, sourceHostname, targetHostname, volumes }) => ({
    type: "volume_move",
    about: { name: volumes.join(" "), from: sourceHostname, to: targetHostname, reason: error },
    facts: { state: enumValueName(VolumeMove_Phase, phase) },
  }),
  volumeJob: ({ nodeId, status, volume, work }, find) => ({
    type: "volume_job",
    about: { name: volume, work: work?.$case, ...onNode(nodeId, find), reason: status.error },
    facts: { state: enumValueName(VolumeJobStatus_State, status.state) },
  }),
  volumeRestore: ({ destinationName, error, hostname, phase, snapshotId, volume }) => ({
    type: "volume_restore",
    about: { name: volume, destination: destinationName, backup: snapshotId, to: hostname, reason: error },
    facts: { state: enumValueName(VolumeRestore_Phase, phase) },
  }),
  restoreTest: ({ destinationName, failed, passed, running, volume }) => ({
    type: "restore_test",
    about: { name: volume, destination: destinationName, reason: failed?.error },
    facts: { state: restoreTestStatusOf({ failed, passed, running }) },
  }),
  backupDestination: ({ name }) => ({ type: "backup_destination", about: { name } }),
  backupState: (state) => ({
    type: "backup",
    about: { name: state.volume, destination: state.destinationName, reason: backupErrorOf(state) },
    facts: { state: backupErrorOf(state) === "" ? "ok" : "failed", backup: state.snapshotId },
  }),
  service: ({ maintenance, spec: { labels, mode, name, task }, updateStatus }) => ({
    type: "service",
    about: { name, stack: labels[STACK_LABEL] },
    facts: {
      image: imageWithDigest(task.container),
      replicas: mode.$case === "replicated" ? mode.value.replicas : undefined,
      maintenance: maintenance === undefined ? "off" : shortList(maintenance.sites, 10),
      updatestate: updateStatus?.state ? enumValueName(UpdateStatus_State, updateStatus.state) : undefined,
    },
  }),
  task: (task, find) => {
    const { container, state } = task.status;
    return {
      type: "task",
      about: {
        name: taskName(task),
        service: task.serviceName,
        "service.id": task.serviceId,
        stack: task.serviceLabels[STACK_LABEL],
        ...onNode(task.nodeId, find),
        reason: errorOfTask(task.status),
      },
      facts: {
        state: taskStateName(state),
        desiredstate: taskStateName(task.desiredState),
        health: container?.health ? enumValueName(ContainerStatus_Health, container.health) : undefined,
      },
      details: {
        image: task.spec.container.image,
        cause: task.cause,
        restarts: task.restarts || undefined,
        exitCode: container?.exitCode,
        signal: container?.signal === 0 ? undefined : container?.signal,
        oomKilled: container?.oomKilled === true ? "true" : undefined,
      },
    };
  },
  revision: ({ action, number, serviceId, spec: { name, labels } }) => ({
    type: "revision",
    about: { name, service: name, "service.id": serviceId, stack: labels[STACK_LABEL], number },
    details: { cause: action },
  }),
  deployment: ({ isRemoval, number, reason, stack, state, why }) => ({
    type: "stack",
    about: { name: stack, number, operation: isRemoval ? "remove" : "deploy" },
    facts: { state: enumValueName(Deployment_State, state) },
    details: { reason: noteOf(reason, why) },
  }),
  stackEnvironment: () => ({ type: "stack", about: {} }),
  stackProject: () => ({ type: "stack", about: {} }),
  stackProtection: ({ stack }) => ({ type: "protection", about: { name: stack, stack } }),
  stackVersion: () => ({ type: "stack", about: {} }),
  trashedObject: () => ({ type: "trash", about: {} }),
  trashItem: ({ content, isPurging, name, stack }) => ({
    type: "trash",
    about: { name, stack, kind: content?.$case === "deployed" ? "stack" : content?.$case },
    facts: { state: isPurging ? "purging" : "restorable" },
  }),
  expiration: (expiry) => ({
    type: "expiry",
    about: { name: expiry.stack, stack: expiry.stack, lifetime: printLifetime(expiry.lifetimeMs) },
    facts: { state: expiryStatusOf(expiry), renewals: expiry.renewals },
  }),
  deploymentStep: ({ action, deploymentId, kind, message, name, state, why }, find) => ({
    type: "step",
    about: {
      name,
      stack: find("deployment", deploymentId)?.stack,
      kind: enumValueName(DeploymentStep_Kind, kind),
      operation: enumValueName(DeploymentStep_Action, action),
      reason: noteOf(message, why),
    },
    facts: { state: enumValueName(DeploymentStep_State, state) },
  }),
  userCa: () => ({ type: "user_ca", about: {} }),
  user: ({ credentials: [newest], spec, suspended }) => ({
    type: "user",
    about: { name: spec.name },
    facts: {
      role: ROLE_NAMES[spec.role],
      suspended: String(suspended),
      credential: newest?.keyHash.slice(0, 12),
    },
    details: { role: ROLE_NAMES[spec.role] },
  }),
  ssoProvider: ({ spec }) => ({ type: "sso", about: { name: spec.issuer } }),
  signIn: () => ({ type: "sign_in", about: {} }),
  issuer: () => ({ type: "issuer", about: {} }),
  certificate: ({ expiresAtMs, failure, host, order, source, unusedSinceMs }) => ({
    type: "certificate",
    about: { name: host, source: enumValueName(RouteConfig_Tls, source), reason: failure?.message },
    facts: {
      state: unusedSinceMs > 0 ? "unused" : order ? "ordered" : failure ? "failed" : expiresAtMs ? "issued" : "pending",
      expires: expiresAtMs ? new Date(expiresAtMs).toISOString() : undefined,
    },
  }),
  redisSetting: ({ address }) => ({ type: "redis", about: { name: address } }),
  webhook: ({ delivered, dropped, error, origin }) => ({
    type: "webhook",
    about: { name: origin, reason: error },
    facts: { delivered, dropped },
  }),
  alert: ({ announced, event, objectId, objectName, objectType, reason, resolved }) => ({
    type: "alert",
    about: { name: event, [objectType]: objectName, [`${objectType}.id`]: objectId, reason },
    facts: { state: resolved ? "resolved" : announced ? "firing" : "pending" },
  }),
  imageCheck: () => ({ type: "image_check", about: {} }),
  clusterCheck: ({ accepted, daily, heartbeatError, heartbeatOrigin, risks }) => ({
    type: "cluster_check",
    about: { reason: heartbeatError },
    facts: { daily: String(daily), heartbeat: heartbeatOrigin, risks: risks.length, accepted: accepted.length },
  }),
  webhookMessage: ({ webhookId }, find) => ({ type: "delivery", about: { name: find("webhook", webhookId)?.origin } }),
  registryCredential: ({ spec }) => ({ type: "login", about: { name: spec.registry } }),
};

function fileOutline(type: string, { current, spec }: NormalizedFile): Outline {
  return { type, about: { name: spec.name, stack: spec.labels[STACK_LABEL] }, facts: { version: current } };
}

export function onNode(nodeId: string, find: Find): Attributes {
  const node = find("node", nodeId);
  return { node: node && nodeName(node), "node.id": nodeId };
}

export function enumValueName(names: Readonly<Record<string, number>>, value: number): string | undefined {
  return Object.keys(names)
    .find((name) => names[name] === value)
    ?.toLowerCase();
}
