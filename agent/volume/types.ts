// The interfaces between a node's volumes, the storage behind them, and the jobs that copy them.

import type { Duplex } from "node:stream";
import type { VolumeJob, VolumeJobAssignment, VolumeJobStatus } from "../../proto/gen/volume-jobs.ts";

export type JobProgress = Partial<Pick<VolumeJobStatus, "doneBytes" | "error" | "totalBytes">>;
export type JobResult = Partial<Pick<VolumeJobStatus, "doneBytes" | "snapshotId" | "totalBytes" | "warnings">>;

export interface JobRun extends VolumeJobAssignment {
  readonly job: VolumeJob;
  /** Aborts when the job is removed or the daemon stops. */
  readonly signal: AbortSignal;
  /** Cheap to call: the leader gets the latest value about once a second. */
  readonly progress: (progress: JobProgress) => void;
  /** Opens a byte stream to the peer's `serve`. It fails with the peer's error, and never ends as if complete. */
  readonly connect: () => Promise<Duplex>;
}

/** Does one kind of job. A rejection fails the job with its message. */
export interface JobHandler {
  readonly run: (run: JobRun) => Promise<JobResult>;
  /** The peer's half. The caller has been authorized, but what it sends is untrusted. */
  readonly serve?: (job: VolumeJob, pipe: Duplex, signal: AbortSignal) => Promise<void>;
}

/** Calls `read` with a directory that holds the volume as it was at one instant, and removes it afterwards. */
export type WithSnapshot = <T>(name: string, read: (dir: string) => Promise<T>, signal: AbortSignal) => Promise<T>;
