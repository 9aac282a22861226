// Lets a backup read a plain volume that nothing changes, without the copy that a snapshot needs.

import { join } from "node:path";
import { measureTree, syncFileSystem } from "../../../native/index.ts";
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

interface Source {
  readonly copies: Pick<VolumeCopies, "find" | "pinned" | "whileIdle">;
  readonly name: string;
  /** Also reads a volume that containers use. It succeeds only if they change nothing meanwhile. */
  readonly evenIfUsed?: boolean;
}

/** Returns undefined if the volume needs a snapshot, also if that turns out only while it is read. */
export async function readInPlace<T>(
  { copies, evenIfUsed = false, name }: Source,
  read: (files: Files) => Promise<T>,
  parent: AbortSignal,
): Promise<T | undefined> {
  const { path, record } = copies.find(name);
  if (kindOf(record) !== "directory") return undefined;
  checkPlain(record);
  const dir = join(path, DATA);
  const attempt = async (signal: AbortSignal): Promise<T | undefined> => {
    const before = await measureTree(dir, signal);
    // A write to a mapped page changes the file's times only if the page is clean.
    if (evenIfUsed) await syncFileSystem(dir, signal);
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
  const use = (): Promise<T | undefined> => (evenIfUsed ? attempt(parent) : copies.whileIdle(name, attempt, parent));
  return copies.pinned({ name, reason: "a backup" }, use, parent);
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
