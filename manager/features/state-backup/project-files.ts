// Attaches project files to a backup file, each as an image archive, and loads them in a restore.

import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { shortList } from "../../../proto/base/text.ts";
import type { ImageArchives } from "../../../proto/model/image/backup.ts";
import { imageNeeds } from "../../persistence/store/image-needs.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import type { Attachment } from "./format.ts";

const NAMES_MAX = 20;

export function filesToAttach(
  view: ReadTx,
  images: ImageArchives | undefined,
  signal: AbortSignal,
): readonly Attachment[] {
  if (images === undefined) return [];
  const held = new Set(images.digests());
  const needed = imageNeeds(view).flatMap(({ container }) => (container.files ? [container.imageDigest ?? ""] : []));
  return [...new Set(needed.filter((digest) => held.has(digest)))].map((digest) => ({
    [Symbol.asyncIterator]: () => images.save([digest], signal)[Symbol.asyncIterator](),
  }));
}

/** Names the files that services use now and that are not among `digests`. Returns "" if there are none. */
export function missingFiles(view: ReadTx, digests: readonly string[] = []): string {
  const held = new Set(digests);
  const names = imageNeeds(view).flatMap(({ container: { files, imageDigest = "" }, forRollback }) =>
    files === undefined || forRollback || held.has(imageDigest) ? [] : [`${files.path} of stack ${files.stack}`],
  );
  return shortList([...new Set(names)], NAMES_MAX);
}

/** Files that cannot be loaded must not prevent the restore of the state. */
export async function loadFiles(
  { imageExporter, logger }: { readonly imageExporter?: ImageArchives | undefined; readonly logger: Logger },
  archive: Attachment,
  signal: AbortSignal,
): Promise<void> {
  try {
    await Array.fromAsync(imageExporter?.load(archive, signal) ?? []);
  } catch (error) {
    signal.throwIfAborted();
    if (!isSwarmError(error)) throw error;
    logger.error("failed to load project files from the backup", { error: errorText(error) });
  }
}
