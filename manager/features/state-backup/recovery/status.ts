// Reports a recovery's progress, and records the operator's decisions. The recovery pass does the work.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { printDecimalBytes } from "../../../../proto/base/units.ts";
import {
  type RecoveredVolume,
  RecoveredVolume_State as State,
  type RecoveryStatus,
  type ResumeRecoveryRequest,
  type StoppedService,
} from "../../../../proto/gen/recovery.ts";
import { isAwaited, recoveryOf } from "../../../../proto/model/recovery.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { replicasOf } from "../../../../proto/model/service/mode.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { awaitedRecovery } from "../../../mechanisms/volumes/recovery/gate.ts";
import { setRecovery } from "../../../mechanisms/volumes/recovery/pass.ts";
import { withSkipped } from "../../../mechanisms/volumes/recovery/skip.ts";
import { becomes, lostHomesOf } from "../../../mechanisms/volumes/recovery/step.ts";
import { forgetVolume } from "../../../lifecycle/volumes/forget.ts";
import { checkVolumeStart } from "../../../mechanisms/volumes/operations/sources.ts";

const LISTED_MAX = 1_000;

export function recoveryStatus(view: ReadTx): RecoveryStatus {
  const recovery = recoveryOf(view);
  if (recovery === undefined) return { recovery, services: [] };
  return {
    recovery: { ...recovery, volumes: recovery.volumes.map((volume) => withProgress(view, volume)) },
    services: recovery.serviceIds.flatMap((id) => whyStopped(view, id) ?? []).slice(0, LISTED_MAX),
  };
}

export function resumeRecovery(tx: WriteTx, { skip }: ResumeRecoveryRequest): RecoveryStatus {
  const recovery = recoveryOf(tx);
  if (recovery === undefined)
    throw preconditionError('this cluster was not created by "tsswarm system restore --rebuild"');
  const volumes = withSkipped(recovery.volumes, skip).map((volume) =>
    volume.state === State.FAILED && volume.backup !== undefined ? becomes(volume, State.PENDING, "") : volume,
  );
  for (const volume of recovery.volumes) if (isAwaited(volume) && skip.includes(volume.name)) forgetHomes(tx, volume);
  setRecovery(tx, { ...recovery, volumes });
  return recoveryStatus(tx);
}

/** Throws FailedPrecondition while the volume is being restored. */
export function forgetHomes(tx: WriteTx, volume: RecoveredVolume): void {
  checkVolumeStart(tx, { kind: "activation", volume: volume.name });
  for (const { name, nodeId } of lostHomesOf(tx, volume)) forgetVolume(tx, { name, nodeRef: nodeId, dryRun: false });
}

function withProgress(view: ReadTx, volume: RecoveredVolume): RecoveredVolume {
  const [job] = volume.restoreId === "" ? [] : view.volumeJobs.byOwner(volume.restoreId);
  if (job === undefined || job.status.totalBytes === 0) return volume;
  const progress = `${printDecimalBytes(job.status.doneBytes)} of ${printDecimalBytes(job.status.totalBytes)}`;
  return { ...volume, message: `${volume.message}, ${progress}` };
}

/** Undefined if a task runs, or none is meant to. */
function whyStopped(view: ReadTx, id: string): StoppedService | undefined {
  const spec = view.services.get(id)?.spec;
  if (spec === undefined || replicasOf(spec) === 0) return undefined;
  const { name } = spec;
  const tasks = view.tasks
    .byService(id)
    .filter(({ nodeId }) => nodeId === "" || view.nodes.get(nodeId) !== undefined)
    .sort((a, b) => b.generation - a.generation);
  if (tasks.some(({ status }) => status.state === TaskState.RUNNING)) return undefined;
  const [task] = tasks;
  if (task === undefined) return { name, reason: "waiting for a node that can run it", awaited: true };
  const wait = awaitedRecovery(view, task);
  if (wait !== undefined) return { name, reason: wait.reason, awaited: !wait.needsOperator };
  return { name, reason: tasks.find(({ status }) => status.error !== "")?.status.error ?? "starting", awaited: true };
}
