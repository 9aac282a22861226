// The subvolume that becomes the live one with an epoch, in `pool/next/EPOCH/data`. Saving the volume's record with that
// epoch commits the change, so a crash leaves the old data with the old epoch or the new data with the new one.

import { join } from "node:path";
import { namesIn } from "../../../../proto/base/optional-files.ts";
import { type VolumeRecord, copyOf } from "../../record.ts";
import { deleteLive } from "../live.ts";
import type { Pool } from "../pool.ts";

export const NEXT = "next";

/** Completes a change that the record has committed, and discards any other. Call it under the volume's lock. */
export async function settleNext(pool: Pool, record: VolumeRecord, signal: AbortSignal): Promise<void> {
  const { epoch, state } = copyOf(record);
  for (const name of await namesIn(join(pool.root, NEXT))) {
    const dir = join(pool.root, NEXT, name);
    const replace = async (): Promise<void> => {
      await deleteLive(pool, signal);
      await pool.move({ from: dir, to: pool.live });
      await pool.sync(signal);
    };
    await (name === String(epoch) && state !== "replica" ? pool.editing.run(replace, signal) : pool.delete(dir));
  }
}
