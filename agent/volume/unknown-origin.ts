// Judges whether a running task's image may have filled a volume that has no record of it. A file keeps its time from the image, so
// one that a task wrote is younger than the volume. An image's own times may be any age, so its layers must also have
// been on this node before the volume. The task's image cannot simply be assumed, because release 0.4.0 ran new images
// on old files.

import { lstat, realpath } from "node:fs/promises";
import { join, posix } from "node:path";
import type { ImageDirectory } from "../../native/index.ts";
import { hasErrno } from "../../proto/base/errors.ts";
import { pathIn } from "./image-files.ts";
import type { MergePlan } from "./merge.ts";
import { DATA } from "./record.ts";
import type { StoredVolume } from "./types.ts";

interface Image {
  readonly origin: ImageDirectory;
  /** A copy of its directory. */
  readonly root: string;
}

interface Differences {
  /** The image's merge into the volume, from an empty list. */
  readonly plan: MergePlan;
  readonly volume: StoredVolume;
}

/** Whether tasks may have caused every difference. */
export async function mayHaveFilled({ origin, root }: Image, { plan, volume }: Differences): Promise<boolean> {
  const { createdAtMs } = volume.record;
  const names = [...plan.conflicts, ...plan.steps.map((step) => step.name)];
  for (const name of names) {
    const [ofImage, own] = await Promise.all([modifiedAtMs(root, name), modifiedAtMs(join(volume.path, DATA), name)]);
    if (ofImage > createdAtMs || own < createdAtMs) return false;
  }
  if (names.length === 0) return true;
  const layers = await layersWith(origin);
  // No layer has the path if it leads through a symlink.
  return predate(layers.length > 0 ? layers : origin.layers, volume);
}

/** An image's symlink may point anywhere on the host, so none is followed. */
async function layersWith({ layers, path }: ImageDirectory): Promise<readonly string[]> {
  const found = [];
  for (const layer of layers) {
    const parent = await realpath(join(layer, posix.dirname(path))).catch(() => "");
    const own = await realpath(layer).then(
      (real) => posix.resolve(real + posix.dirname(path)),
      () => undefined,
    );
    if (parent === own && (await modifiedAtMs(join(layer, path), "")) !== Infinity) found.push(layer);
  }
  return found;
}

/** A layer never changes once it is unpacked. */
async function predate(layers: readonly string[], { record }: StoredVolume): Promise<boolean> {
  for (const layer of layers) if (Math.floor((await lstat(layer)).ctimeMs) > record.createdAtMs) return false;
  return true;
}

/** A missing file may have been removed at any time. */
async function modifiedAtMs(root: string, name: string): Promise<number> {
  try {
    return (await lstat(pathIn(root, name))).mtimeMs;
  } catch (error) {
    if (hasErrno(error, "ENOENT") || hasErrno(error, "ENOTDIR")) return Infinity;
    throw error;
  }
}
