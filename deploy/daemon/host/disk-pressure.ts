// Detects whether the disk is nearly full. Each change opens a new session with the managers, so two thresholds prevent
// flapping.

import type { StatsFs } from "node:fs";
import { NEARLY_FULL_PERCENT } from "../../../proto/base/disk-full.ts";

/** The disk counts as nearly full until usage drops below this. */
const RECOVERED_PERCENT = 85;

type Counts = Pick<StatsFs, "bavail" | "bfree" | "blocks" | "ffree" | "files">;

export class DiskPressure {
  readonly #measure: () => Promise<Counts>;
  #isNearlyFull = false;

  constructor(measure: () => Promise<Counts>) {
    this.#measure = measure;
  }

  async check(): Promise<boolean> {
    const { bavail, bfree, blocks, ffree, files } = await this.#measure();
    // Computes space as df does. A file system without an inode limit reports 0 of 0.
    const space = (100 * (blocks - bfree)) / Math.max(1, blocks - bfree + bavail);
    const usedPercent = Math.max(space, (100 * (files - ffree)) / Math.max(1, files));
    this.#isNearlyFull = usedPercent >= (this.#isNearlyFull ? RECOVERED_PERCENT : NEARLY_FULL_PERCENT);
    return this.#isNearlyFull;
  }
}
