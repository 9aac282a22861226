// What backups and restores have in common: when a destination can be used, and when a job has failed.

import { sum } from "../../../../proto/base/arrays.ts";
import type { UnixMs } from "../../../../proto/base/clock.ts";
import { humanDuration } from "../../../../proto/base/units.ts";
import type { BackupDestination } from "../../../../proto/gen/backups.ts";
import { isDown, nodeName } from "../../../../proto/model/node.ts";
import { commandsOf } from "../../../../proto/model/volume/jobs.ts";
import type { NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { hasFailed } from "../jobs.ts";

/** How long a job may report no progress. It includes the wait for the repository's lock. */
export const STALL_MS = 3_600_000;

/** Undefined if the destination can be used. */
export function whyLocked({ name, passphrase, repository }: BackupDestination): string | undefined {
  if (passphrase !== "" && repository !== undefined && repository.password !== "") return undefined;
  return `destination ${name} was restored without its secrets: set them with "tsswarm volume destination update ${name}"`;
}

export function noDestinationText(name: string): string {
  return `backup destination ${name} does not exist: an admin can add it with "tsswarm volume destination add"`;
}

/** Says why a job that has not succeeded never will, or undefined while it may. */
export function failureOf(
  tx: ReadTx,
  job: NormalizedVolumeJob,
  { isStalled }: { readonly isStalled: boolean },
): string | undefined {
  const node = tx.nodes.get(job.nodeId);
  if (node === undefined) return "its node was removed from the cluster";
  const host = nodeName(node);
  if (hasFailed(job)) return `on node ${host}: ${job.status.error}`;
  if (isDown(node)) return `node ${host} went down`;
  if (!isStalled) return undefined;
  return `node ${host} made no progress for ${humanDuration(STALL_MS).toLowerCase()}: check its log, and that it reaches the destination`;
}

export function jobDeadline(job: NormalizedVolumeJob, stalls: Stalls): UnixMs {
  return stalls.deadline({ fromMs: job.status.changedAtMs, limitMs: commandMsOf(job) + STALL_MS });
}

/** A command reports no progress, so its own timeout extends the job's limit. */
function commandMsOf({ status, work }: NormalizedVolumeJob): number {
  if (work?.$case !== "backup") return sum(commandsOf({ work }).map(({ timeoutMs }) => timeoutMs));
  return status.doneBytes === 0 ? (work.value.preCommand?.timeoutMs ?? 0) : 0;
}
