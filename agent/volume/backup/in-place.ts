// Lets a backup read a plain volume that nothing uses, without the copy that a snapshot needs.

import { join } from "node:path";
import { measureTree } from "../../../native/index.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { kindOf } from "../backends.ts";
import { DATA } from "../record.ts";
import { disturbed } from "../rsync/freeze.ts";
import { isUnchanged } from "../rsync/mirror.ts";
import { checkPlain } from "../rsync/plain.ts";
import type { VolumeCopies } from "../types.ts";
import { countContents } from "./contents.ts";

const OPEN_LINKS_MAX = 1_000_000;

export interface Files {
  readonly dir: string;
  readonly signal: AbortSignal;
  /** Rejects if what was read is not from one instant. */
  readonly verify?: () => Promise<void>;
}

/** Returns undefined if the volume needs a snapshot, also if that turns out only while it is read. */
export async function readInPlace<T>(
  { copies, name }: { readonly copies: Pick<VolumeCopies, "find" | "pinned" | "whileIdle">; readonly name: string },
  read: (files: Files) => Promise<T>,
  parent: AbortSignal,
): Promise<T | undefined> {
  const { path, record } = copies.find(name);
  if (kindOf(record) !== "directory") return undefined;
  checkPlain(record);
  const dir = join(path, DATA);
  const attempt = async (signal: AbortSignal): Promise<T | undefined> => {
    const before = await measureTree(dir, signal);
    // Processes on the host, and containers with a bind mount, can still write.
    const verify = async (): Promise<void> => {
      if (!(await isUnchanged(dir, before, signal))) throw disturbed("the volume changed while it was read");
    };
    try {
      return (await isSelfContained(dir, before.entries, signal)) ? await read({ dir, signal, verify }) : undefined;
    } catch (error) {
      if (isSwarmError(error, "OutOfSequence") || !(await isUnchanged(dir, before, signal))) return undefined;
      throw error;
    }
  };
  return copies.pinned({ name, reason: "a backup" }, () => copies.whileIdle(name, attempt, parent), parent);
}

/** With a mount inside or a hard link from outside, the counts would differ from those of the restored files. */
async function isSelfContained(dir: string, measured: number, signal: AbortSignal): Promise<boolean> {
  let entries = 1;
  const unseenNames = new Map<bigint, bigint>();
  await countContents(dir, signal, (_, stat) => {
    entries += 1;
    if (!stat.isFile() || unseenNames.size > OPEN_LINKS_MAX) return;
    const left = (unseenNames.get(stat.ino) ?? stat.nlink) - 1n;
    if (left === 0n) unseenNames.delete(stat.ino);
    else unseenNames.set(stat.ino, left);
  });
  return entries === measured && unseenNames.size === 0;
}
