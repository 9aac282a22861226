// The handler of the job that keeps standalone containers off a volume while it is restored.

import { once } from "node:events";
import type { LocalVolumes } from "./local.ts";
import type { JobHandler } from "./types.ts";

export function reserveHandler({ copies }: Pick<LocalVolumes, "copies">): JobHandler {
  return {
    async run({ job, progress, signal }) {
      const release = copies.reserve(job.volume);
      // Nothing is awaited before this, so it is part of the first report, which the leader never drops.
      progress({ doneBytes: 1 });
      if (!signal.aborted) await once(signal, "abort");
      release();
      return {};
    },
  };
}
