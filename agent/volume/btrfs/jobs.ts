// The handlers of the jobs that copy, replicate and grow volumes with a size.

import { assert } from "../../../proto/base/assert.ts";
import { isDiskFull } from "../../../proto/base/disk-full.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { sizeOption } from "../../../proto/model/volume/sized.ts";
import { kindOf } from "../backends.ts";
import { checkMountable, isSpare } from "../copy-rules.ts";
import type { LeaseGrantor } from "../lease/grantor.ts";
import type { Writer } from "../rsync/freeze.ts";
import { withPurgeHint } from "../trash/hint.ts";
import type { JobHandler, LockedVolume } from "../types.ts";
import { growVolume } from "./growth.ts";
import { pullCopy } from "./pull.ts";
import { Replicator } from "./replicate.ts";
import { serve } from "./serve.ts";
import { SetGathering } from "./sets/gathering.ts";
import { type SizedVolumes, optionsOf } from "./sized-volumes.ts";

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
    serve: (job, pipe, signal) => serve({ sized }, job, pipe, signal),
  };
}

export function replicateHandler(
  sized: SizedVolumes,
  grantor: LeaseGrantor,
  containers: () => readonly Writer[],
): JobHandler {
  const replicator = new Replicator(sized, grantor);
  const sets = new SetGathering({ ...sized.deps, containers });
  return {
    run: (run) => {
      const { work } = run.job;
      assert(work?.$case === "replicate", "the job is a replication");
      return replicator.run(run, work.value);
    },
    serve: (job, pipe, signal) => serve({ sized, sets }, job, pipe, signal),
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
