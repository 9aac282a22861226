// Docker's flags for Raft snapshots. They are stored, so that scripts read back what they set, but have no effect.

import type { Command } from "commander";
import { asWarning } from "../../../proto/base/warning.ts";
import { RaftSettings } from "../../../proto/gen/specs.ts";
import { type Context, warn } from "../context.ts";
import { parseIntegerFlag, validatedBy } from "../options.ts";

export interface RaftOptions {
  readonly maxSnapshots?: string;
  readonly snapshotInterval?: string;
}

const maxSnapshotsOf = (text: string): number =>
  parseIntegerFlag(text, { flag: "--max-snapshots", min: 0, max: Number.MAX_SAFE_INTEGER });
const intervalOf = (text: string): number =>
  parseIntegerFlag(text, { flag: "--snapshot-interval", min: 1, max: Number.MAX_SAFE_INTEGER });

export function addRaftFlags(command: Command): void {
  const help = "Stored for compatibility with Docker; has no effect";
  command
    .option("--max-snapshots <uint>", help, validatedBy(maxSnapshotsOf))
    .option("--snapshot-interval <uint>", help, validatedBy(intervalOf));
}

export function changedRaft(before: RaftSettings | undefined, options: RaftOptions): RaftSettings | undefined {
  const { maxSnapshots, snapshotInterval } = options;
  if (maxSnapshots === undefined && snapshotInterval === undefined) return before;
  return {
    ...(before ?? RaftSettings.create()),
    ...(maxSnapshots !== undefined && { keepOldSnapshots: maxSnapshotsOf(maxSnapshots) }),
    ...(snapshotInterval !== undefined && { snapshotInterval: intervalOf(snapshotInterval) }),
  };
}

/** Warns if one of the flags is given. */
export function warnOfRaftFlags(context: Context, options: RaftOptions): void {
  if (changedRaft(undefined, options) === undefined) return;
  warn(
    context,
    asWarning(
      "setting-has-no-meaning",
      "WARNING: --max-snapshots and --snapshot-interval have no effect: managers take snapshots automatically and keep two.",
    ),
  );
}
