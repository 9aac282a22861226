// Writes the status of volume jobs: what nodes report, and the failure of jobs whose node or peer has been removed.

import type { Clock } from "../../../../proto/base/clock.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import { invalid, isSwarmError } from "../../../../proto/base/errors.ts";
import type { Notifier } from "../../../../proto/base/notifier.ts";
import { retry } from "../../../../proto/base/retry.ts";
import {
  VolumeJob,
  type VolumeJobReport,
  type VolumeJobStatus,
  VolumeJobStatus_State,
} from "../../../../proto/gen/volume-jobs.ts";
import { encoded } from "../../../../proto/model/encoded.ts";
import { JOB_REPORTS_MAX, isFinished, limitedStatus } from "../../../../proto/model/volume/jobs.ts";
import type { NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import type { Store } from "../../../persistence/store/store.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import type { BatchWriter, Write } from "../batch-writer.ts";

const { FAILED, RUNNING } = VolumeJobStatus_State;
/** Progress that follows a write this closely is dropped. Agents wait a second. */
const PROGRESS_GAP_MS = 500;
const RETRY_MS = 1_000;

/** Throws InvalidArgument. Reports on jobs that are finished, removed or another node's write nothing. */
export function jobReports(nodeId: string, reports: readonly VolumeJobReport[]): readonly Write[] {
  if (reports.length > JOB_REPORTS_MAX) throw invalid(`a call can report at most ${JOB_REPORTS_MAX} volume jobs`);
  return reports.map(({ jobId, status: reported }) => {
    if (reported === undefined || reported.state < RUNNING || reported.state > FAILED)
      throw invalid("a volume job can be reported only as running, succeeded or failed");
    return (tx) => {
      const job = tx.volumeJobs.get(jobId);
      if (job?.nodeId !== nodeId || isFinished(job)) return 0;
      const status = { ...limitedStatus(reported), changedAtMs: job.status.changedAtMs };
      const isProgress = status.state === job.status.state && status.isBehind === job.status.isBehind;
      const isEarly = isProgress && Math.abs(tx.atMs - job.meta.updatedAtMs) < PROGRESS_GAP_MS;
      return isEarly || equalValues(status, job.status) ? 0 : putStatus(tx, job, status);
    };
  });
}

/** Checks at once, and whenever `due` is raised, until the signal aborts. */
export async function failOrphanedJobs(
  { clock, store, writer }: { readonly clock: Clock; readonly store: Store; readonly writer: BatchWriter },
  due: Notifier,
  signal: AbortSignal,
): Promise<void> {
  for (;;) {
    await retry({ clock, signal, delay: RETRY_MS, retryIf: isSwarmError }, () => {
      const view = store.view();
      const orphans = view.volumeJobs.all().filter((job) => removedNodeOf(view, job) !== undefined);
      return writer.write(orphans.map(({ id }) => failOrphan(id)));
    });
    await due.wait(signal);
  }
}

function failOrphan(jobId: string): Write {
  return (tx) => {
    const job = tx.volumeJobs.get(jobId);
    const nodeId = job && removedNodeOf(tx, job);
    if (job === undefined || nodeId === undefined) return 0;
    const error = `node ${nodeId} was removed from the cluster`;
    return putStatus(tx, job, { ...job.status, state: FAILED, error, why: undefined });
  };
}

function removedNodeOf(view: ReadTx, job: NormalizedVolumeJob): string | undefined {
  if (isFinished(job)) return undefined;
  return [job.nodeId, job.peerNodeId].find((id) => id !== "" && view.nodes.get(id) === undefined);
}

function putStatus(tx: WriteTx, job: NormalizedVolumeJob, status: VolumeJobStatus): number {
  const hasAdvanced = status.state !== job.status.state || status.doneBytes !== job.status.doneBytes;
  const changed = { ...job, status: hasAdvanced ? { ...status, changedAtMs: tx.atMs } : status };
  tx.volumeJobs.update(changed);
  return encoded(VolumeJob, changed).byteLength;
}
