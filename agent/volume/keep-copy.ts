// Moves a task's private copy of a file into a bound file's volume (proto/model/volume/kept-copies.ts).

import { join } from "node:path";
import { DATA } from "./record.ts";
import type { StoredVolume } from "./types.ts";
import type { VolumeUsers } from "./users.ts";

export interface KeepCopyRequest {
  readonly containerId: string;
  /** The display name. */
  readonly task: string;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** The content hash of the project's file that it started as. */
  readonly content: string;
  /** Called under the volume's lock. `path` is undefined if the task has not changed the file. */
  readonly find: () => { readonly path: string | undefined; readonly hasEnded: boolean };
  /** Called under the lock, once the volume has the file. */
  readonly done: () => Promise<void>;
}

/** Call it under the volume's lock. The container becomes a user, so that nothing moves or removes the volume under it. */
export async function keepCopy(
  { ensure, users }: { readonly users: VolumeUsers; readonly ensure: () => Promise<StoredVolume> },
  { containerId, content, done, find, name, task }: KeepCopyRequest,
  signal: AbortSignal,
): Promise<void> {
  const { adoptBoundFile } = await import("./bound-file.ts");
  const volume = await ensure();
  const { hasEnded, path } = find();
  const user = users.get(containerId) ?? { containerId, task, volumes: [], hasEnded };
  if (!user.volumes.includes(name))
    await users.put({ ...user, volumes: [...user.volumes, name], written: [...(user.written ?? user.volumes), name] });
  if (path !== undefined) await adoptBoundFile(join(volume.path, DATA), { containerId, content, path }, signal);
  await done();
}
