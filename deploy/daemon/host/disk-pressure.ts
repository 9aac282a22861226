// Detects whether the disk is nearly full. Each change opens a new session with the managers, so two thresholds prevent
// flapping.

import { type DiskCounts, isNearlyFull } from "../../../proto/base/disk-full.ts";

export class DiskPressure {
  readonly #measure: () => Promise<DiskCounts>;
  #isNearlyFull = false;

  constructor(measure: () => Promise<DiskCounts>) {
    this.#measure = measure;
  }

  async check(): Promise<boolean> {
    this.#isNearlyFull = isNearlyFull(await this.#measure(), this.#isNearlyFull);
    return this.#isNearlyFull;
  }
}
