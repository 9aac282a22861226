// Takes the snapshots of each minute, for the volumes that have changed.

import { takesSnapshots } from "../../../../proto/model/volume/sized.ts";
import { type Writer, writtenVolumes } from "../../rsync/freeze.ts";
import type { VolumeRecord } from "../../record.ts";
import { isUnchangedSince } from "../live.ts";
import type { Pool } from "../pool.ts";
import { snapshotSubvolume } from "../subvolumes.ts";
import { addToHistory, listHistory } from "./entries.ts";
import { type HistoryDeps, type Homes, newSnapshotId, takeSnapshots } from "./take.ts";

/** For each pool, the UUID of the replicas' snapshot that its history ends with. */
const lastShared = new WeakMap<Pool, string>();

/** A service's options replace those that the volume was created with. */
export function isSnapshotted({ name, options }: VolumeRecord, containers: readonly Writer[]): boolean {
  const requested = containers
    .filter((each) => each.running() !== undefined)
    .flatMap((each) => each.view().mounts)
    .flatMap(({ mount }) => (mount.source === name && "size" in mount.volumeOptions ? [mount.volumeOptions] : []));
  return (requested.length > 0 ? requested : [options]).every(takesSnapshots);
}

/** Divides the homes into groups that no container writes across. One that has exited may have written since the last snapshot. */
export function groupsOf(homes: Homes, containers: readonly Writer[]): readonly Homes[] {
  const groupOf = new Map([...homes].map((entry) => [entry[0], new Map([entry])]));
  for (const container of containers) {
    const joined = new Map(writtenVolumes(container).flatMap((name) => [...(groupOf.get(name) ?? [])]));
    for (const name of joined.keys()) groupOf.set(name, joined);
  }
  return [...new Set(groupOf.values())];
}

export async function takeTimedSnapshots(deps: HistoryDeps, homes: Homes, signal: AbortSignal): Promise<void> {
  const id = newSnapshotId(deps);
  const [pool, ...others] = homes.values();
  const isShown =
    pool !== undefined && others.length === 0
      ? await pool.useAttached((until) => catchUp(deps, { id, pool }, until), signal)
      : await isShownTogether([...homes.values()], signal);
  if (!isShown) await takeSnapshots(deps, { homes, id, kind: "timed" }, signal);
}

/** Only a shared ID tells a reader that the snapshots of several volumes fit together. */
async function isShownTogether(pools: readonly Pool[], signal: AbortSignal): Promise<boolean> {
  const ids = new Set<string | undefined>();
  for (const pool of pools) {
    const current = async (until: AbortSignal): Promise<string | undefined> => {
      const newest = (await listHistory(pool)).findLast(({ kind }) => kind === "timed");
      return newest !== undefined && (await isUnchangedSince(pool, newest.dir, until)) ? newest.id : undefined;
    };
    ids.add(await pool.useAttached((until) => pool.editing.run(() => current(until), until), signal));
    if (ids.has(undefined) || ids.size > 1) return false;
  }
  return true;
}

/**
 * Returns true if the history shows the present data without another snapshot of it. On some kernels a snapshot
 * looks like a change, so an idle volume would be snapshotted and sent in turns forever. Its history therefore shares the
 * snapshot that was sent.
 */
function catchUp(
  { clock }: HistoryDeps,
  { id, pool }: { readonly id: string; readonly pool: Pool },
  signal: AbortSignal,
): Promise<boolean> {
  return pool.editing.run(async () => {
    const newest = (await listHistory(pool)).findLast(({ kind }) => kind === "timed");
    if (newest === undefined) return false;
    if (await isUnchangedSince(pool, newest.dir, signal)) return true;
    const sent = (await pool.snapshots()).findLast(({ kind }) => kind === "sent");
    if (sent === undefined || !(await isUnchangedSince(pool, sent.dir, signal))) return false;
    if (lastShared.get(pool) === sent.uuid) return true;
    await pool.withTemporary(async (to) => {
      await snapshotSubvolume({ from: sent.dir, to, isReadOnly: true }, signal);
      await addToHistory(pool, to, { id, kind: "timed", createdAtMs: clock.now() });
    }, signal);
    lastShared.set(pool, sent.uuid);
    return true;
  }, signal);
}
