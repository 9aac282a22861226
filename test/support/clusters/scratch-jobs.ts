// Runs the leader's worker for the copies of `service run --at` on a fake cluster, which has only passes.

import { keepScratchJobs } from "../../../manager/features/one-off/scratch/jobs.ts";
import type { Store } from "../../../manager/persistence/store/store.ts";
import { ManualClock } from "../time/manual-clock.ts";

/** Creates the volume jobs of new runs, and removes those of ended ones. */
export async function syncScratchJobs(store: Store): Promise<void> {
  const [clock, stop] = [new ManualClock(), new AbortController()];
  const worker = keepScratchJobs({ clock, store }, stop.signal);
  await clock.advance(0);
  stop.abort();
  await Promise.allSettled([worker]);
}
