// Resolves a container's user and additional groups. As in Docker, numbers are used as given and names are looked up in
// the image's /etc/passwd and /etc/group.

import { lstat, readFile } from "node:fs/promises";
import { join } from "node:path";
import { errnoOf, invalid } from "../../../proto/base/errors.ts";
import { cleanPath } from "../../../proto/base/path.ts";

const GROUP_ID_MAX = 0x7fffffff;
const FILE_BYTES_MAX = 1_048_576;

/**
 * Returns IDs as strings, in the given order. Throws InvalidArgument for a name that the image lacks. `layers` is
 * topmost first.
 */
export async function groupIds(
  names: readonly string[],
  image: { readonly ref: string; readonly layers: readonly string[] },
): Promise<readonly string[]> {
  if (names.every(isNumber)) return names;
  const groups = new Map<string, string>();
  for (const line of (await etcFile(image.layers, "group")).split("\n")) {
    const [name = "", , id = ""] = line.split(":");
    if (name !== "" && isNumber(id) && !groups.has(name)) groups.set(name, id);
  }
  return names.map((name) => {
    const id = isNumber(name) ? name : groups.get(name);
    if (id !== undefined) return id;
    throw invalid(
      `Unable to find group ${name}: no matching entries in the group file of image ${image.ref}; use an existing group or a numeric ID`,
    );
  });
}

/** The IDs for "USER[:GROUP]", as the shim finds them. Undefined if the image lacks a name. */
export async function userIds(
  text: string,
  layers: readonly string[],
): Promise<Readonly<Record<"uid" | "gid", number>> | undefined> {
  const find = async (file: "group" | "passwd", key: string): Promise<readonly string[] | undefined> =>
    (await etcFile(layers, file))
      .split("\n")
      .map((line) => line.split(":"))
      .find((fields) => fields[isNumber(key) ? 2 : 0] === key);
  const [name = "", group = ""] = text.split(":");
  const user = name || "0";
  const [, , uid = user, primary = "0"] = (await find("passwd", user)) ?? [];
  const gid = group === "" ? primary : ((await find("group", group))?.[2] ?? group);
  return isNumber(uid) && isNumber(gid) ? { uid: Number(uid), gid: Number(gid) } : undefined;
}

/** The IDs of the only user other than root who owns any of the image's VOLUME directories. */
export async function volumeOwner(paths: readonly string[], layers: readonly string[]): ReturnType<typeof userIds> {
  const owners = new Set(await Promise.all(paths.map((path) => ownerOf(path, layers))));
  owners.delete(0);
  return owners.size === 1 ? userIds([...owners].join(), layers) : undefined;
}

/** Returns 0 if there is no such directory. It follows no symlink, which could point outside the image. */
async function ownerOf(path: string, layers: readonly string[]): Promise<number> {
  for (const layer of layers) {
    let [at, found] = [layer, await kindOf(layer)];
    for (const name of cleanPath(path).split("/"))
      if (found?.isDirectory() === true) found = await kindOf((at = join(at, name)));
    if (found !== undefined) return found.isDirectory() ? Number(found.uid) : 0;
  }
  return 0;
}

function isNumber(text: string): boolean {
  return /^\d{1,10}$/.test(text) && Number(text) <= GROUP_ID_MAX;
}

/**
 * Reads the file from the topmost layer that has one. Symlinks and special files are treated as empty, because they
 * could point outside the image.
 */
async function etcFile(layers: readonly string[], name: "group" | "passwd"): Promise<string> {
  for (const layer of layers) {
    const path = join(layer, "etc", name);
    const [dir, file] = [await kindOf(join(layer, "etc")), await kindOf(path)];
    if (dir === undefined || (dir.isDirectory() && file === undefined)) continue;
    if (!dir.isDirectory() || file?.isFile() !== true || file.size > FILE_BYTES_MAX) return "";
    return readFile(path, "utf8");
  }
  return "";
}

async function kindOf(path: string): Promise<Awaited<ReturnType<typeof lstat>> | undefined> {
  try {
    return await lstat(path);
  } catch (error) {
    const code = errnoOf(error);
    if (code === "ENOENT" || code === "ENOTDIR") return undefined;
    throw error;
  }
}
