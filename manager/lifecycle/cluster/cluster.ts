// Reads and updates the cluster object: its settings and join tokens. Secrets are redacted by redact.ts.

import { equalValues } from "../../../proto/base/equal.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { RootRotationRequest } from "../../../proto/gen/ca-rotation.ts";
import type { UpdateClusterRequest } from "../../../proto/gen/control.ts";
import type { Cluster, RootCa } from "../../../proto/gen/objects.ts";
import { type ClusterSpec, NodeRole } from "../../../proto/gen/specs.ts";
import type { NormalizedCluster } from "../../../proto/model/objects.ts";
import { storedEncryption } from "../../../proto/model/network/encryption.ts";
import { storedAcme } from "../../../proto/model/routes/acme.ts";
import { revoked } from "../../../proto/model/stored-join-token.ts";
import { unlessDefault } from "../../../proto/model/task/log-driver.ts";
import { mergeVolumePolicy } from "../../../proto/model/volume/policy.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { storedRouter } from "../../../proto/model/service/kept-settings.ts";
import { storedSettings } from "../../../proto/model/swarm-settings.ts";
import { nextAutolock } from "./unlock-key.ts";
import { checkLogDriver } from "../../../proto/model/task/log-warnings.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { storeEabKey } from "./eab-key.ts";
import { checkEncryptionSettings, nextKeyGeneration } from "../networks/encryption.ts";
import type { TunnelDeps } from "../networks/tunnel.ts";
import { redactFor } from "../../mechanisms/calls/redact.ts";
import { checkRouterSettings } from "../routes/settings.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";
import { checkNewPools } from "../../mechanisms/validation/pools.ts";
import { checkVersion } from "../../mechanisms/calls/versions.ts";
import { validateClusterSpec } from "../../mechanisms/validation/node.ts";
import { theCluster } from "../../persistence/store/lookups.ts";
import { type Operations, checkStart } from "../../operations/blockers.ts";
import { printLifetime } from "../../../proto/model/service/expiry.ts";
import { trashPeriodOf } from "../../../proto/model/trash.ts";
import { checkLossesConfirmed } from "../services/confirm-losses.ts";

export interface ClusterDeps extends TunnelDeps {
  readonly store: Store;
  readonly random: Random;
  readonly operations: Operations;
  /** Returns the root CA with new join tokens for these roles. */
  readonly rotateTokens: (rootCa: RootCa, roles: readonly ("worker" | "manager")[]) => RootCa;
  /** See manager/mechanisms/ca/rotation.ts. Absent if this manager cannot rotate the root. */
  readonly prepareRotation?: (
    current: RootCa,
    request: RootRotationRequest,
  ) => Promise<(tx: WriteTx, cluster: NormalizedCluster) => void>;
}

export function getCluster({ store }: ClusterDeps, context: CallContext): Cluster {
  return redactFor(context, "cluster", theCluster(store.view()));
}

/** Throws OutOfSequence for a stale version. A rotation invalidates all of the role's tokens for future joins. */
export async function updateCluster(
  deps: ClusterDeps,
  request: UpdateClusterRequest,
  context: CallContext,
): Promise<Cluster> {
  const { prepareRotation, rotateTokens, store } = deps;
  if (request.spec !== undefined) validateClusterSpec(request.spec);
  const startRotation =
    request.rotateRoot && (await prepareRotation?.(theCluster(store.view()).rootCa, request.rotateRoot));
  await store.update((tx) => {
    const cluster = theCluster(tx);
    checkVersion({ found: cluster.meta.version, requested: request.version });
    const { spec, rotateWorkerToken, rotateManagerToken } = request;
    checkLogDriver({ before: cluster.spec.defaultLog, after: spec?.defaultLog });
    checkTrashPeriod(cluster.spec, request);
    const isOn = (spec?.autolock ?? cluster.spec.autolock) === true;
    tx.clusters.update({
      ...cluster,
      autolock: nextAutolock(cluster, { isOn, rotate: request.rotateUnlockKey === true }, deps.random),
      spec: spec === undefined ? cluster.spec : mergeSpec(cluster.spec, spec),
      restoredProtection: withChosenEncryption(cluster, request),
      ...(request.rotateTunnelKeys === true && { tunnelKeyGeneration: nextKeyGeneration(tx) }),
      rootCa: rotateTokens(cluster.rootCa, [
        ...(rotateWorkerToken ? (["worker"] as const) : []),
        ...(rotateManagerToken ? (["manager"] as const) : []),
      ]),
    });
    storeEabKey(tx, { before: cluster.spec.acme, after: theCluster(tx).spec.acme }, request.acmeEabKey);
    checkRouterSettings(tx, cluster.spec);
    checkEncryptionSettings(tx, cluster.spec, deps);
    for (const token of tx.joinTokens.all())
      if (token.revokedBy === "" && (token.role === NodeRole.MANAGER ? rotateManagerToken : rotateWorkerToken))
        tx.joinTokens.update(revoked(token, "a rotation"));
    if (startRotation === undefined) return;
    startRotation(tx, theCluster(tx));
    // A request can also join a rotation, or only set the counter.
    if (cluster.rootCa.rotation === undefined && theCluster(tx).rootCa.rotation !== undefined)
      checkStart(deps.operations, tx, { kind: "ca-rotation" });
  });
  return redactFor(context, "cluster", theCluster(store.view()));
}

/** A shorter period also applies to what is in the trash already. */
function checkTrashPeriod(before: ClusterSpec, { confirmedLosses, spec }: UpdateClusterRequest): void {
  const [oldMs, newMs] = [trashPeriodOf(before), spec?.trashPeriodMs ?? Infinity];
  if (newMs >= oldMs) return;
  const period = printLifetime(newMs);
  const loss = `the trash keeps data for ${period} instead of ${printLifetime(oldMs)}, and purges what is older now`;
  checkLossesConfirmed([loss], { command: `swarm update --trash-period ${period}`, confirmed: confirmedLosses });
}

/**
 * After a restore, the leader learns from the nodes' reports whether the data path was encrypted, unless a user has
 * chosen the setting by then. This records such a choice. Clients send back the values that they have read, so an
 * unchanged value counts only with `setsEncryption`.
 */
function withChosenEncryption(
  { restoredProtection, spec: before }: NormalizedCluster,
  { setsEncryption, spec }: UpdateClusterRequest,
): NormalizedCluster["restoredProtection"] {
  const isOn = spec?.encryptDataPath;
  if (isOn === undefined || (isOn === before.encryptDataPath && setsEncryption !== true)) return restoredProtection;
  return restoredProtection && { ...restoredProtection, isEncryptionKnown: true, hasOptedOut: !isOn };
}

/** Returns the spec to store. New pools apply to future networks only, because each network stores its subnets. */
function mergeSpec(before: ClusterSpec, after: ClusterSpec): ClusterSpec {
  if (before.dataPathPort !== after.dataPathPort)
    throw fieldError(
      "data_path_port",
      "the data path port cannot be changed after the cluster is created, because every node sends to it",
    );
  const addressPools = after.addressPools.length > 0 ? after.addressPools : before.addressPools;
  if (!equalValues(before.addressPools, addressPools)) checkNewPools(addressPools);
  return {
    ...mergeVolumePolicy(after, before),
    ...storedEncryption(after, before),
    ...storedSettings(after, before),
    name: after.name || before.name,
    networkIsolation: after.networkIsolation ?? before.networkIsolation,
    defaultLog: unlessDefault(after.defaultLog ?? before.defaultLog),
    router: storedRouter(after.router, before),
    acme: storedAcme({ before: before.acme, after: after.acme }),
    addressPools,
  };
}
