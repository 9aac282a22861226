// Turns a restored state into the first state of a recovery, before it becomes the new cluster's log. So no manager
// ever runs with the lost nodes, or without knowing that it is a rehearsal.

import type { Random } from "../../../../proto/base/random.ts";
import { RecoveredVolume_State as State } from "../../../../proto/gen/recovery.ts";
import { scheduleOf } from "../../../../proto/model/service/mode.ts";
import { awaitsActivation } from "../../../../proto/model/volume/epoch.ts";
import { isAwaited, recoveryOf } from "../../../../proto/model/recovery.ts";
import { rotateTokens } from "../../../mechanisms/ca/tokens.ts";
import { forgetHomes } from "./status.ts";
import { taskOrphaned } from "../../../mechanisms/dispatcher/node-writes.ts";
import { removeNodeRecordingKey } from "../../../persistence/store/former-managers.ts";
import type { Kind } from "../../../persistence/store/kinds.ts";
import type { Store } from "../../../persistence/store/store.ts";
import { setRecovery } from "../../../mechanisms/volumes/recovery/pass.ts";
import { becomes } from "../../../mechanisms/volumes/recovery/step.ts";
import type { RecoveryStart } from "../request.ts";

export async function beginRecovery(
  draft: Store,
  { destinationId, missingImages, recovery, repository }: RecoveryStart,
  { nodeId, random }: { readonly nodeId: string; readonly random: Random },
): Promise<void> {
  await draft.update((tx) => {
    for (const cluster of tx.clusters.all()) {
      // A new node inherits the labels of the lost node with its host name, and chooses that name itself. The join
      // tokens are replaced, so that nobody can do that with an old one.
      const rootCa = rotateTokens(cluster.rootCa, ["worker", "manager"], random);
      tx.clusters.update({ ...cluster, rootCa, recovery: { ...recovery, startedAtMs: tx.atMs } });
    }
  });
  for (const destination of draft.view().backupDestinations.all()) {
    const stored = destination.repository;
    if (stored === undefined) continue;
    const located = destination.id === destinationId ? { ...repository, series: stored.series } : stored;
    const readOnly = recovery.rehearsal || undefined;
    await draft.update((tx) => tx.backupDestinations.update({ ...destination, repository: { ...located, readOnly } }));
  }
  // The saved state names the previous backup as its latest, because it was saved before its own existed. It now names
  // the recovered backup, so that images that cannot be loaded yet are later looked for there.
  for (const state of draft.view().backupStates.byVolume(""))
    if (state.destinationId === destinationId)
      await draft.update((tx) => tx.backupStates.update({ ...state, snapshotId: recovery.backupId, missingImages }));
  await removeLostNodes(draft, nodeId);
  for (const volume of recovery.volumes)
    if (volume.state === State.SKIPPED) await draft.update((tx) => forgetHomes(tx, volume));
  if (recovery.rehearsal) await silence(draft);
}

/** For any other restore. A recovery in the backup may have finished since, so its volumes may have newer data. */
export function haltRecovery(draft: Store): Promise<void> {
  const reason = "the cluster's state was restored during its recovery";
  return draft.update((tx) => {
    const recovery = recoveryOf(tx);
    if (recovery === undefined) return;
    const volumes = recovery.volumes.map((each) =>
      isAwaited(each) ? becomes({ ...each, backup: undefined }, State.FAILED, reason) : each,
    );
    setRecovery(tx, { ...recovery, volumes });
  });
}

/**
 * Removes the backup's nodes and orphans their tasks. The records of their homes stay, because they tell where data is
 * missing.
 */
async function removeLostNodes(draft: Store, ownId: string): Promise<void> {
  await removeAll(draft, "attachments");
  await removeAll(draft, "volumeJobs");
  for (const node of draft.view().nodes.all())
    if (node.id !== ownId) await draft.update((tx) => removeNodeRecordingKey(tx, node));
  for (const { id } of draft.view().tasks.all())
    await draft.update((tx) => taskOrphaned(id, { nowMs: tx.atMs, message: "its node was lost" })(tx));
  for (const copy of draft.view().volumes.all().filter(awaitsActivation))
    await draft.update((tx) => tx.volumes.update({ ...copy, activation: undefined }));
}

/** Removes the real cluster's webhooks, heartbeat and Redis, and ends the runs of scheduled jobs. */
async function silence(draft: Store): Promise<void> {
  for (const table of ["webhookMessages", "alerts", "webhooks", "clusterChecks", "redisSettings"] as const)
    await removeAll(draft, table);
  for (const service of draft.view().services.all()) {
    const { jobStatus, spec } = service;
    if (jobStatus === undefined || scheduleOf(spec) === undefined) continue;
    await draft.update((tx) => tx.services.update({ ...service, jobStatus: { ...jobStatus, halted: true } }));
    for (const { id } of draft.view().tasks.byService(service.id)) await draft.update((tx) => tx.tasks.remove(id));
  }
}

async function removeAll(draft: Store, table: `${Kind}s`): Promise<void> {
  for (const { id } of draft.view()[table].all()) await draft.update((tx) => tx[table].remove(id));
}
