// Reads a process's table of mounts, in the format of proc_pid_mountinfo(5).

import { readFile } from "node:fs/promises";
import { posix } from "node:path";
import { isWithin } from "../../proto/base/path.ts";

export interface HostMount {
  readonly dir: string;
  readonly type: string;
  /** "MAJOR:MINOR", which identifies the file system in every mount namespace. */
  readonly device: string;
  /** The directory of the file system that is mounted at `dir`. */
  readonly root: string;
  readonly source: string;
  /** Those of the file system, separated by commas. */
  readonly options: string;
  /** Whether mounts below it propagate to and from its peers. */
  readonly isShared: boolean;
}

/** Each comes after the one that it is mounted on. */
export type HostMounts = readonly HostMount[];

export async function readHostMounts(pid: number | "self" = "self"): Promise<HostMounts> {
  return parseHostMounts(await readFile(`/proc/${pid}/mountinfo`, "utf8"));
}

/** A mount that was moved keeps its line, so only the parents' IDs show which mounts are hidden by others. */
export function parseHostMounts(mountinfo: string): HostMounts {
  const lines = mountinfo.split("\n").flatMap(parseLine);
  const ids = new Set(lines.map(({ id }) => id));
  const children = Map.groupBy(lines, ({ id, parent }) => (parent !== id && ids.has(parent) ? parent : ""));
  const visible = [...(children.get("") ?? [])].sort((a, b) => a.mount.dir.length - b.mount.dir.length);
  // The loop also visits what it appends.
  for (const { id } of visible) {
    const siblings = children.get(id) ?? [];
    const dirs = new Set(siblings.map(({ mount }) => mount.dir));
    const isCovered = (dir: string): boolean =>
      dir !== "/" && (dirs.has(posix.dirname(dir)) || isCovered(posix.dirname(dir)));
    for (const line of siblings) if (!isCovered(line.mount.dir)) visible.push(line);
  }
  return visible.map(({ mount }) => mount);
}

/** The mount that has the path, unless the path contains a link. */
export function mountAt(path: string, mounts: HostMounts): HostMount | undefined {
  return mounts.findLast(({ dir }) => isWithin(path, dir));
}

/** Where the path is within the mount's file system. */
export function pathInMount(path: string, { dir, root }: HostMount): string {
  return posix.resolve(root, posix.relative(dir, path));
}

function parseLine(line: string): readonly { id: string; parent: string; mount: HostMount }[] {
  const fields = line
    .split(" ")
    .map((field) => field.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(parseInt(octal, 8))));
  const [id = "", parent = "", device = "", root = "", dir = ""] = fields;
  const separator = fields.indexOf("-", 6);
  const isShared = fields.slice(6, separator).some((tag) => tag.startsWith("shared:"));
  const [type = "", source = "", options = ""] = fields.slice(separator + 1);
  return dir.startsWith("/") ? [{ id, parent, mount: { dir, type, device, root, source, options, isShared } }] : [];
}
