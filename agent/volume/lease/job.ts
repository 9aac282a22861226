// The job of a lease that is not short: the standby connects to the home, which sends a renewal every few seconds
// and gets a grant for it. The job has its own connection, so that a transfer cannot delay it.

import { withDeadline } from "../../../proto/base/abort.ts";
import { assert } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, invalid } from "../../../proto/base/errors.ts";
import { retry } from "../../../proto/base/retry.ts";
import type { LeaseWork, LeasedVolume, VolumeJob } from "../../../proto/gen/volume-jobs.ts";
import { RENEW_MS } from "../../../proto/model/volume/lease.ts";
import { Wire } from "../btrfs/wire.ts";
import type { JobHandler } from "../types.ts";
import type { LeaseGrantor } from "./grantor.ts";
import type { LeaseHolder } from "./holder.ts";
import type { Lease } from "./types.ts";

/** A new connection recovers from an outage sooner than TCP's backoff would. */
const SILENCE_MS_MAX = 4 * RENEW_MS;
const RETRY_MS = 1_000;

interface Sides {
  readonly grantor: LeaseGrantor;
  holderOf(volume: string): LeaseHolder;
}

export function leaseIn({ id, nodeId, volume }: VolumeJob, { isShort = false, maxLossMs, others }: LeaseWork): Lease {
  return { id, volume, others: others.map(({ name }) => name), standbyNodeId: nodeId, maxLossMs, isShort };
}

export function leasedVolumesIn({ volume }: VolumeJob, { epoch, others }: LeaseWork): readonly LeasedVolume[] {
  return [{ name: volume, epoch }, ...others];
}

export function leaseHandler(sides: Sides, clock: Clock): Required<JobHandler> {
  return {
    run: ({ connect, job, progress, signal }) => {
      const { work } = job;
      assert(work?.$case === "lease", "the job is a lease");
      const answer = sides.grantor.open(leasedVolumesIn(job, work.value), signal);
      const deadline = { clock, ms: SILENCE_MS_MAX, what: "waiting for the home", parent: signal };
      const grantOver = async (wire: Wire): Promise<never> => {
        for (;;) {
          const { clockId, problem, sentMs } = await withDeadline(deadline, (soon) => wire.message(soon));
          if (typeof clockId !== "string" || typeof problem !== "string" || typeof sentMs !== "number")
            throw invalid("the home sent a malformed renewal");
          const grant = answer({ clockId, problem, sentMs });
          await wire.send(grant ?? {}, signal);
          progress({ error: grant === undefined ? "the replica has yet to catch up" : problem });
        }
      };
      const onRetry = (error: unknown): void => progress({ error: errorText(error) });
      return retry({ clock, signal, delay: RETRY_MS, onRetry }, async () => {
        const pipe = await connect();
        return grantOver(new Wire(pipe, clock)).finally(() => pipe.destroy());
      });
    },
    serve: async (job, pipe, signal) => {
      const { volume, work } = job;
      assert(work?.$case === "lease", "the job is a lease");
      const lease = leaseIn(job, work.value);
      const wire = new Wire(pipe, clock);
      for (;;) {
        await wire.send(sides.holderOf(volume).renewal(), signal);
        const { clockId, sentMs, snapshotMs } = await wire.message(signal);
        if (typeof clockId === "string" && typeof sentMs === "number" && typeof snapshotMs === "number")
          sides.holderOf(volume).take(lease, { clockId, sentMs, snapshotMs });
        await clock.sleep(RENEW_MS, signal);
      }
    },
  };
}
