// The directories of RUN --mount=type=cache, which persist between builds.

import { existsSync } from "node:fs";
import { chmod, chown, lstat, mkdir, rename } from "node:fs/promises";
import { dirname } from "node:path";
import { cached } from "../../../proto/base/cached.ts";
import { invalid } from "../../../proto/base/errors.ts";
import { mountKey } from "../cache/keys.ts";
import type { Job } from "../job.ts";
import type { Access, MountOf, RunMount } from "../plan/types.ts";
import type { SelectedPath } from "../types.ts";

/** Returns the mount's directory. A new one is populated from `seed`. */
export async function openCacheMount(
  job: Job,
  mount: MountOf<"cache">,
  seed: SelectedPath | undefined,
): Promise<string> {
  const { cache, clock, records, signal, used } = job;
  const id = mountKey(job.request, mount);
  if (job.preview !== undefined) return cached(job.preview.mounts, id, () => populate(job, mount, seed));
  const description = `cached mount ${mount.target} with id "${mount.id}"`;
  const record =
    records.get(id) ??
    ({ id, quickKey: id, type: "exec.cachemount", description, sizeBytes: 0, createdAtMs: clock.now() } as const);
  used.note(record);
  const path = await cache.dirOf(id);
  const make = async (): Promise<void> => {
    if (existsSync(path)) return;
    const made = await populate(job, mount, seed);
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    await rename(made, path);
  };
  await cache.inTurn(path, make, signal);
  return path;
}

async function populate(job: Job, mount: MountOf<"cache">, seed: SelectedPath | undefined): Promise<string> {
  const made = await (seed?.place({ isWritable: true }, job.signal) ?? job.newDirectory());
  if (!(await lstat(made)).isDirectory()) throw invalid(`the source of cache mount ${mount.target} is not a directory`);
  if (seed === undefined) await setAccess(made, mount.access);
  return made;
}

/** Locks the mounts that are not shared. All steps lock in the same order, which prevents deadlocks. */
export function withCacheLocks(
  { cache, request, signal }: Job,
  mounts: readonly RunMount[],
  action: () => Promise<void>,
): Promise<void> {
  const keys = new Set(
    mounts.flatMap((mount) => (mount.kind === "cache" && !mount.isShared ? mountKey(request, mount) : [])),
  );
  return [...keys].sort().reduce((inner, key) => () => cache.inTurn(key, inner, signal), action)();
}

export async function setAccess(path: string, { gid, mode, uid }: Access): Promise<void> {
  await chown(path, uid, gid);
  await chmod(path, mode);
}
