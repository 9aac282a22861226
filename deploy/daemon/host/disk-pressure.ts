// Detects whether the disk is nearly full. Each change opens a new session with the managers, so two thresholds prevent
// flapping.

import { statfs } from "node:fs/promises";
import { join } from "node:path";
import { type DiskCounts, isNearlyFull } from "../../../proto/base/disk-full.ts";

/** Checks the images and the volumes, which may be on a disk of their own. */
export function stateDiskCheck(
  stateDir: string,
  measure: (dir: string) => Promise<DiskCounts> = statfs,
): () => Promise<boolean> {
  const images = new DiskPressure(() => measure(join(stateDir, "images")));
  const volumes = new DiskPressure(() => measure(join(stateDir, "volumes")));
  // A missing or broken volume directory must not keep the node from registering.
  return async () => (await Promise.all([images.check(), volumes.check().catch(() => false)])).includes(true);
}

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
