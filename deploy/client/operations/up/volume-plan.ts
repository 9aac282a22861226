// What a deploy does with the volume of one writable bind.

import type { Seed } from "./edits/seed.ts";
import type { PackedFiles } from "./pack-files.ts";

export interface VolumePlan {
  /** Undefined for a new volume. */
  readonly kept: readonly string[] | undefined;
  /** Undefined if the volume's files do not change. */
  readonly seed: Omit<Seed, "scanned"> | undefined;
  /** What to upload. */
  readonly packed?: PackedFiles | undefined;
}
