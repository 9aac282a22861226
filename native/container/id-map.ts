// The range of host IDs behind a user namespace, and the translation between its IDs and the host's.

import { invalid } from "../../proto/base/errors.ts";

/** The container's IDs from 0 to `size` - 1 are the host's IDs from `uid` and `gid` on. */
export interface IdMap {
  readonly uid: number;
  readonly gid: number;
  readonly size: number;
}

export type IdKind = "uid" | "gid";

/** What the kernel shows for an ID that is not mapped. */
const NOBODY = 65_534;

/** Without a map, IDs are the host's. Throws InvalidArgument for an ID beyond the range. */
export function hostId(map: IdMap | undefined, kind: IdKind, id: number): number {
  if (map === undefined) return id;
  if (id >= 0 && id < map.size) return map[kind] + id;
  throw invalid(`${kind} ${id} is outside the user namespace: use an ID below ${map.size}, or --userns host`);
}

export function containerId(map: IdMap | undefined, kind: IdKind, id: number): number {
  if (map === undefined) return id;
  return id >= map[kind] && id - map[kind] < map.size ? id - map[kind] : NOBODY;
}

/** Translates both IDs of a file's owner, and keeps the other fields. */
export function withHostOwner<T extends Readonly<Record<IdKind, number>>>(map: IdMap | undefined, owned: T): T {
  return { ...owned, uid: hostId(map, "uid", owned.uid), gid: hostId(map, "gid", owned.gid) };
}
