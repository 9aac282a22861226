// The passes that copy a directory on one host: early ones while it changes, and a final one while it does not.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { type ConfinedExit, type TreeTotals, scanTree, syncFileSystem } from "../../../native/index.ts";
import type { VolumeStaging } from "../types.ts";
import { checkExit, copyLocally } from "./command.ts";
import { Mirror, isUnchanged } from "./mirror.ts";
import { canClone, cloneMissing } from "./reflinks.ts";

interface CopyRequest {
  readonly from: string;
  /** A directory for the copy and its manifests. A copy of `from` that it already has is continued. */
  readonly path: string;
  readonly room: Pick<VolumeStaging, "checkSpace">;
  /** Names the copy in errors. */
  readonly what: string;
  /** Receives the number of bytes that the current pass has copied. */
  readonly onProgress?: (bytes: number) => void;
}

export interface LocalCopy extends CopyRequest {
  readonly mirror: Mirror;
  /** Files are copied with reflinks, which take no space. */
  readonly clones: boolean;
}

/** Reflinks are used if the file system has them, unless `mayClone` is false. */
export async function openLocalCopy(
  { mayClone = true, ...request }: CopyRequest & { readonly mayClone?: boolean },
  signal: AbortSignal,
): Promise<LocalCopy> {
  const mirror = new Mirror(request.path);
  await mkdir(mirror.data, { recursive: true, mode: 0o700 });
  await mirror.open();
  return { ...request, mirror, clones: mayClone && (await canClone(join(request.path, "probe"), signal)) };
}

export async function earlyPass(copy: LocalCopy, signal: AbortSignal): Promise<void> {
  const { clones, from, mirror, room, what } = copy;
  const scanned = await scanTree(from, (manifest) => mirror.receive(manifest), signal);
  const kept = await mirror.prune({ source: "", final: false }, signal);
  await mirror.checkRoom(room, { kept, wanted: clones ? { ...scanned, allocatedBytes: 0 } : scanned, what });
  await syncFileSystem(from, signal);
  checkExit(await copyMissing(copy, scanned, signal), { final: false });
}

/** Throws the error from `changed` if the source was modified meanwhile. */
export async function finalPass(copy: LocalCopy, changed: () => Error, signal: AbortSignal): Promise<void> {
  const { from, mirror } = copy;
  const scanned = await scanTree(from, (manifest) => mirror.receive(manifest), signal);
  await mirror.prune({ source: "", final: true }, signal);
  const exit = await copyMissing(copy, scanned, signal);
  if (!(await isUnchanged(from, scanned, signal))) throw changed();
  checkExit(exit, { final: true });
}

/** rsync copies whatever could not be cloned. */
async function copyMissing(
  { clones, from, mirror, onProgress }: LocalCopy,
  scanned: TreeTotals,
  signal: AbortSignal,
): Promise<ConfinedExit> {
  if (clones) await cloneMissing({ from, to: mirror.data }, signal);
  return copyLocally(
    { from, to: mirror.data, sparse: scanned.sparseFiles > 0, ...(onProgress && { onProgress }) },
    signal,
  );
}
