// The rules about a release's data that managers and clients share. Pure.

import type { UnixMs } from "../../base/clock.ts";
import { Rewind_Phase } from "../../gen/release-data.ts";
import type { StackVersion } from "../../gen/stack-versions.ts";

export const RewindPhase: typeof Rewind_Phase = Rewind_Phase;

/** How long a node keeps the snapshots of a release, unless it runs short of space. */
export const RELEASE_SNAPSHOT_MS: number = 3 * 86_400_000;

/** The volumes that should still have a snapshot from just before the release. Only their nodes know for sure. */
export function snapshottedVolumes({ snapshots }: Pick<StackVersion, "snapshots">, now: UnixMs): readonly string[] {
  if (snapshots === undefined || now - snapshots.atMs >= RELEASE_SNAPSHOT_MS) return [];
  return snapshots.volumes.filter(({ isTaken }) => isTaken).map(({ name }) => name);
}
