// The handlers of the jobs that copy, replicate and grow volumes with a size.

import { assert } from "../../../proto/base/assert.ts";
import { Backoff } from "../../../proto/base/backoff.ts";
import { isDiskFull } from "../../../proto/base/disk-full.ts";
import { errorText, preconditionError } from "../../../proto/base/errors.ts";
import { retry } from "../../../proto/base/retry.ts";
import type { ReplicateWork } from "../../../proto/gen/volume-jobs.ts";
import { sizeOption } from "../../../proto/model/volume/sized.ts";
import { kindOf } from "../backends.ts";
import { checkMountable, isSpare } from "../copy-rules.ts";
import type { LeaseGrantor } from "../lease/grantor.ts";
import { withPurgeHint } from "../trash/hint.ts";
import type { JobHandler, JobRun, LockedVolume } from "../types.ts";
import { growVolume } from "./growth.ts";
import { pullCopy, pullReplica } from "./pull.ts";
import { serve } from "./serve.ts";
import { type SizedVolumes, optionsOf } from "./sized-volumes.ts";

const RETRY_FIRST_MS = 1_000;
const RETRY_MAX_MS = 60_000;
/** Between two transfers when one takes longer than the interval. */
const REST_MS_MIN = 1_000;

export function copyHandler(sized: SizedVolumes): JobHandler {
  return {
    run: async (run) => {
      const { work } = run.job;
      assert(work?.$case === "copy", "the job is a copy");
      const bytes = await pullCopy(sized, run, work.value).catch((error: unknown) => {
        if (!isDiskFull(error)) throw error;
        // The second attempt makes more room.
        return pullCopy(sized, run, work.value);
      });
      return { doneBytes: bytes, totalBytes: bytes };
    },
    serve: (job, pipe, signal) => serve(sized, job, pipe, signal),
  };
}

export function replicateHandler(sized: SizedVolumes, grantor: LeaseGrantor): JobHandler {
  return {
    run: (run) => {
      const { work } = run.job;
      assert(work?.$case === "replicate", "the job is a replication");
      return replicate(sized, grantor, run, work.value);
    },
    serve: (job, pipe, signal) => serve(sized, job, pipe, signal),
  };
}

export function resizeHandler(sized: SizedVolumes): JobHandler {
  const { copies } = sized.deps;
  return {
    run: async ({ job: { volume: name, work }, signal }) => {
      assert(work?.$case === "resize", "the job is a resize");
      const resize = async ({ save }: LockedVolume): Promise<number> => {
        const volume = copies.find(name);
        const { record } = volume;
        if (kindOf(record) !== "sized")
          throw preconditionError(`cannot grow volume ${name}: it was created without a size`);
        // A replica takes its size from the home.
        if (isSpare(record)) checkMountable(record);
        const { capacityBytes } = optionsOf({ options: { size: sizeOption(work.value.capacityBytes) } });
        if (capacityBytes <= optionsOf(record).capacityBytes) return optionsOf(record).capacityBytes;
        const pool = await sized.pool(volume, signal);
        await growVolume(pool, { record, save, toBytes: capacityBytes }, signal).catch((error: unknown) => {
          throw withPurgeHint(sized.deps.trash, error);
        });
        return capacityBytes;
      };
      return { totalBytes: await copies.locked(name, resize, signal) };
    },
  };
}

/** Runs until the job is removed. */
async function replicate(sized: SizedVolumes, grantor: LeaseGrantor, run: JobRun, work: ReplicateWork): Promise<never> {
  const { clock, logger, random } = sized.deps;
  const { job, signal } = run;
  const delay = new Backoff({ firstMs: RETRY_FIRST_MS, maxMs: Math.min(RETRY_MAX_MS, work.intervalMs), random });
  const onRetry = (error: unknown, attempt: number): void => {
    if (attempt === 1)
      logger.warn("failed to update a replica; retrying", { volume: job.volume, error: errorText(error) });
    run.progress({ error: errorText(error) });
  };
  // Only a full transfer, whose size is known, is worth a write to the cluster's store every second.
  const progress: JobRun["progress"] = (done) => (done.totalBytes === 0 ? undefined : run.progress(done));
  const round = async (): Promise<void> => {
    const startMs = clock.monotonicMs();
    await grantor.transfer(job.volume, work.epoch, () => pullReplica(sized, { ...run, progress }, work));
    run.progress({ error: "", doneBytes: 0, totalBytes: 0 });
    await grantor.rest(job.volume, Math.max(REST_MS_MIN, startMs + work.intervalMs - clock.monotonicMs()), signal);
  };
  for (;;) await retry({ clock, signal, delay, onRetry }, round);
}
