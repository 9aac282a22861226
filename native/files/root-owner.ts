// Resolves a user to a UID and GID using the container's /etc/passwd and /etc/group. Blocks, so use it only in a
// Worker.

import { readFileSync } from "node:fs";
import { invalid } from "../../proto/base/errors.ts";
import { openEntry } from "../tar/entry-handle.ts";
import type { DirFd } from "../tar/layer-syscalls.ts";
import { findDirectory, resolveSymlinks } from "./root-paths.ts";

const FILE_BYTES_MAX = 16n * 1024n * 1024n;
const ID = /^\d{1,10}$/;

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/** `user` has the form name|uid[:group|gid]. */
export function ownerOf(root: DirFd, user: string): Owner {
  const [name = "", group = ""] = user.split(":");
  const account = lineOf(root, "passwd", name || "0");
  const uid = account?.[2] ?? (name || "0");
  const gid = group === "" ? (account?.[3] ?? "0") : (lineOf(root, "group", group)?.[2] ?? group);
  if (!ID.test(uid)) throw invalid(`unable to find user ${name}: no matching entries in passwd file`);
  if (!ID.test(gid)) throw invalid(`unable to find group ${group || gid}: no matching entries in group file`);
  return { uid: Number(uid), gid: Number(gid) };
}

function lineOf(root: DirFd, file: "passwd" | "group", key: string): readonly string[] | undefined {
  const parts = resolveSymlinks(root, ["etc", file]);
  using dir = findDirectory(root, parts.slice(0, -1));
  using held = dir === undefined ? undefined : openEntry(dir.fd, parts.at(-1) ?? ".");
  if (held?.stat.isFile() !== true || held.stat.size === 0n || held.stat.size > FILE_BYTES_MAX) return undefined;
  const lines = readFileSync(held.path, "utf8").split("\n");
  return lines.find((line) => line.split(":", 3).some((field, index) => index !== 1 && field === key))?.split(":");
}
