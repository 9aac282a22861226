// Replaces the files of an idle home together with its labels. The change is made in another subvolume (next.ts), so a
// crash, a snapshot and a replica see either all of it or none.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { syncFileSystem } from "../../../../native/index.ts";
import { unlessCode } from "../../../../proto/base/errors.ts";
import { countContents } from "../../backup/contents.ts";
import { dropOutdatedList } from "../../carried-list.ts";
import type { VolumeCatalog } from "../../catalog.ts";
import type { VolumeRecord } from "../../record.ts";
import { spaceFor } from "../auto/first-size.ts";
import { growByBytes, growsByItself } from "../auto/grow.ts";
import { FINISH_MS_MAX } from "../image.ts";
import { snapshotLive } from "../live.ts";
import type { SizedVolumes } from "../sized-volumes.ts";
import { createSubvolume, dataIn, setReadOnly } from "../subvolumes.ts";
import { NEXT, nameForLabels } from "./next.ts";

export interface RewriteDeps {
  readonly catalog: VolumeCatalog;
  readonly sized: () => Promise<SizedVolumes>;
}

interface Rewrite extends Pick<VolumeRecord, "labels" | "name"> {
  /** What the directory has when `change` gets it. */
  readonly base: "current files" | "nothing";
  /** A directory whose contents `change` copies into the volume. */
  readonly incoming?: string;
  readonly change: (data: string) => Promise<void>;
}

/** Call it under the volume's lock, while no container runs on it. */
export async function rewriteVolume(deps: RewriteDeps, rewrite: Rewrite, signal: AbortSignal): Promise<void> {
  const { catalog } = deps;
  const { base, change, labels, name } = rewrite;
  const sized = await deps.sized();
  await makeRoom(deps, rewrite, signal);
  const volume = catalog.find(name);
  const record = { ...volume.record, labels };
  const pool = await sized.pool(volume, signal);
  try {
    await pool.withTemporary(async (dir) => {
      if (base === "current files") await snapshotLive(pool, dir, signal);
      const open = (): Promise<void> =>
        base === "current files" ? setReadOnly(dir, false, signal) : createSubvolume(dir, signal);
      await pool.withReserve(open, signal);
      await change(dataIn(dir));
      await syncFileSystem(dataIn(dir), signal);
      await pool.withReserve(() => mkdir(join(pool.root, NEXT), { recursive: true, mode: 0o700 }), signal);
      await pool.move({ from: dir, to: join(pool.root, NEXT, nameForLabels(record)) });
    }, signal);
    await pool.sync(signal);
    await catalog.save(record);
  } finally {
    // This completes the change or discards it, so it also runs after an abort.
    await sized.open(catalog.find(name), AbortSignal.timeout(FINISH_MS_MAX));
  }
  await dropOutdatedList(volume, record);
}

/** The volume cannot grow by itself while it is locked. */
async function makeRoom(
  { catalog, sized }: RewriteDeps,
  { incoming, name }: Rewrite,
  signal: AbortSignal,
): Promise<void> {
  const volume = catalog.find(name);
  if (incoming === undefined || !growsByItself(volume.record)) return;
  const { allocatedBytes, entries } = await countContents(incoming, signal);
  const growth = { volume, bytes: spaceFor({ bytes: allocatedBytes, entries }), save: catalog.save.bind(catalog) };
  // The files may fit anyway, because snapshots are deleted as the volume fills.
  await growByBytes(await sized(), growth, signal).catch(unlessCode("ResourceExhausted"));
}
