// Atomic file replacement: write a temporary file, then rename it, so that readers see the old or the new content and never a mix.

import { renameSync, writeFileSync } from "node:fs";
import { open, rename, rm, writeFile } from "node:fs/promises";
import { dirname } from "node:path";

type Content = string | Uint8Array | AsyncIterable<Uint8Array>;

export interface AtomicOptions {
  /**
   * true: the new file survives a power failure. "data": the directory is not synced, so a power failure leaves the old or the new file.
   * false: the file survives a process crash, but a power failure can leave it empty.
   */
  readonly sync: boolean | "data";
  /** Must be in the same directory. Default: `<path>.tmp`. It is not removed if the write fails. */
  readonly temporary?: string;
  /** Default: 0600. */
  readonly mode?: number;
  /** Never reuse an existing temporary file, which could be a symlink or have a different mode. */
  readonly exclusive?: boolean;
  readonly owner?: { readonly uid: number; readonly gid: number } | undefined;
}

export interface DurableFile {
  readonly path: string;
  /** Must be in the same directory. */
  readonly temporary: string;
  readonly bytes: Uint8Array;
}

/** Concurrent writes to one path need different temporary names. */
export async function writeAtomic(path: string, content: Content, options: AtomicOptions): Promise<void> {
  const { temporary = `${path}.tmp` } = options;
  await writeTemporary(temporary, content, options);
  await rename(temporary, path);
  if (options.sync === true) await syncDirectory(dirname(path));
}

/** The blocking form of `writeAtomic` with `sync: false`. */
export function writeAtomicBlocking(path: string, content: string, temporary: string = `${path}.tmp`): void {
  writeFileSync(temporary, content, { mode: 0o600 });
  renameSync(temporary, path);
}

/**
 * `writeAtomic` with `sync: true` for several files, in two rounds of syncs however many there are. The files are renamed in order, so
 * after a power failure earlier files are at least as new as later ones.
 */
export async function writeAllDurably(files: readonly DurableFile[]): Promise<void> {
  await Promise.all(files.map(({ bytes, temporary }) => writeTemporary(temporary, bytes, { sync: true })));
  for (const { path, temporary } of files) await rename(temporary, path);
  await Promise.all([...new Set(files.map(({ path }) => dirname(path)))].map(syncDirectory));
}

async function writeTemporary(path: string, content: Content, options: AtomicOptions): Promise<void> {
  const { exclusive = false, mode = 0o600, owner, sync } = options;
  if (exclusive) await rm(path, { force: true });
  await using handle = await open(path, exclusive ? "wx" : "w", mode);
  await writeFile(handle, content);
  if (owner !== undefined) await handle.chown(owner.uid, owner.gid);
  if (sync !== false) await handle.sync();
}

/** Makes a directory's entries durable. Windows, where only the CLI runs, cannot do that. */
export async function syncDirectory(path: string): Promise<void> {
  if (process.platform === "win32") return;
  await using handle = await open(path, "r");
  await handle.sync();
}
