// What passes need to assign volume jobs to nodes. Each pass removes its own jobs, and the dispatcher writes their
// status.

import { VolumeJob, VolumeJobStatus } from "../../../proto/gen/volume-jobs.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { ENGINE_PACKAGES, type VolumeEngine } from "../../../proto/model/volume/jobs.ts";
import { type NormalizedVolumeJob, normalizeVolumeJob } from "../../../proto/model/volume/objects.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";

export { hasFailed, hasSucceeded, isFinished } from "../../../proto/model/volume/jobs.ts";

/** How long a command waits for a node to delete a copy. The job ends then, even if the leader has changed. */
export const REMOVAL_MS = 60_000;

export interface NewJob extends Pick<VolumeJob, "id" | "nodeId" | "ownerId" | "remover" | "volume"> {
  readonly work: NonNullable<VolumeJob["work"]>;
  readonly peerNodeId?: string;
}

/** A node runs each ID only once, so a job that is tried again needs a new ID. */
export function createJob(tx: WriteTx, job: NewJob): NormalizedVolumeJob {
  const status = VolumeJobStatus.create({ changedAtMs: tx.atMs });
  const created = normalizeVolumeJob({ ...VolumeJob.create(), ...job, status });
  tx.volumeJobs.create(created);
  return created;
}

/** Cancels the owner's jobs. The nodes then delete the staged copies that no other job names. */
export function removeJobsOf(tx: WriteTx, ownerId: string): void {
  for (const { id } of tx.volumeJobs.byOwner(ownerId)) tx.volumeJobs.remove(id);
}

/** Explains why the node cannot run jobs that need `engine`. Returns undefined if it can. */
export function whyUnsupported(node: NormalizedNode, engine: VolumeEngine | undefined): string | undefined {
  if (engine === undefined || node.description.volumeSupport?.[engine] !== false) return undefined;
  const kernel = engine === "btrfs" ? " and use a kernel with btrfs" : "";
  return `node ${nodeName(node)} lacks ${engine}; install the package ${ENGINE_PACKAGES[engine]} there${kernel}`;
}
