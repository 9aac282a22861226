// Whether this machine's disk is nearly full. Managers are told of each change by a new session, so it does not change back and forth.

import type { StatsFs } from "node:fs";

/** Images are cleaned away before, where any can go. */
const FULL_PERCENT = 90;
/** What has become nearly full is so until there is room again. */
const ROOM_PERCENT = 85;

type Counts = Pick<StatsFs, "bavail" | "bfree" | "blocks" | "ffree" | "files">;

export class Fullness {
  readonly #measure: () => Promise<Counts>;
  #isNearlyFull = false;

  constructor(measure: () => Promise<Counts>) {
    this.#measure = measure;
  }

  async look(): Promise<boolean> {
    const { bavail, bfree, blocks, ffree, files } = await this.#measure();
    // Space as df counts it. A file system without a limit on inodes reports 0 of 0.
    const space = (100 * (blocks - bfree)) / Math.max(1, blocks - bfree + bavail);
    const usedPercent = Math.max(space, (100 * (files - ffree)) / Math.max(1, files));
    this.#isNearlyFull = usedPercent >= (this.#isNearlyFull ? ROOM_PERCENT : FULL_PERCENT);
    return this.#isNearlyFull;
  }
}
