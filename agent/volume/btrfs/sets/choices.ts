// Commits the snapshots that a group's replicas have received in one round. Each replica is a file system of its own, so
// they first store their snapshots as "pending", and one write to `<volumes>/.sets` then chooses them all. A replica
// marks its chosen snapshot as "received" before it is promoted or receives another, so a crash cannot split a set.

import { readdir } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { writeAtomic } from "../../../../proto/base/durable.ts";
import { readJsonFile } from "../../../../proto/base/json-file.ts";
import { Semaphore } from "../../../../proto/base/semaphore.ts";
import type { Pool } from "../pool.ts";
import type { Snapshot } from "../snapshots.ts";

export interface Choice {
  readonly pool: Pool;
  readonly snapshot: Snapshot;
}

/** The directory name of each volume's latest chosen snapshot, by the volume's name. */
type Stored = ReadonlyMap<string, string>;

const FILE = ".sets";
const writing = new Semaphore(1);

/** Once it has begun to write, it ignores the signal. */
export function chooseSet(choices: readonly Choice[], signal: AbortSignal): Promise<void> {
  return writing.run(async () => {
    const [first] = choices;
    if (first === undefined) return;
    const stored = await read(first.pool);
    const due = choices.filter(({ pool, snapshot }) => snapshot.kind === "pending" || !stored.has(basename(pool.dir)));
    if (due.length === 0) return;
    const dir = dirname(first.pool.dir);
    const volumes = new Set(await readdir(dir));
    const chosen = new Map([...stored].filter(([name]) => volumes.has(name)));
    for (const { pool, snapshot } of due) chosen.set(basename(pool.dir), basename(snapshot.dir));
    signal.throwIfAborted();
    await writeAtomic(join(dir, FILE), JSON.stringify([...chosen]), { sync: true });
  }, signal);
}

/** Needs no sync, because the choice stays on disk until the pool has synced a later snapshot. */
export async function applyChoice(pool: Pool, signal: AbortSignal): Promise<void> {
  await pool.editing.run(async () => {
    const pending = (await pool.snapshots()).filter(({ kind }) => kind === "pending");
    const name = pending.length === 0 ? undefined : (await read(pool)).get(basename(pool.dir));
    const chosen = pending.find(({ dir }) => basename(dir) === name);
    if (chosen !== undefined) await accept(pool, chosen);
  }, signal);
}

/** Makes a pending snapshot the one that a promotion uses. Call it while holding `pool.editing`. */
export function accept(pool: Pool, snapshot: Snapshot): Promise<Snapshot> {
  return pool.add(snapshot.dir, { ...snapshot, kind: "received" });
}

/** Whether the replica has been part of a set, and so must not advance alone. */
export async function isInSet(pool: Pool): Promise<boolean> {
  return (await read(pool)).has(basename(pool.dir));
}

async function read({ dir }: Pool): Promise<Stored> {
  const decode = (entries: readonly (readonly [string, string])[]): Stored => new Map(entries);
  return (await readJsonFile(join(dirname(dir), FILE), { decode })) ?? new Map();
}
