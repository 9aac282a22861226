// Reads the local files and directories that a project binds.

import { realpathSync, statSync } from "node:fs";
import { chmod, mkdtemp, rmdir } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { cached } from "../../../../proto/base/cached.ts";
import { errorText, hasErrno, isSwarmError } from "../../../../proto/base/errors.ts";
import type { StackScope } from "../../../docker/compose/stack/scope.ts";
import type { LocalSource } from "../../../docker/compose/up/binds.ts";
import type { LocalEntry } from "../../../docker/compose/up/layout.ts";
import type { ProjectPaths } from "../stack/project-paths.ts";
import { type PackedFiles, packFiles } from "./pack-files.ts";
import type { ReadOptions } from "./read-files.ts";
import { type ScannedFiles, scanFiles } from "./scan-files.ts";

export interface LocalPaths {
  /** Takes a path relative to the project. */
  readonly inspect: (path: string) => LocalEntry;
  /** It needs consent outside the project. A missing source is an empty directory. */
  pack(source: LocalSource): Promise<PackedFiles>;
  /** Like `pack`, for a directory whose files are compared. */
  scan(source: LocalSource, skips?: ReadOptions["skips"]): Promise<ScannedFiles>;
}

export type LocalScope = StackScope & { readonly local: LocalPaths };

export function localPaths(projectDir: string, paths: ProjectPaths, signal: AbortSignal): LocalPaths {
  const known = new Map<string, LocalEntry>();
  const inspect = (path: string): LocalEntry => cached(known, path, () => entryAt(resolve(projectDir, path)));
  const read = async <T>(
    source: LocalSource,
    reader: (path: string, options: ReadOptions) => Promise<T>,
  ): Promise<T> => {
    const { kind, real } = inspect(source.path);
    paths.check(resolve(projectDir, source.path));
    if (kind !== "missing") return reader(real, { ...optionsFor(real, source), projectDir, signal });
    const empty = await mkdtemp(join(tmpdir(), "tsswarm-"));
    try {
      await chmod(empty, 0o755);
      return await reader(empty, { ...optionsFor(empty, source), projectDir: empty, signal });
    } finally {
      await rmdir(empty);
    }
  };
  return {
    inspect,
    pack: (source) => read(source, packFiles),
    scan: (source, skips) => read(source, (path, options) => scanFiles(path, { ...options, skips })),
  };
}

/** Adds an obstacle for each source that cannot be stored, and leaves it out. */
export async function packAll(
  sources: readonly LocalSource[],
  { local, obstacles }: LocalScope,
): Promise<ReadonlyMap<LocalSource, PackedFiles>> {
  const packed = new Map<LocalSource, PackedFiles>();
  for (const source of sources)
    try {
      packed.set(source, await local.pack(source));
    } catch (error) {
      if (!isSwarmError(error) || isSwarmError(error, "Cancelled")) throw error;
      obstacles.add(source.at, errorText(error));
    }
  return packed;
}

function optionsFor(path: string, { isWritable, mountPoints }: LocalSource): ReadOptions {
  const exclude = mountPoints.map(({ subpath }) => join(path, subpath));
  return { exclude, fileMountPoints: exclude.filter((_path, index) => mountPoints[index]?.isFile), isWritable };
}

function entryAt(path: string): LocalEntry {
  try {
    return { kind: statSync(path).isDirectory() ? "directory" : "file", real: realpathSync.native(path) };
  } catch (error) {
    // What cannot be read must not pass for empty. A scan reports the error, if the content is needed.
    const real = dirname(path) === path ? path : join(entryAt(dirname(path)).real, basename(path));
    return { kind: hasErrno(error, "ENOENT") ? "missing" : "directory", real };
  }
}
