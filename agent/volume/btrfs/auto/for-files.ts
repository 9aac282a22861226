// Grows a volume for the files that a container brings.

import { join } from "node:path";
import type { ImageDirectory } from "../../../../native/index.ts";
import { changedAtOf } from "../../../../proto/model/volume/directory.ts";
import { isEmpty } from "../../content.ts";
import { DATA } from "../../record.ts";
import type { VolumeUse } from "../../request.ts";
import type { LockedVolume, StoredVolume } from "../../types.ts";
import type { SizedVolumes } from "../sized-volumes.ts";
import { imageDirectoryBytes } from "./first-size.ts";
import { growByBytes } from "./grow.ts";

/** An image's files and a seed's edits are copied under the volume's lock, when it cannot grow. The caller holds that. */
export async function growForFiles(
  sized: SizedVolumes,
  { save, use, volume }: Pick<LockedVolume, "save"> & { readonly volume: StoredVolume; readonly use: VolumeUse },
  signal: AbortSignal,
): Promise<void> {
  const { path, record } = volume;
  const { change, image, seed } = use;
  const sources: ImageDirectory[] = [];
  if (image !== undefined && (await isEmpty(join(path, DATA)))) sources.push(image);
  if (seed?.layers !== undefined && (change?.atMs ?? 0) > changedAtOf(record))
    sources.push({ layers: seed.layers, path: seed.subpath });
  let bytes = 0;
  for (const source of sources) bytes += await imageDirectoryBytes(source, signal);
  if (bytes > 0) await growByBytes(sized, { bytes, save, volume }, signal);
}
