// The list of a volume's snapshots. All that is known about one is in the name of its directory, so a rename adds it
// atomically and needs next to no free space.

import { readdir } from "node:fs/promises";
import { join } from "node:path";

/**
 * "sent" and "received" are the two ends of a transfer. "pending" has been received, but waits for the rest of its set
 * (sets/choices.ts). "kept" is diverged data, which only a user deletes.
 */
export type SnapshotKind = "kept" | "pending" | "received" | "sent";

export interface SnapshotInfo {
  readonly kind: SnapshotKind;
  readonly createdAtMs: number;
  /** The epoch of the copy that wrote the data. */
  readonly epoch: number;
  /** The UUID of the original, which is the same on every node. */
  readonly uuid: string;
}

export interface Snapshot extends SnapshotInfo {
  /** Orders the snapshots, whatever the clock does. */
  readonly sequence: number;
  readonly dir: string;
}

const ID_LENGTH = 12;
const NAME = /^(\d+)\.(kept|pending|received|sent)\.(\d+)\.(\d+)\.([0-9a-f-]{36})$/;

export function snapshotIn(parent: string, sequence: number, info: SnapshotInfo): Snapshot {
  const { createdAtMs, epoch, kind, uuid } = info;
  return { ...info, sequence, dir: join(parent, [sequence, kind, Math.floor(createdAtMs), epoch, uuid].join(".")) };
}

/** Oldest first. */
export async function listSnapshots(parent: string): Promise<readonly Snapshot[]> {
  const found = (await readdir(parent)).flatMap((name) => {
    const [, sequence, kind, createdAtMs, epoch, uuid] = NAME.exec(name) ?? [];
    if (uuid === undefined) return [];
    const info = { kind: kind as SnapshotKind, createdAtMs: Number(createdAtMs), epoch: Number(epoch), uuid };
    return [snapshotIn(parent, Number(sequence), info)];
  });
  return found.sort((a, b) => a.sequence - b.sequence);
}

/** The ID that users see. */
export function idOf({ uuid }: Snapshot): string {
  return uuid.replaceAll("-", "").slice(0, ID_LENGTH);
}
