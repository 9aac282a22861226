// The subvolume that becomes the live one with an epoch or with certain labels, in `pool/next/NAME/data`. Saving the
// volume's record with those commits the change, so a crash leaves the old data and record or the new ones.

import { join } from "node:path";
import { namesIn } from "../../../../proto/base/optional-files.ts";
import { sha256Hex } from "../../../../proto/base/sha256.ts";
import { type VolumeRecord, copyOf } from "../../record.ts";
import { deleteLive } from "../live.ts";
import type { Pool } from "../pool.ts";

export const NEXT = "next";

/** The name of a change that keeps the epoch. */
export function nameForLabels({ labels }: VolumeRecord): string {
  const sorted = Object.entries(labels).sort(([a], [b]) => (a < b ? -1 : 1));
  return sha256Hex(JSON.stringify(sorted));
}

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
    const isCommitted = name === String(epoch) || name === nameForLabels(record);
    await (isCommitted && state !== "replica" ? pool.editing.run(replace, signal) : pool.delete(dir));
  }
}
