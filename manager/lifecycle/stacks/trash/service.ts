// Gives a restored service what it had besides its spec.

import type { Redeploy } from "../../../../proto/gen/stacks.ts";
import { CredentialState, newestFirst } from "../../../../proto/model/image/registry-credentials.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { newTask } from "../../../mechanisms/orchestrator/new-task.ts";
import type { NewId } from "../../../mechanisms/passes/pass.ts";
import { currentCopies } from "../../../mechanisms/volumes/backups/source.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import type { NormalizedDeployment } from "../../../../proto/model/service/stack.ts";
import { removedStack, trashedStackOf } from "../../services/trash/contents.ts";

interface Writer {
  readonly tx: WriteTx;
  readonly deployment: NormalizedDeployment;
  readonly newId: NewId;
}

/** Stores its registry credentials, and returns the service, which is not stored yet. Other deploys leave it as it is. */
export function revived({ deployment, newId, tx }: Writer, service: NormalizedService): NormalizedService {
  const removed = removedStack(tx, deployment);
  const [earlier] = removed?.services.byName(service.spec.name) ?? [];
  if (removed === undefined || earlier === undefined) return service;
  for (const login of newestFirst(removed.registryCredentials.byService(earlier.id)).toReversed()) {
    const deploymentId = login.state === CredentialState.PENDING ? deployment.id : "";
    tx.registryCredentials.create({ ...login, id: newId(), serviceId: service.id, deploymentId });
  }
  const { firstPull, inheritsMetadata, maintenance, optionalLimits, plainLogins, spreadVolumes } = earlier;
  return { ...service, firstPull, inheritsMetadata, maintenance, optionalLimits, plainLogins, spreadVolumes };
}

/** Fills the slots in which a script had completed, so that it does not run on the restored data. */
export function restoreCompletedTasks({ deployment, newId, tx }: Writer, service: NormalizedService): void {
  const removed = removedStack(tx, deployment);
  const [earlier] = removed?.services.byName(service.spec.name) ?? [];
  if (removed === undefined || earlier === undefined) return;
  for (const task of removed.tasks.byService(earlier.id)) {
    const { endedAtMs, nodeId, restartedAtMs, restarts, runningAtMs, slot } = task;
    const options = { slot, nodeId, id: newId(), now: tx.atMs, delayMs: 0, restarts: { restarts, restartedAtMs } };
    const status = { ...task.status, container: undefined };
    const ended = { nodeId, status, runningAtMs, endedAtMs, desiredState: TaskState.SHUTDOWN };
    tx.tasks.create({ ...newTask(tx, service, options), ...ended });
  }
}

/**
 * Whether the job or script had completed, and must not run again. If all volumes are lost, the new ones need their
 * migrations and seeds. Decide it before the deploy creates those.
 */
export function hasRunBefore(view: ReadTx, redeploy: Redeploy, { name }: NormalizedServiceSpec): boolean {
  const removed = removedStack(view, redeploy);
  const [earlier] = removed?.services.byName(name) ?? [];
  if (removed === undefined || earlier === undefined) return false;
  const volumes = trashedStackOf(view.trashItems.get(redeploy.trashItemId ?? ""))?.volumes ?? [];
  if (volumes.length > 0 && !volumes.some((volume) => hasVolume(view, volume))) return false;
  return earlier.jobStatus?.halted === true || removed.tasks.byService(earlier.id).length > 0;
}

/** Includes a volume that was just restored, and that its node has yet to report. */
export function hasVolume(view: ReadTx, name: string): boolean {
  return currentCopies(view, name).some(({ hasData, missing, reported }) => (reported || hasData) && !missing);
}
