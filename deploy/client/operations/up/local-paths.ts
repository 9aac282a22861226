// Reads the local files and directories that a project binds.

import { realpathSync, statSync } from "node:fs";
import { chmod, mkdtemp, rmdir } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { cached } from "../../../../proto/base/cached.ts";
import { hasErrno } from "../../../../proto/base/errors.ts";
import type { LocalSource } from "../../../docker/compose/up/binds.ts";
import type { LocalEntry } from "../../../docker/compose/up/layout.ts";
import type { ProjectPaths } from "../stack/project-paths.ts";
import { type ScanOptions, type ScannedFiles, scanFiles } from "./scan-files.ts";

export interface LocalPaths {
  /** Takes a path relative to the project. */
  readonly inspect: (path: string) => LocalEntry;
  /** It needs consent outside the project. A missing source is an empty directory. */
  scan(source: LocalSource, skips?: ScanOptions["skips"]): Promise<ScannedFiles>;
}

export function localPaths(projectDir: string, paths: ProjectPaths, signal: AbortSignal): LocalPaths {
  const known = new Map<string, LocalEntry>();
  const inspect = (path: string): LocalEntry => cached(known, path, () => entryAt(resolve(projectDir, path)));
  const scan = async (source: LocalSource, skips?: ScanOptions["skips"]): Promise<ScannedFiles> => {
    const { kind, real } = inspect(source.path);
    paths.check(resolve(projectDir, source.path));
    if (kind !== "missing") return scanAt(real, source, { projectDir, signal, skips });
    const empty = await mkdtemp(join(tmpdir(), "tsswarm-"));
    try {
      await chmod(empty, 0o755);
      return await scanAt(empty, source, { projectDir: empty, signal });
    } finally {
      await rmdir(empty);
    }
  };
  return { inspect, scan };
}

function scanAt(path: string, { isWritable, mountPoints }: LocalSource, options: ScanOptions): Promise<ScannedFiles> {
  const exclude = mountPoints.map(({ subpath }) => join(path, subpath));
  const fileMountPoints = exclude.filter((_path, index) => mountPoints[index]?.isFile);
  return scanFiles(path, { ...options, exclude, fileMountPoints, isWritable });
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
