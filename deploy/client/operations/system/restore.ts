// Restores a cluster's state from a backup while its nodes still exist. Tasks that differ from the backup keep running
// ("the hold") until the backup is applied.

import { SwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { RestoreStatus } from "../../../../proto/gen/restore.ts";
import { STATUS_COMMAND } from "../../../../proto/model/restore.ts";
import { retry } from "../../follow.ts";
import { type OnProgress, type OperationClient, reportLabeled } from "../../operation.ts";
import type { BackupImageLoaded } from "./images.ts";
import { type ClusterBackupFound, type ClusterBackupSource, openBackup, uploads } from "./source.ts";
import { stateRestoreStatus, untilNodesReported, untilRestoreApplied } from "./wait.ts";
import {
  type RoutersAwaited,
  reportEmptySecrets,
  reportEncryptionOff,
  reportRoutes,
  reportServicesWithoutSecrets,
  reportUnconfirmedUsers,
} from "./warnings.ts";

export interface ClusterRestoreRequest extends ClusterBackupSource {
  readonly listenAddr?: string | undefined;
  readonly advertiseAddr?: string | undefined;
  /** Skips the hold: nodes remove the tasks that differ from the backup as soon as they connect. */
  readonly apply?: boolean | undefined;
}

export type ClusterRestoreProgress =
  | ClusterBackupFound
  | BackupImageLoaded
  | RoutersAwaited
  | { readonly kind: "restored"; readonly nodeId: string; readonly addr: string }
  /** With autolock, the daemon needs this key after its next restart. */
  | { readonly kind: "unlock-key"; readonly key: string }
  | { readonly kind: "held"; readonly status: RestoreStatus }
  /** The hold lasts until `applyClusterRestore`. */
  | { readonly kind: "apply-needed" }
  /** The nodes have reported after a restore, and no task differs. */
  | { readonly kind: "no-differences" }
  /** No restore is waiting to be applied. */
  | { readonly kind: "not-held" }
  | { readonly kind: "applied"; readonly unreportedNodes: readonly string[] };

type Progress = OnProgress<ClusterRestoreProgress>;

/** Makes the daemon, which must be in no cluster, the only manager. Throws afterwards if images or files are missing. */
export async function restoreCluster(
  client: OperationClient,
  request: ClusterRestoreRequest,
  onProgress: Progress,
): Promise<{ readonly status: RestoreStatus; readonly unlockKey: string | undefined }> {
  const { advertiseAddr = "", apply = false, listenAddr = "", passphrase = "" } = request;
  const { chunks, missingImages } = await openBackup(client, request, onProgress);
  const backup = uploads(chunks, { advertiseAddr, listenAddr, passphrase, apply });
  const local = await client.local();
  const missing = [...missingImages];
  let unlockKey: string | undefined;
  for await (const restored of local.restoreCluster(backup, { signal: client.signal })) {
    const { addr, missingFiles = "", nodeId } = restored;
    if (missingFiles !== "") missing.push(`project files (${missingFiles}): "tsswarm up" sends them again`);
    onProgress({ kind: "restored", nodeId, addr });
    unlockKey = restored.unlockKey || undefined;
    if (unlockKey !== undefined) onProgress({ kind: "unlock-key", key: unlockKey });
  }
  await retry(client, () => reportEmptySecrets(client, onProgress));
  reportUnconfirmedUsers(onProgress, await retry(client, () => stateRestoreStatus(client)));
  const status = await untilNodesReported(client);
  if (apply) await retry(client, () => reportEncryptionOff(client, onProgress));
  else if (status.held) reportHold(onProgress, status);
  else onProgress({ kind: "no-differences" });
  reportRoutes(onProgress, status);
  if (missing.length > 0) throw preconditionError(`the state is restored, but without ${missing.join(", ")}`);
  return { status, unlockKey };
}

/** Returns what differs from the restored backup, and changes nothing. */
export async function clusterRestoreStatus(
  client: OperationClient,
  _request: object,
  onProgress: Progress,
): Promise<RestoreStatus> {
  const status = await stateRestoreStatus(client);
  if (status.held) reportHold(onProgress, status);
  else onProgress({ kind: "not-held" });
  reportUnconfirmedUsers(onProgress, status);
  reportRoutes(onProgress, status);
  return status;
}

/** Ends the hold: removes the tasks that differ, with their anonymous volumes. Resolves when they have stopped. */
export async function applyClusterRestore(
  client: OperationClient,
  _request: object,
  onProgress: Progress,
): Promise<void> {
  const before = await (await client.control()).applyRestore({}, { signal: client.signal });
  reportUnconfirmedUsers(onProgress, before);
  if (!before.held) {
    onProgress({ kind: "not-held" });
    reportRoutes(onProgress, before);
    return;
  }
  reportServicesWithoutSecrets(onProgress, before);
  const { status, unreportedNodes } = await untilRestoreApplied(client, before);
  reportRoutes(onProgress, status);
  if (status.held) {
    reportHold(onProgress, status);
    throw new SwarmError(
      "DeadlineExceeded",
      `the backup is still being applied: start or remove the nodes that are down, and follow it with ${STATUS_COMMAND}`,
    );
  }
  onProgress({ kind: "applied", unreportedNodes });
  if (unreportedNodes.length > 0)
    reportLabeled(onProgress, [
      asWarning(
        "restore-silent-nodes",
        `tasks may still run on nodes that have not reported: ${unreportedNodes.join(", ")}. Stop those nodes if they use shared storage.`,
      ),
    ]);
}

function reportHold(onProgress: Progress, status: RestoreStatus): void {
  onProgress({ kind: "held", status });
  reportServicesWithoutSecrets(onProgress, status);
  if (!status.applying) onProgress({ kind: "apply-needed" });
}
