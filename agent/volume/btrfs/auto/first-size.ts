// Gives a volume that grows by itself room for the files that it is about to be filled with.

import { realpath, statfs } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { ImageDirectory } from "../../../../native/index.ts";
import { roomOnDisk } from "../../../../proto/base/disk-space.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { because } from "../../../../proto/base/reason.ts";
import { printBytes } from "../../../../proto/base/units.ts";
import { autoSizeBytes, leastSizeBytes } from "../../../../proto/model/volume/auto-size.ts";
import {
  AUTO_BYTES_MIN,
  AUTO_SIZE,
  MAX_SIZE_OPTION,
  sizeOption,
  sizedOptions,
} from "../../../../proto/model/volume/sized.ts";
import { countContents } from "../../backup/contents.ts";
import type { VolumeStaging, VolumeTemplate } from "../../types.ts";
import { DISK_PERCENT_MAX } from "./plan.ts";

/** A file's metadata and the rest of its last block. */
const ENTRY_BYTES = 4_096;

export interface Filling extends Pick<VolumeTemplate, "name" | "options"> {
  readonly dataBytes: number;
  /** A quota may apply, so the volume gets the least size and keeps it until the leader has sent its limit. */
  readonly awaitsLimit?: boolean | undefined;
  /** The size of the file that the volume already has. */
  readonly heldBytes?: number;
}

/**
 * Returns the options to store, in which `size` is the real size. Those of a volume with a fixed size stay as they are.
 * Throws ResourceExhausted if the data exceeds `max-size`. Creating the file checks the disk.
 */
export async function withChosenSize(
  staging: Pick<VolumeStaging, "temporary">,
  { awaitsLimit = false, dataBytes, heldBytes = 0, name, options }: Filling,
): Promise<VolumeTemplate["options"]> {
  const requested = sizedOptions(options);
  if (requested?.growthLimitBytes === undefined) return options;
  const { capacityBytes, growthLimitBytes, replicas } = requested;
  const leastBytes = leastSizeBytes(dataBytes);
  const isChosen = options["size"] === AUTO_SIZE;
  if (isChosen && leastBytes > growthLimitBytes) throw overLimit(name, leastBytes);
  const roomBytes = heldBytes + roomOnDisk(await statfs(dirname(staging.temporary())), DISK_PERCENT_MAX);
  // Nothing is known about the replicas' disks yet, and a volume cannot shrink to fit them.
  const mostBytes = awaitsLimit || !isChosen ? leastBytes : replicas > 1 ? leastBytes + AUTO_BYTES_MIN : Infinity;
  const chosenBytes = Math.min(autoSizeBytes({ dataBytes, roomBytes }), mostBytes, growthLimitBytes);
  const size = sizeOption(Math.max(capacityBytes, chosenBytes, heldBytes));
  return { ...options, size, [MAX_SIZE_OPTION]: awaitsLimit ? size : (options[MAX_SIZE_OPTION] ?? AUTO_SIZE) };
}

export function spaceFor({ bytes, entries }: Readonly<Record<"bytes" | "entries", number>>): number {
  return bytes + entries * ENTRY_BYTES;
}

/** The most that a copy of the directory takes. A file that several layers have counts in each. */
export async function imageDirectoryBytes(image: ImageDirectory | undefined, signal: AbortSignal): Promise<number> {
  let bytes = 0;
  for (const layer of image?.layers ?? []) {
    const dir = join(await realpath(layer), image?.path ?? "", ".");
    // Most layers lack the directory, and a symlink in its path must not be followed on the host.
    if ((await realpath(`${dir}/`).catch(() => "")) !== dir.replace(/\/$/, "")) continue;
    const { allocatedBytes, entries } = await countContents(dir, signal);
    bytes += spaceFor({ bytes: allocatedBytes, entries });
  }
  return bytes;
}

export function overLimit(name: string, leastBytes: number): SwarmError {
  return new SwarmError(
    "ResourceExhausted",
    `the data does not fit into volume ${name}, which needs ${printBytes(leastBytes)}: raise its option ${MAX_SIZE_OPTION} or its deployer's --limit-volume-size`,
    { reason: because("no-space") },
  );
}
