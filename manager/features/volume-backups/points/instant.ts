// Chooses among the snapshots of volumes that a container writes together. A database and its log fit only in snapshots
// with the same ID, but each volume thins its own, and a replica outside a group receives each at another time.
// Pure.

import type { HistorySnapshot } from "../../../../proto/gen/volume-history.ts";

/** The first ID of the first volume that all others have too. */
export function sharedSnapshotId([first = [], ...others]: readonly (readonly HistorySnapshot[])[]): string | undefined {
  return first.find(({ id }) => others.every((list) => list.some((each) => each.id === id)))?.id;
}

export function noSharedSnapshotText(volumes: readonly string[], when: string): string {
  return `volumes ${volumes.join(", ")} are written together, and have no snapshot of one instant from ${when}`;
}
