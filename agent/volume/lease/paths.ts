// Where a node keeps its leases, its keeper and its fences.

import { join } from "node:path";
import { FENCE_PREFIX } from "../../../native/index.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import type { LeasesOptions } from "./types.ts";

export interface LeasePaths {
  /** The homes' records, and the standby's marks. */
  readonly recordsDir: string;
  readonly keeperDir: string;
}

export function leasePaths({ runDir, stateDir }: LeasesOptions): LeasePaths {
  return { recordsDir: join(stateDir, "leases"), keeperDir: join(runDir, "keeper") };
}

export function cgroupOf({ cgroupParent }: LeasesOptions, volume: string): string {
  return `${cgroupParent}/${FENCE_PREFIX}${keyOf(volume)}`;
}

/** Volume names can be too long for a file name with a suffix. */
export function keyOf(volume: string): string {
  return sha256Hex(volume).slice(0, 24);
}
