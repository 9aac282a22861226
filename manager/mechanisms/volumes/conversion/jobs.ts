// Reads the state of a volume's conversion, which is all in its one job, so that any leader can continue it.

import type { ConvertWork } from "../../../../proto/gen/volume-jobs.ts";
import type { NormalizedTask, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { isTerminal } from "../../../../proto/model/task/state.ts";
import { hasFailed } from "../../../../proto/model/volume/jobs.ts";
import type { NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import { mountsAny } from "../../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";

export type ConvertJob = NormalizedVolumeJob & {
  readonly work: { readonly $case: "convert"; readonly value: ConvertWork };
};

export function isConvertJob(job: NormalizedVolumeJob | undefined): job is ConvertJob {
  return job?.work?.$case === "convert";
}

export function convertJobOf(tx: ReadTx, { name, nodeId }: NormalizedVolumeCopy): ConvertJob | undefined {
  return tx.volumeJobs
    .byVolume(name)
    .filter(isConvertJob)
    .find((job) => job.nodeId === nodeId);
}

/** Whether its node has reported it as a directory without options. */
export function isPlain({ disk, hostStorage, missing, reported, shared }: NormalizedVolumeCopy): boolean {
  return reported && !missing && !shared && hostStorage === undefined && (disk?.capacityBytes ?? 0) === 0;
}

/** Returns the job until it has failed, or the node has reported the size. */
export function pendingConversionOf(tx: ReadTx, copy: NormalizedVolumeCopy): ConvertJob | undefined {
  const job = isPlain(copy) ? convertJobOf(tx, copy) : undefined;
  return job === undefined || hasFailed(job) ? undefined : job;
}

/** Whether no task may use the copy. The node's lock on the volume, not this, guarantees that no write is lost. */
export function isSwapping(tx: ReadTx, copy: NormalizedVolumeCopy): boolean {
  return pendingConversionOf(tx, copy)?.work.value.final === true;
}

export function tasksOn(tx: ReadTx, { name, nodeId }: NormalizedVolumeCopy): readonly NormalizedTask[] {
  return tx.tasks.byNode(nodeId).filter((task) => !isTerminal(task.status.state) && mountsAny(task, [name]));
}

/** The tasks that must make way for a final copy. */
export function tasksBeforeSwap(tx: ReadTx): readonly NormalizedTask[] {
  return tx.volumeJobs
    .all()
    .filter(isConvertJob)
    .flatMap(({ nodeId, volume }) => tx.volumes.byName(volume).filter((copy) => copy.nodeId === nodeId))
    .flatMap((copy) => (isSwapping(tx, copy) ? tasksOn(tx, copy) : []));
}
