// Follows a backup or a restore across leader changes. It only watches: interrupting it does not affect the work.

import { SwarmError, invalid } from "../../../../proto/base/errors.ts";
import { printDecimalBytes } from "../../../../proto/base/units.ts";
import type { BackupProgress } from "../../../../proto/gen/backup-control.ts";
import { checkVolumeName } from "../../../../proto/model/volume/volume.ts";
import { LONG_TIMEOUT_MS } from "../../../../proto/rpc/limits.ts";
import { type Context, warn } from "../../context.ts";
import { withRetries } from "../../stack/retry.ts";

/** For calls in which the leader opens a repository. */
export const REPOSITORY_TIMEOUT_MS: number = LONG_TIMEOUT_MS;
const LINE_INTERVAL_MS = 2_000;

interface Followed {
  readonly id: string;
  readonly isOver: (progress: BackupProgress) => boolean;
  readonly quiet?: boolean | undefined;
}

/** Returns the last progress. The lines go to standard error, so that scripts can read the result. */
export async function follow(context: Context, { id, isOver, quiet = false }: Followed): Promise<BackupProgress> {
  const control = await context.control();
  let shown = { line: "", atMs: -Infinity };
  const watch = async (onResponse: () => void): Promise<BackupProgress> => {
    for await (const progress of control.watchBackup({ ref: id }, { signal: context.signal })) {
      onResponse();
      if (isOver(progress)) return progress;
      const line = lineOf(progress);
      const isEarly = progress.waiting === "" && context.now() < shown.atMs + LINE_INTERVAL_MS;
      if (quiet || line === "" || line === shown.line || isEarly) continue;
      shown = { line, atMs: context.now() };
      warn(context, line);
    }
    throw new SwarmError("Unavailable", "the manager stopped responding");
  };
  try {
    return await withRetries(context, watch);
  } catch (error) {
    warn(context, "The operation continues in the background.");
    throw error;
  }
}

function lineOf({ doneBytes, totalBytes, waiting }: BackupProgress): string {
  if (waiting !== "") return `Waiting: ${waiting}`;
  return totalBytes === 0 ? "" : `${printDecimalBytes(doneBytes)} of ${printDecimalBytes(totalBytes)}`;
}

/** The API's name for what a command is about: a volume, "" for the cluster's state, or undefined for neither. */
export function subjectOf(name: string | undefined, { clusterState }: { clusterState?: boolean }): string | undefined {
  if (name === undefined) return clusterState === true ? "" : undefined;
  if (clusterState === true) throw invalid("specify either a volume or --cluster-state");
  checkVolumeName(name);
  return name;
}
