// Decides whether a volume that is removed or replaced goes to the trash. In doubt, it does.

import { lstat } from "node:fs/promises";
import { join } from "node:path";
import { unlessMissing } from "../../../proto/base/disk.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { isExternal, kindOf } from "../backends.ts";
import { countContents } from "../backup/contents.ts";
import { isSpare } from "../copy-rules.ts";
import { DATA, RECORD_FILE, type VolumeRecord, copyOf } from "../record.ts";
import type { StoredVolume, VolumeBackend } from "../types.ts";

interface Question {
  readonly volume: StoredVolume;
  readonly backend: VolumeBackend;
  /** A current copy of the same lineage is known to exist. */
  readonly hasSuccessor: boolean;
}

/** Call it before the volume is detached. */
export async function isWorthKeeping(
  { backend, hasSuccessor, volume }: Question,
  signal: AbortSignal,
): Promise<boolean> {
  const { path, record } = volume;
  if (isExternal(record) || isStandalone(record)) return false;
  // Removing a symlink to another disk deletes no files.
  if ((await lstat(path).catch(unlessMissing))?.isDirectory() !== true) return false;
  try {
    if (hasSuccessor && isSpare(record) && copyOf(record).diverged !== true)
      return (await backend.hasKept?.(volume, signal)) === true;
    if (record.containerId !== "" && kindOf(record) === "directory") await checkAsFilled(path, signal);
    else return (await backend.hasData(volume)) || (await backend.hasPast?.(volume, signal)) === true;
    return false;
  } catch {
    // What has changed or cannot be read counts as data.
    signal.throwIfAborted();
    return kindOf(record) !== "directory" || backend.hasData(volume);
  }
}

function isStandalone({ copy, labels, usedBy }: VolumeRecord): boolean {
  return usedBy === "standalone" && copy === undefined && !(STACK_LABEL in labels);
}

/** Throws if a task has written to its anonymous volume, whose record is touched after the image's files are copied. */
async function checkAsFilled(path: string, signal: AbortSignal): Promise<void> {
  const filled = await lstat(join(path, RECORD_FILE), { bigint: true });
  const check = (_path: unknown, { ctimeNs }: { readonly ctimeNs: bigint }): void => {
    if (ctimeNs > filled.ctimeNs) throw preconditionError("the volume has changed");
  };
  check(path, await lstat(join(path, DATA), { bigint: true }));
  await countContents(join(path, DATA), signal, check);
}
