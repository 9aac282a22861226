// The folder of the segments' files, `<first index>-<key id>.seg`, and their keys. Each file has a key of its own, which goes after it.
// The ring is not the log's: the log drops every key that it does not use itself. One call at a time.

import type { Disk } from "../../proto/base/disk.ts";
import { isSwarmError } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import type { Random } from "../../proto/base/random.ts";
import type { SegmentBlock, SegmentSpan } from "../../proto/gen/history-segments.ts";
import { KeyRing } from "../replication/seal-keys.ts";
import { failureText } from "./failure.ts";
import { SegmentFile } from "./segment-file.ts";

export interface Folder {
  readonly disk: Disk;
  readonly dir: string;
  readonly random: Random;
  readonly logger: Logger;
  readonly raftId: number;
}

export interface FoundFile {
  readonly file: SegmentFile;
  readonly span: SegmentSpan;
}

/** Files that hold nothing of this log are removed; what the disk refuses is left for the next start. */
export async function loadFiles(folder: Folder, lastIndex: number): Promise<readonly FoundFile[]> {
  const found: FoundFile[] = [];
  const warn = (error: unknown): undefined => {
    folder.logger.warn("history cannot be read", { error: failureText(error) });
  };
  const load = async (file: SegmentFile): Promise<void> => {
    const span = await file.load();
    if (span !== undefined && span.lastIndex <= lastIndex) found.push({ file, span });
    else await discard(folder, file.path);
  };
  const listed = await list(folder).catch(warn);
  for (const file of listed?.files ?? []) await load(file).catch(warn);
  return found;
}

export async function createFile(
  folder: Folder,
  span: SegmentSpan,
  blocks: Iterable<SegmentBlock>,
): Promise<SegmentFile> {
  const { disk, dir } = folder;
  const key = await (await list(folder)).keys.current();
  const file = new SegmentFile({ ...folder, key, path: `${dir}/${span.baseIndex}-${key.id}.seg` });
  await file.create(blocks);
  try {
    await disk.syncDir(dir);
  } catch (error) {
    await disk.remove(file.path);
    throw error;
  }
  return file;
}

async function list(folder: Folder): Promise<{ readonly keys: KeyRing; readonly files: readonly SegmentFile[] }> {
  const { disk, dir } = folder;
  await disk.makeDir(dir);
  const keys = await KeyRing.open(folder).catch(async (error: unknown) => {
    if (!isSwarmError(error)) throw error;
    await discard(folder, `${dir}/keys.json`);
    return KeyRing.open(folder);
  });
  const files: SegmentFile[] = [];
  for (const name of await disk.list(dir)) {
    const path = `${dir}/${name}`;
    if (name.endsWith(".tmp")) await disk.remove(path);
    const keyId = /^\d+-(\d+)\.seg$/.exec(name)?.[1];
    try {
      if (keyId !== undefined)
        files.push(new SegmentFile({ ...folder, path, key: keys.find(Number(keyId), { path }) }));
    } catch {
      // Its key is lost.
      await discard(folder, path);
    }
  }
  return { keys, files };
}

function discard({ disk, logger }: Folder, path: string): Promise<void> {
  logger.warn("a file of the history is damaged, or of an earlier membership, and is removed", { path });
  return disk.remove(path);
}
