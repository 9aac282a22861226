// Finds the images that a backup of the cluster's state lacks in earlier backups.

import { isSwarmError } from "../../../proto/base/errors.ts";
import type { BackupState, MissingImage } from "../../../proto/gen/backups.ts";
import type { BackupSource, ImageExporter } from "../../../proto/model/image/backup.ts";

export type PreviousBackup = Pick<BackupState, "missingImages" | "snapshotId">;
export type OpenBackup = (backupId: string) => Promise<BackupSource | undefined>;

const NAME_LENGTH_MAX = 100;

/** Names, for each image, the last backup before it went missing. */
export function lastCopies(
  previous: PreviousBackup | undefined,
  images: readonly Pick<MissingImage, "digest" | "name">[],
): readonly MissingImage[] {
  const known = new Map(previous?.missingImages.map(({ backupId, digest }) => [digest, backupId]));
  return images.map(({ digest, name }) => ({
    digest,
    name: name.replace(/@.*/, "").slice(0, NAME_LENGTH_MAX),
    backupId: digest === "" ? "" : known.get(digest) || (previous?.snapshotId ?? ""),
  }));
}

/** Loads what it can, without tags. Returns the backups that could not be read, and so may still provide an image. */
export async function loadLastCopies(
  { images, open }: { readonly images: Pick<ImageExporter, "restore">; readonly open: OpenBackup },
  missing: readonly MissingImage[],
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  const unread = new Set<string>();
  for (const [id, wanted] of Map.groupBy(missing, ({ backupId }) => backupId))
    try {
      const source = id === "" ? undefined : await open(id);
      const only = wanted.map(({ digest }) => digest);
      if (source === undefined) continue;
      const failed = (await Array.fromAsync(images.restore({ ...source, only }, signal))).filter(({ error }) => error);
      if (failed.length > source.missingImages.filter(({ digest }) => only.includes(digest)).length) unread.add(id);
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
      unread.add(id);
    }
  return unread;
}
