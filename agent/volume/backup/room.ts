// Provides the space that a backup is extracted into. The files can need more than the volume they came from had,
// because a backup records neither shared extents nor compression, and restic 0.14 fills holes.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { removeLargeTree, syncFileSystem } from "../../../native/index.ts";
import { SwarmError, exhausted, isSwarmError } from "../../../proto/base/errors.ts";
import { because } from "../../../proto/base/reason.ts";
import { printBytes } from "../../../proto/base/units.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { sizeOption, sizedOptions } from "../../../proto/model/volume/sized.ts";
import { spaceFor, withChosenSize } from "../btrfs/auto/first-size.ts";
import { RESIZED_BYTES_MIN } from "../btrfs/image.ts";
import type { SizedPools } from "../btrfs/types.ts";
import { DATA } from "../record.ts";
import type { StoredVolume, VolumeStaging, VolumeTemplate } from "../types.ts";
import { countContents } from "./contents.ts";

const STEP_BYTES = 64 * 2 ** 20;
const MARGIN = 1.1;

type FillInPlace = (filling: Filling, signal: AbortSignal) => Promise<Filled | undefined>;

export interface RoomDeps {
  readonly staging: VolumeStaging;
  readonly sized: () => Promise<SizedPools & { readonly fillInPlace: FillInPlace }>;
}

export interface Filling {
  readonly stagedId: string;
  readonly template: VolumeTemplate;
  /** The space that the files are expected to take while they are written, and the most that they can. */
  readonly needBytes: number;
  readonly worstBytes: number;
  readonly entries: number;
  /** The files are earlier data of the volume that they replace, whose snapshots should therefore stay. */
  readonly keepsHistory?: boolean | undefined;
  /** The volume must not get a larger size than it requests, which a quota may have counted. */
  readonly keepsSize?: boolean | undefined;
  /** Writes the files into an empty directory. */
  readonly fill: (dir: string) => Promise<"done" | "full">;
}

export interface Filled {
  /** The staged copy's directory. */
  readonly path: string;
  readonly dir: string;
  readonly warnings: readonly WarningText[];
}

/** Discards what an interrupted attempt left. Throws ResourceExhausted if the node's disk is too small. */
export async function fillStaged(deps: RoomDeps, filling: Filling, signal: AbortSignal): Promise<Filled> {
  const { fill, needBytes, stagedId, template } = filling;
  if (sizedOptions(template.options) !== undefined) {
    const inPlace = filling.keepsHistory === true ? await (await deps.sized()).fillInPlace(filling, signal) : undefined;
    return inPlace ?? fillSized(deps, await withSize(deps, filling), signal);
  }
  const { path } = await deps.staging.staged(stagedId, template);
  const dir = join(path, DATA);
  await removeLargeTree(dir);
  await mkdir(dir);
  await deps.staging.checkSpace(needBytes, `volume ${template.name}`);
  if ((await fill(dir)) === "full") throw nodeIsFull(template);
  await syncFileSystem(dir, signal);
  return { dir, path, warnings: [] };
}

async function withSize(
  { staging }: RoomDeps,
  filling: Filling,
): Promise<Filling & { readonly capacityBytes: number }> {
  const { entries, keepsSize, needBytes, template } = filling;
  const dataBytes = spaceFor({ bytes: needBytes, entries });
  const options = await withChosenSize(staging, { ...template, dataBytes, awaitsLimit: keepsSize });
  return { ...filling, template: { ...template, options }, capacityBytes: sizedOptions(options)?.capacityBytes ?? 0 };
}

/** Only an attempt shows whether a nearly full volume fits into its own size again. */
async function fillSized(
  deps: RoomDeps,
  {
    capacityBytes,
    entries,
    fill,
    keepsSize,
    needBytes,
    stagedId,
    template,
    worstBytes,
  }: Filling & { readonly capacityBytes: number },
  signal: AbortSignal,
): Promise<Filled> {
  const sized = await deps.sized();
  const stage = (bytes: number): Promise<StoredVolume> => {
    const size = bytes === capacityBytes ? {} : { size: sizeOption(bytes) };
    return deps.staging.staged(stagedId, { ...template, options: { ...template.options, ...size } });
  };
  const roomFor = (bytes: number): number => sizeToHold({ bytes, entries });
  const larger = roomFor(Math.max(needBytes, capacityBytes));
  const sizes = [...(needBytes < capacityBytes ? [capacityBytes] : []), larger, roomFor(Math.max(larger, worstBytes))];
  for (const triedBytes of sizes) {
    if (keepsSize === true && triedBytes > capacityBytes)
      throw new SwarmError(
        "ResourceExhausted",
        `the data does not fit into volume ${template.name}: give it a size of at least ${printBytes(larger)}`,
        { reason: because("no-space") },
      );
    const staged = await stage(triedBytes);
    const dir = await sized.emptyStaged(staged, signal);
    if ((await fill(dir)) === "full") continue;
    await syncFileSystem(dir, signal);
    if (triedBytes === capacityBytes) return { dir, path: staged.path, warnings: [] };
    const fitBytes = Math.max(capacityBytes, roomFor((await countContents(dir, signal)).allocatedBytes));
    const fileBytes = Math.max(fitBytes, RESIZED_BYTES_MIN);
    let sizeBytes = Math.min(fitBytes, triedBytes);
    try {
      if (fileBytes < triedBytes) await (await sized.pool(staged, signal)).shrink(fileBytes, signal);
    } catch (error) {
      if (!isSwarmError(error, "FailedPrecondition", "ResourceExhausted")) throw error;
      sizeBytes = triedBytes;
    }
    await stage(sizeBytes);
    const grown = asWarning(
      "volume-grown",
      `volume ${template.name} now has size ${printBytes(sizeBytes)}, because the restored files do not fit into ${printBytes(capacityBytes)}`,
    );
    return { dir, path: staged.path, warnings: sizeBytes > capacityBytes ? [grown] : [] };
  }
  throw nodeIsFull(template);
}

/** The size of a file system that those files fit into. */
export function sizeToHold({ bytes, entries }: Readonly<Record<"bytes" | "entries", number>>): number {
  return (Math.ceil(spaceFor({ bytes: bytes * MARGIN, entries }) / STEP_BYTES) + 1) * STEP_BYTES;
}

function nodeIsFull({ name }: VolumeTemplate): SwarmError {
  return exhausted(
    `the node ran out of disk space for volume ${name}; free some space on the node, or choose another with --node`,
  );
}
