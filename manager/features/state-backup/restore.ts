// Builds a new Raft group's initial state from a backup, with this node as the only manager and a new certificate for
// it. Services, tasks, workers, the permanent join tokens and the CA are unchanged, and users are suspended.

import type { Clock } from "../../../proto/base/clock.ts";
import { causedBy, invalid } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import { ManagerStatus_Reachability, Node } from "../../../proto/gen/objects.ts";
import { NodeRole, NodeSpec } from "../../../proto/gen/specs.ts";
import { firstCertificate, nodeTrust, signingRoot } from "../../../proto/model/ca-rotation.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { newId } from "../../../proto/model/ids.ts";
import { normalizeNode } from "../../../proto/model/objects.ts";
import { DeploymentState, hasEnded } from "../../../proto/model/service/stack.ts";
import { revoked } from "../../../proto/model/stored-join-token.ts";
import { compose } from "../../../proto/model/note.ts";
import { withFailure } from "../../lifecycle/stacks/deployments.ts";
import { IDLE } from "../../mechanisms/volumes/backups/runs.ts";
import { cancelTest } from "../../mechanisms/volumes/restore-tests/runs.ts";
import { type Attachment, type Backup, decodeBackup } from "./format.ts";
import { decryptBackup } from "./encryption.ts";
import type { BootstrapResult } from "../../lifecycle/membership/bootstrap.ts";
import { Authority } from "../../mechanisms/ca/authority.ts";
import { draftStore } from "../../lifecycle/membership/initial-state.ts";
import { endVolumeRestore, isRestoringVolume } from "../../mechanisms/volumes/backups/restores.ts";
import { removeJobsOf } from "../../mechanisms/volumes/jobs.ts";
import { beginHold, dropEarlierHold, inheritHomes } from "./restore-hold.ts";
import { restoreProtection } from "./restore-protection.ts";
import { restartTrashPeriods } from "./restore-trash.ts";
import { dropVolumeWork } from "./restore-volumes.ts";
import type { Store } from "../../persistence/store/store.ts";
import { suspendRestoredUsers } from "./suspend-users.ts";
import { beginRecovery, haltRecovery } from "./recovery/begin.ts";
import { dropRestoredMaintenance } from "../maintenance/abandon.ts";
import { awaitPerNodeCopies } from "./lost-copies.ts";
import { pauseExpiries } from "./pause-expiries.ts";
import { migrateState } from "../../lifecycle/migrations/run.ts";
import type { RestoreGroupRequest } from "./request.ts";
import { backupsItems } from "../../mechanisms/trash/backups.ts";

/** Throws InvalidArgument for an invalid or incomplete backup, or an invalid signing request. */
export async function restoreGroup(
  deps: { readonly clock: Clock; readonly random: Random; readonly advertiseAddr: string },
  request: RestoreGroupRequest,
  onAttachment?: (attachment: Attachment) => Promise<void>,
): Promise<{ readonly draft: Store; readonly made: BootstrapResult }> {
  const { advertiseAddr, clock, random } = deps;
  const backup = await decodeBackup(decryptBackup(request.backup, request.passphrase ?? ""), onAttachment);
  const draft = await savedStore(clock, backup);
  const [cluster] = draft.view().clusters.all();
  if (cluster?.id !== backup.clusterId)
    throw invalid("the backup cannot be used: it does not contain the cluster named in its header");
  const { rootCa } = cluster;
  const authority = await Authority.openStored({ clock, random }, signingRoot(rootCa));
  const issued = await authority.issue(request.csrPem, {
    nodeId: request.nodeId,
    role: "manager",
    clusterId: cluster.id,
    expiryMs: cluster.spec.nodeCertExpiryMs ?? DEFAULTS.nodeCertExpiryMs,
  });
  await draft.update((tx) => {
    for (const node of tx.nodes.all()) {
      if (node.id === request.nodeId || (node.spec.role === NodeRole.WORKER && node.role === NodeRole.WORKER)) continue;
      const spec = { ...node.spec, role: NodeRole.WORKER };
      tx.nodes.update({ ...node, spec, role: NodeRole.WORKER, managerStatus: undefined });
    }
    const known = tx.nodes.get(request.nodeId);
    const self = {
      ...(known ?? normalizeNode({ ...Node.create(), id: request.nodeId })),
      spec: {
        ...(known?.spec ?? { ...NodeSpec.create(), availability: request.availability }),
        role: NodeRole.MANAGER,
      },
      role: NodeRole.MANAGER,
      managerStatus: { addr: advertiseAddr, leader: false, reachability: ManagerStatus_Reachability.UNKNOWN },
      certExpiresAtMs: issued.notAfterMs,
      unlockKeyGeneration: cluster.autolock?.generation,
      certificate: firstCertificate(rootCa, issued.keyHash),
    };
    if (known === undefined) tx.nodes.create(self);
    else tx.nodes.update(self);
  });
  await draft.update((tx) => {
    // The backup's temporary join tokens may have been used or revoked since, so they are all revoked.
    for (const token of tx.joinTokens.all()) tx.joinTokens.update(revoked(token, "a restore from a backup"));
  });
  await forgetNodeKeys(draft, request.nodeId);
  await endDeployments(draft);
  await pauseExpiries(draft);
  await restartTrashPeriods(draft);
  await dropRestoredMaintenance(draft);
  await suspendRestoredUsers(draft);
  await beginNewSeries(draft, random);
  await endBackupWork(draft);
  await dropEarlierHold(draft);
  await dropVolumeWork(draft);
  if (request.recovery === undefined) await haltRecovery(draft);
  else await beginRecovery(draft, request.recovery, { nodeId: request.nodeId, random });
  await inheritHomes(draft, { nodeId: request.nodeId, advertiseAddr, hostname: request.hostname ?? "" });
  if (request.recovery === undefined) await awaitPerNodeCopies(draft);
  await restoreProtection(draft, { ...request, advertiseAddr }, backup.createdAtMs);
  if (request.apply !== true) await beginHold(draft, { nodeId: request.nodeId, advertiseAddr, random });
  return {
    draft,
    made: {
      nodeId: request.nodeId,
      clusterId: cluster.id,
      certificatePem: issued.certPem,
      caCertificatePem: nodeTrust(rootCa).rootsPem,
      certExpiresAtMs: issued.notAfterMs,
      joinTokenWorker: rootCa.joinTokenWorker,
      unlockKey: cluster.autolock?.key ?? "",
    },
  };
}

