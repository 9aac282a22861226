// Finds the node's range of host IDs for user namespaces: the built-in one, or a user's subordinate IDs.

import type { IdMap } from "../../../native/index.ts";
import { invalid } from "../../../proto/base/errors.ts";
import { readBounded } from "../host-files.ts";

/** Above the ranges of useradd, SSSD and systemd's containers, and below 2^31, which some programs mishandle. */
export const DEFAULT_ID_MAP: IdMap = { uid: 2_100_000_000, gid: 2_100_000_000, size: 10_000_000 };

/** The user that dockerd creates for "default". */
const DOCKER_USER = "dockremap";
/** Images use IDs up to nobody's, 65534, and so do the host's own accounts. */
const ORDINARY_IDS = 65_536;
const IDS_END = 2 ** 32 - 1;

type Read = (path: string) => Promise<string>;

interface Range {
  readonly first: number;
  readonly size: number;
}

/** `remap` is the value of --userns-remap: default or USER[:GROUP]. Throws InvalidArgument. */
export async function remapRange(remap: string, read: Read = readBounded): Promise<IdMap> {
  const [, user, group = user] = /^([^:\s]+)(?::([^:\s]+))?$/.exec(remap === "default" ? DOCKER_USER : remap) ?? [];
  const wrong = (why: string): Error => invalid(`invalid --userns-remap "${remap}": ${why}`);
  if (user === undefined || group === undefined) throw wrong("it must be default, USER or USER:GROUP");
  const uids = firstRange(await read("/etc/subuid"), aliases(await read("/etc/passwd"), user));
  const accounts = await read(remap.includes(":") ? "/etc/group" : "/etc/passwd");
  const gids = firstRange(await read("/etc/subgid"), aliases(accounts, group));
  if (remap === "default" && uids === undefined && gids === undefined) return DEFAULT_ID_MAP;
  const checked = (range: Range | undefined, { file, name }: Record<"file" | "name", string>): Range => {
    if (range === undefined)
      throw wrong(`${file} has no range for ${name}; add a line such as "${name}:1000000:65536", or use "default"`);
    if (range.first < ORDINARY_IDS || range.size < ORDINARY_IDS || range.first + range.size > IDS_END)
      throw wrong(
        `the range of ${name} in ${file} must have at least ${ORDINARY_IDS} IDs, from ${ORDINARY_IDS} up to 2^32`,
      );
    return range;
  };
  const ofUser = checked(uids, { file: "/etc/subuid", name: user });
  const ofGroup = checked(gids, { file: "/etc/subgid", name: group });
  return { uid: ofUser.first, gid: ofGroup.first, size: Math.min(ofUser.size, ofGroup.size) };
}

/** Both the flag and the files may give an account by name or by ID. */
function aliases(accounts: string, ref: string): readonly string[] {
  const found = rows(accounts).find(([name, , id]) => name === ref || id === ref);
  return [ref, found?.[0] ?? ref, found?.[2] ?? ref];
}

function firstRange(text: string, names: readonly string[]): Range | undefined {
  const row = rows(text).find(([name = "", ...numbers]) => names.includes(name) && /^\d+:\d+$/.test(numbers.join(":")));
  return row && { first: Number(row[1]), size: Number(row[2]) };
}

function rows(text: string): readonly (readonly string[])[] {
  return text.split("\n").map((line) => line.trim().split(":"));
}
