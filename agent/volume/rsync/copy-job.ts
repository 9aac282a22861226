// The copy job for plain volumes. Each pass is one connection to the source, and an interrupted pass is resumed.

import type { Duplex } from "node:stream";
import { assert } from "../../../proto/base/assert.ts";
import { Backoff } from "../../../proto/base/backoff.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import { retry } from "../../../proto/base/retry.ts";
import type { CopyWork, VolumeJob } from "../../../proto/gen/volume-jobs.ts";
import type { JobHandler, JobResult, JobRun, VolumeCopies, VolumeStaging } from "../types.ts";
import { rsyncPath } from "./command.ts";
import { precopy } from "./mirror.ts";
import { receiveVolume } from "./receive.ts";
import { sendVolume } from "./send.ts";

export interface CopyDeps {
  readonly volumes: { readonly copies: VolumeCopies; readonly staging: VolumeStaging };
  readonly clock: Clock;
  readonly random: Random;
}

/** About a minute, which covers a daemon restart. During the final pass the task is stopped, so it gives up sooner. */
const RETRIES_MAX = { precopy: 10, final: 4 } as const;
const RETRY_MS = { firstMs: 500, maxMs: 10_000 } as const;

export function createCopyHandler(deps: CopyDeps): Required<JobHandler> {
  return {
    run: (run) => copy(deps, run),
    serve: (job, pipe, signal) =>
      sendVolume({ copies: deps.volumes.copies, name: job.volume, work: workOf(job), pipe }, signal),
  };
}

async function copy({ clock, random, volumes }: CopyDeps, run: JobRun): Promise<JobResult> {
  const { copies, staging } = volumes;
  const { job, signal } = run;
  const work = workOf(job);
  // The move may have been committed already, so a complete copy is never touched again.
  if (await staging.isComplete(work.stagedId)) return {};
  rsyncPath();
  let doneBytes = 0;
  let isRepeat = false;
  const attempt = async (): Promise<void> => {
    const earlierBytes = doneBytes;
    const onProgress = (progress: { readonly doneBytes: number; readonly totalBytes: number }): void => {
      doneBytes = earlierBytes + progress.doneBytes;
      run.progress({ doneBytes, totalBytes: earlierBytes + progress.totalBytes, error: "" });
    };
    const pipe: Duplex = await run.connect();
    try {
      await receiveVolume({ copies, staging, name: job.volume, work, pipe, isRepeat, onProgress }, signal);
      isRepeat = true;
    } finally {
      pipe.destroy();
    }
  };
  const delay = new Backoff({ ...RETRY_MS, random });
  const attemptsMax = 1 + RETRIES_MAX[work.final ? "final" : "precopy"];
  const retryIf = (error: unknown): boolean => isSwarmError(error, "Unavailable", "DeadlineExceeded", "Cancelled");
  const onRetry = (error: unknown): void => run.progress({ error: errorText(error) });
  const pass = (): Promise<void> => retry({ clock, signal, delay, attemptsMax, retryIf, onRetry }, attempt);
  await (work.final ? pass() : precopy(clock, pass));
  return { doneBytes, totalBytes: doneBytes };
}

function workOf({ work }: VolumeJob): CopyWork {
  assert(work?.$case === "copy", "the job is a copy");
  return work.value;
}