/**
 * Nodes may have replaced their keys since the backup, and the cluster its root. So their recorded keys are dropped,
 * and each may rejoin under its ID with a join token.
 */
async function forgetNodeKeys(draft: Store, ownId: string): Promise<void> {
  for (const node of draft.view().nodes.all())
    if (node.id !== ownId)
      await draft.update((tx) => tx.nodes.update({ ...node, certificate: undefined, mayRejoin: true }));
}

/**
 * Fails the backup's unfinished deployments, whose outcome is unknown. Resuming would rerun migrations, and rolling
 * back would replace working tasks.
 */
async function endDeployments(draft: Store): Promise<void> {
  const reason = "the cluster was restored from a backup taken during this operation: run the command again";
  for (const deployment of draft.view().deployments.all())
    if (!hasEnded(deployment) && deployment.state !== DeploymentState.STORING)
      await draft.update((tx) => tx.deployments.update(withFailure(deployment, compose(reason))));
}

/**
 * Puts the existing backups out of retention's reach. They may be the only copy of the volumes, and the cluster that
 * made them may still be running. For the same reasons, those in the trash leave it.
 */
async function beginNewSeries(draft: Store, random: Random): Promise<void> {
  for (const { id } of backupsItems(draft.view())) await draft.update((tx) => tx.trashItems.remove(id));
  for (const destination of draft.view().backupDestinations.all()) {
    const repository = destination.repository && { ...destination.repository, series: newId(random) };
    await draft.update((tx) => tx.backupDestinations.update({ ...destination, repository }));
  }
}

/** A volume restore that was in progress must not overwrite data that is now newer than its backup. */
export async function endBackupWork(draft: Store): Promise<void> {
  const error = "the cluster's state was restored while it was in progress";
  for (const test of draft.view().restoreTests.all()) await draft.update((tx) => cancelTest(tx, test, { error }));
  for (const restore of draft.view().volumeRestores.all().filter(isRestoringVolume))
    await draft.update((tx) => endVolumeRestore(tx, restore, { error, now: tx.atMs }));
  // A group that was half restored may have been completed since, so it must hold back no task.
  for (const restore of draft.view().volumeRestores.all())
    if (restore.groupId !== "") await draft.update((tx) => tx.volumeRestores.update({ ...restore, groupId: "" }));
  for (const state of draft.view().backupStates.all())
    await draft.update((tx) => {
      removeJobsOf(tx, state.id);
      tx.backupStates.update({ ...state, ...IDLE, needsCleanup: false });
    });
}

/** Returns the backup's state in this release's form. No older manager shares it, so every migration may run. */
export async function savedStore(clock: Clock, backup: Backup): Promise<Store> {
  const store = readState(clock, backup);
  await migrateState(store);
  return store;
}

function readState(clock: Clock, { index, state }: Backup): Store {
  try {
    return draftStore(clock, { bytes: state, index });
  } catch (error) {
    throw causedBy(error, "InvalidArgument", "the backup cannot be used: its state cannot be read");
  }
}
