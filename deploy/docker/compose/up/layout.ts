// Decides which of a project's directories are volumes. All paths are relative to the project, as in "./data".
// Invariant: a path that an existing volume holds stays in that volume, whatever binds are added or removed.

import { isAbsolute, relative, resolve, sep } from "node:path";
import { projectPath } from "../../../../proto/model/volume/project-volumes.ts";
import { sortedBy } from "../location.ts";

/** What the client has at a path. */
export interface LocalEntry {
  /** A socket or a device counts as a file. */
  readonly kind: "file" | "directory" | "missing";
  /** The absolute path without symlinks. */
  readonly real: string;
}

export interface LayoutRequest {
  /** The project's absolute path. */
  readonly directory: string;
  readonly binds: readonly { readonly path: string; readonly isWritten: boolean }[];
  /** The directories that have a volume already. */
  readonly existing: readonly string[];
  readonly inspect: (path: string) => LocalEntry;
}

/** The directory of a volume, and the path between it and another one. */
export interface VolumePath {
  readonly root: string;
  readonly subpath: string;
}

export interface Layout {
  /** The one name of all paths that symlinks make the same. */
  nameOf(path: string): string;
  /** The innermost volume that holds the named path. */
  volumeOf(path: string): VolumePath | undefined;
  /** The volumes below the named path, outermost first. */
  volumesIn(path: string): readonly VolumePath[];
}

export function layoutOf({ binds, directory, existing, inspect }: LayoutRequest): Layout {
  const depth = (path: string): number => inspect(path).real.length;
  const realSubpath = (parent: string, path: string): string | undefined =>
    subpathOf({ parent: inspect(parent).real, path: inspect(path).real });
  // A file that was missing at first got a volume, which must not hide it for good.
  const kept = existing.filter((path) => inspect(path).kind !== "file").sort();
  // A symlink that leaves the project keeps its own name, because its target differs between hosts.
  const anchors = [
    ...sortedBy(kept, (path) => -depth(path)),
    ".",
    ...sortedBy([...new Set(binds.map(({ path }) => path))].sort(), depth),
  ];
  const nameOf = (path: string): string => {
    const anchor = kept.includes(path) ? path : (anchors.find((each) => realSubpath(each, path) !== undefined) ?? path);
    return pathInProject({ directory, path: resolve(directory, anchor, realSubpath(anchor, path) ?? "") });
  };
  const roots = new Set(kept);
  const volumeOf = (path: string): VolumePath | undefined => {
    // The search ends at "." and "..": a subpath from above would include the name of the checkout.
    for (let root = path; ; root = root.slice(0, root.lastIndexOf("/"))) {
      if (roots.has(root) && realSubpath(root, path) !== undefined)
        return { root, subpath: path.slice(root.length + 1) };
      if (/(^|\/)\.\.?$/.test(root) || !root.includes("/")) return undefined;
    }
  };
  const written = binds.filter(({ isWritten, path }) => isWritten && inspect(path).kind !== "file");
  for (const path of written.map((bind) => nameOf(bind.path)).sort()) if (volumeOf(path) === undefined) roots.add(path);
  const volumesIn = (path: string): readonly VolumePath[] => {
    const all = [...roots].map((root) => ({
      root,
      subpath: subpathOf({ parent: resolve(directory, path), path: resolve(directory, root) }) ?? "",
    }));
    return sortedBy(all, ({ subpath }) => subpath).filter(({ subpath }) => subpath !== "");
  };
  return { nameOf, volumeOf, volumesIn };
}

/** Converts an absolute path. */
export function pathInProject({ directory, path }: Readonly<Record<"directory" | "path", string>>): string {
  return projectPath(relative(directory, path).replaceAll(sep, "/"));
}

/** Takes absolute paths. Returns "" for the parent itself, and undefined for a path outside it. */
export function subpathOf({ parent, path }: Readonly<Record<"parent" | "path", string>>): string | undefined {
  const inner = relative(parent, path);
  return inner.split(sep)[0] === ".." || isAbsolute(inner) ? undefined : inner.replaceAll(sep, "/");
}
