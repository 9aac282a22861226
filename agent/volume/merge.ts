// Carries what a new image or project has changed over to a volume that tasks have written to.
// Invariant: only what the earlier version put there is replaced or removed, so nothing that a task wrote is lost.

import { chmod, lchown, lstat, rename, rm, rmdir } from "node:fs/promises";
import { posix } from "node:path";
import { hasErrno } from "../../proto/base/errors.ts";
import { countContents } from "./backup/contents.ts";
import { entryOf, pathIn } from "./image-files.ts";
import {
  type Access,
  DIRECTORY,
  type Entry,
  type FileList,
  companionsOf,
  isSameAccess,
  isSameEntry,
} from "../../proto/model/volume/file-list.ts";

export type Step =
  | { readonly kind: "replace"; readonly name: string; readonly access: Access | undefined }
  | { readonly kind: "set access"; readonly name: string; readonly access: Access }
  | { readonly kind: "remove" | "remove if empty"; readonly name: string };

export interface MergePlan {
  /** A directory comes before what it holds. */
  readonly steps: readonly Step[];
  /** What both a task and the new image have changed. The steps leave these paths alone. */
  readonly conflicts: readonly string[];
}

interface Versions {
  readonly before: FileList;
  readonly after: FileList;
  readonly reader: VolumeReader;
  /** Paths such as "/app.conf". The runtime creates them empty, which is no change. */
  readonly mountPoints?: readonly string[];
}

export interface VolumeReader {
  /** Every parent of the name is known to be a directory. */
  entryAt(name: string): Promise<(Entry & { readonly isEmptyFile?: boolean }) | undefined>;
  namesBelow(name: string): Promise<readonly string[]>;
}

/** Reads only the paths at which the images differ, so a database in an empty directory costs nothing. */
export async function planMerge(versions: Versions, signal: AbortSignal): Promise<MergePlan> {
  const { after, before } = versions;
  const volume = new VolumeFiles(versions);
  const [steps, conflicts, settled]: [Step[], string[], Set<string>] = [[], [], new Set()];
  const isSettled = (name: string): boolean => name !== "/" && (settled.has(name) || isSettled(posix.dirname(name)));
  for (const name of [...new Set([...before.keys(), ...after.keys()])].sort()) {
    const [old, next] = [before.get(name), after.get(name)];
    if (isSameEntry(old, next) || isSettled(name)) continue;
    signal.throwIfAborted();
    const own = await volume.at(name);
    if (next !== undefined && old?.content === next.content) {
      // An image with an empty directory leaves all of it to the program, including its owner.
      if (own?.content !== next.content || !isSameAccess(own, old) || after.size === 1) continue;
      const kind = own.content === DIRECTORY ? "set access" : "replace";
      steps.push(kind === "replace" ? { kind, name, access: undefined } : { kind, name, access: next });
    } else if (own?.content === next?.content) continue;
    else if (own?.content === DIRECTORY && old?.content === DIRECTORY && next === undefined)
      steps.push({ kind: "remove if empty", name });
    else {
      settled.add(name);
      // Many programs take ownership of their files when they start.
      const access = isSameAccess(old, next) && !isSameAccess(own, old) ? own : undefined;
      if (await volume.hasChanged(name)) conflicts.push(name);
      else steps.push(next === undefined ? { kind: "remove", name } : { kind: "replace", name, access });
    }
  }
  return { steps, conflicts };
}

/**
 * A rollback fails only if it must. After a conflict, the files may be one database, so none is removed, and none is
 * replaced beside a changed one that the earlier image also has. The remaining conflicts stand in the way.
 */
export function asRollback({ conflicts, steps }: MergePlan, after: FileList): MergePlan {
  if (conflicts.length === 0) return { conflicts, steps };
  const left = steps.filter(({ name }) => after.has(name));
  const isMixed = left.some(({ kind }) => kind === "replace");
  return { steps: left, conflicts: isMixed ? conflicts.filter((name) => after.has(name)) : [] };
}

/** Moves files out of `image`. Nothing else may use `root`, whose files may be hardlinks to those of the volume. */
export async function applyMerge(
  { steps }: MergePlan,
  { image, root }: Readonly<Record<"image" | "root", string>>,
  signal: AbortSignal,
): Promise<void> {
  for (const step of steps.toReversed()) {
    signal.throwIfAborted();
    const path = pathIn(root, step.name);
    if (step.kind === "remove if empty")
      await rmdir(path).catch((error: unknown) => {
        if (!hasErrno(error, "ENOTEMPTY")) throw error;
      });
    else if (step.kind !== "set access") await rm(path, { recursive: true, force: true });
    if (step.kind === "replace") await rename(pathIn(image, step.name), path);
    if (!("access" in step) || step.access === undefined) continue;
    await lchown(path, step.access.uid, step.access.gid);
    if (!(await lstat(path)).isSymbolicLink()) await chmod(path, step.access.mode);
  }
}

/** Reads an image's volume, whose data is at `root`. */
export function imageVolume(root: string, signal: AbortSignal): VolumeReader {
  return {
    async entryAt(name) {
      const path = pathIn(root, name);
      const stat = await lstat(path, { bigint: true });
      return { ...(await entryOf(path, stat, signal)), isEmptyFile: stat.isFile() && stat.size === 0n };
    },
    async namesBelow(name) {
      const names: string[] = [];
      await countContents(pathIn(root, name), signal, (path) => {
        names.push(path.toString("latin1", Buffer.byteLength(root)));
      });
      return names;
    },
  };
}

/** Looks up single paths of the volume, never through a symlink. */
class VolumeFiles {
  readonly #versions: Versions;
  readonly #known = new Map<string, Entry | undefined>();

  constructor(versions: Versions) {
    this.#versions = versions;
  }

  async at(name: string): Promise<Entry | undefined> {
    if (!this.#known.has(name)) this.#known.set(name, await this.#read(name));
    return this.#known.get(name);
  }

  /** Whether a task has changed more than the owner and mode of the path, or of anything below it. */
  async hasChanged(name: string): Promise<boolean> {
    const { before, reader } = this.#versions;
    const differs = async (each: string): Promise<boolean> =>
      (await this.at(each))?.content !== before.get(each)?.content;
    if (!(await this.#hasParent(name))) return true;
    const isDirectory = (await this.at(name))?.content === DIRECTORY && before.get(name)?.content === DIRECTORY;
    const related = [name, ...companionsOf(name), ...(isDirectory ? await reader.namesBelow(name) : [])];
    for (const each of related) if (await differs(each)) return true;
    return false;
  }

  async #hasParent(name: string): Promise<boolean> {
    return name === "/" || (await this.at(posix.dirname(name)))?.content === DIRECTORY;
  }

  async #read(name: string): Promise<Entry | undefined> {
    const { before, mountPoints = [], reader } = this.#versions;
    if (!(await this.#hasParent(name))) return undefined;
    try {
      const found = await reader.entryAt(name);
      if (found === undefined) return undefined;
      const { isEmptyFile = false, ...entry } = found;
      const isStub = isEmptyFile && !before.has(name) && mountPoints.includes(Buffer.from(name, "latin1").toString());
      return isStub ? undefined : entry;
    } catch (error) {
      if (hasErrno(error, "ENOENT") || hasErrno(error, "ENAMETOOLONG")) return undefined;
      throw error;
    }
  }
}
