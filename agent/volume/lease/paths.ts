// What a node's leases need from it, and where it stores them, its keeper and its fences.

import { join } from "node:path";
import { FENCE_PREFIX } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import type { LocalVolumes } from "../local.ts";
import type { SetRefusing } from "./types.ts";

export interface LeasesOptions {
  readonly volumes: Pick<LocalVolumes, "get" | "named" | "writersOf">;
  readonly setRefusing: SetRefusing;
  readonly isMember: () => boolean;
  readonly stateDir: string;
  readonly runDir: string;
  readonly cgroupParent: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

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
