// The directory of segment files, named `<first index>-<key id>.seg`, and their keys. Each file has its own key, which
// is removed after the file. The key ring is separate from the log's, because the log drops keys that it does not use.
// Calls must not overlap.

import type { Disk } from "../../../proto/base/disk.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { SegmentBlock, SegmentSpan } from "../../../proto/gen/history-segments.ts";
import { LockedFileError } from "../../../proto/base/envelope.ts";
import { KeyRing, type KeyRingOptions } from "../../persistence/replication/storage/key-ring.ts";
import { failureText } from "./failure.ts";
import { SegmentFile } from "./segment-file.ts";

export interface HistoryDirectory {
  readonly disk: Disk;
  readonly dir: string;
  readonly random: Random;
  readonly logger: Logger;
  readonly raftId: number;
  readonly lock?: KeyRingOptions["lock"];
}

export interface LoadedFile {
  readonly file: SegmentFile;
  readonly span: SegmentSpan;
}

/** Removes files that hold nothing from this log. Files that fail with a disk error are left for the next start. */
export async function loadFiles(dir: HistoryDirectory, lastIndex: number): Promise<readonly LoadedFile[]> {
  const found: LoadedFile[] = [];
  const warn = (error: unknown): undefined => {
    dir.logger.warn("failed to read history", { error: failureText(error) });
  };
  const load = async (file: SegmentFile): Promise<void> => {
    const span = await file.load();
    if (span !== undefined && span.lastIndex <= lastIndex) found.push({ file, span });
    else await discard(dir, file.path);
  };
  const listed = await list(dir).catch(warn);
  for (const file of listed?.files ?? []) await load(file).catch(warn);
  return found;
}

export async function createFile(
  directory: HistoryDirectory,
  span: SegmentSpan,
  blocks: Iterable<SegmentBlock>,
): Promise<SegmentFile> {
  const { disk, dir } = directory;
  const key = await (await list(directory)).keys.current();
  const file = new SegmentFile({ ...directory, key, path: `${dir}/${span.baseIndex}-${key.id}.seg` });
  await file.create(blocks);
  try {
    await disk.syncDir(dir);
  } catch (error) {
    await disk.remove(file.path);
    throw error;
  }
  return file;
}

/** Encrypts the key ring as the lock now requires. */
export async function rewriteKeys(directory: HistoryDirectory): Promise<void> {
  await (await list(directory)).keys.rewrite();
  // `list` may have removed a temporary key ring.
  await directory.disk.syncDir(directory.dir);
}

async function list(
  directory: HistoryDirectory,
): Promise<{ readonly keys: KeyRing; readonly files: readonly SegmentFile[] }> {
  const { disk, dir } = directory;
  await disk.makeDir(dir);
  const keys = await KeyRing.open(directory).catch(async (error: unknown) => {
    if (!isSwarmError(error) || error instanceof LockedFileError) throw error;
    await discard(directory, `${dir}/keys.json`);
    return KeyRing.open(directory);
  });
  const files: SegmentFile[] = [];
  for (const name of await disk.list(dir)) {
    const path = `${dir}/${name}`;
    if (name.endsWith(".tmp")) await disk.remove(path);
    const keyId = /^\d+-(\d+)\.seg$/.exec(name)?.[1];
    try {
      if (keyId !== undefined)
        files.push(new SegmentFile({ ...directory, path, key: keys.find(Number(keyId), { path }) }));
    } catch {
      // The file's key is lost.
      await discard(directory, path);
    }
  }
  return { keys, files };
}

function discard({ disk, logger }: HistoryDirectory, path: string): Promise<void> {
  logger.warn("removing a history file that is corrupt or from an earlier membership", { path });
  return disk.remove(path);
}
